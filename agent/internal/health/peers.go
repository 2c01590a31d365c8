package health

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"slices"
	"syscall"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/hostcall"
	"headroom/mesh"
	"headroom/planner"
)

const (
	methodHealth = "health" // request -> report
	// maxCandidates is how many hosts with lower IDs are asked whether they are the reporter.
	maxCandidates = 2
	maxFailures   = 16
	maxProbed     = 32
	// MaxVMs limits HostFacts.RunningVMs.
	MaxVMs = 1024
	// callBackTimeout is shorter than the call that asks for it.
	callBackTimeout = 2 * time.Second
)

// HostFacts is what the reporter compares between hosts.
type HostFacts struct {
	// Settings should be the same on all hosts.
	Settings map[string]string `json:"settings,omitempty"`
	// RunningVMs has the names, by UUID, of the VMs that run and are not migrating.
	RunningVMs map[string]string `json:"running_vms,omitempty"`
	// UnprotectedVMs counts those that would fit on no other host.
	UnprotectedVMs int `json:"unprotected_vms,omitempty"`
}

type request struct {
	WantsFacts    bool `json:"facts,omitempty"`
	WantsCallBack bool `json:"call_back,omitempty"`
}

type report struct {
	snapshot
	HostFacts
	Clock           time.Time    `json:"clock"`
	CallBackFailure *callFailure `json:"call_back_failure,omitempty"`
	// Absent has the names of the hosts that this one misses. Gossip does not tell a new host about those.
	Absent map[mesh.HostID]string `json:"absent,omitempty"`
}

type callFailure struct {
	To    planner.HostID `json:"to"`
	Cause string         `json:"cause"`
	// HasExpired says that the certificate of the called host is the cause.
	HasExpired bool `json:"expired,omitempty"`
}

func (s *snapshot) findFailure(to planner.HostID) (callFailure, bool) {
	i := slices.IndexFunc(s.Failures, func(f callFailure) bool { return f.To == to })
	if i < 0 {
		return callFailure{}, false
	}
	return s.Failures[i], true
}

// answer is the report of one host.
type answer struct {
	report
	id   planner.HostID
	name string
	// clockOffset is how far its clock is ahead of this host's.
	clockOffset time.Duration
}

func (m *Monitor) answerPeer(ctx context.Context, from planner.HostID, r request) (report, error) {
	out := report{snapshot: *m.latest.Load()}
	if !out.IsReporter {
		out.OfHosts = nil
	}
	if r.WantsFacts {
		out.HostFacts = m.opts.DescribeHost()
		out.Absent = m.listAbsentHosts()
	}
	if r.WantsCallBack {
		ctx, cancel := context.WithTimeout(ctx, callBackTimeout)
		defer cancel()
		_, err := hostcall.CallRaw(ctx, m.opts.Mesh, from, methodHealth, request{})
		out.CallBackFailure = m.classifyFailure(from, err)
	}
	out.Clock = time.Now()
	return out, nil
}

// classifyFailure returns nil unless the connection to a member has failed.
func (m *Monitor) classifyFailure(to planner.HostID, err error) *callFailure {
	if err == nil || m.opts.Hosts.HasLeft(to) {
		return nil
	}
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case isInvalid && time.Now().After(invalid.Cert.NotAfter):
		return &callFailure{To: to, HasExpired: true}
	case errors.Is(err, mesh.ErrForeignCertificate), errors.Is(err, mesh.ErrCertificateRefused):
		return &callFailure{To: to, Cause: "a certificate is not accepted, so compare the clocks"}
	case errors.Is(err, syscall.ECONNREFUSED):
		return &callFailure{To: to, Cause: "connection refused"}
	case errors.Is(err, mesh.ErrUnreachable):
		return &callFailure{To: to, Cause: "no answer"}
	}
	return nil
}

// askPeers returns the answers in the order of the peers.
func (m *Monitor) askPeers(ctx context.Context, peers []mesh.Member, r request) (answers []answer, failures []callFailure) {
	all, errs := make([]answer, len(peers)), make([]error, len(peers))
	await := hostcall.StartAll(slices.All(peers), func(i int, peer mesh.Member) {
		a := &all[i]
		a.id, a.name = planner.HostID(peer.ID), peer.Name
		a.report, errs[i] = hostcall.Call[report](ctx, m.opts.Mesh, a.id, methodHealth, r)
		a.clockOffset = time.Until(a.Clock)
	})
	await()
	for i, err := range errs {
		if err == nil {
			answers = append(answers, all[i])
		} else if failure := m.classifyFailure(all[i].id, err); failure != nil && len(failures) < maxFailures {
			failures = append(failures, *failure)
		}
	}
	return answers, failures
}

// listLivePeers returns them in the order of their IDs.
func (m *Monitor) listLivePeers(members []mesh.Member) []mesh.Member {
	peers := slices.DeleteFunc(slices.Clone(members), func(h mesh.Member) bool {
		return h.Status != mesh.StatusAlive || planner.HostID(h.ID) == m.opts.ID
	})
	slices.SortFunc(peers, func(a, b mesh.Member) int { return cmp.Compare(a.ID, b.ID) })
	return peers
}

// chooseFewPeers returns the likely reporters, the peers that failed last time, and one more in turn. So each
// connection is tested, and only the reporter's calls grow with the cluster.
func (m *Monitor) chooseFewPeers(peers []mesh.Member) []mesh.Member {
	var chosen []mesh.Member
	for i, peer := range peers {
		id := planner.HostID(peer.ID)
		_, hasFailed := m.latest.Load().findFailure(id)
		if hasFailed || i < maxCandidates && id < m.opts.ID || i == m.checks%len(peers) {
			chosen = append(chosen, peer)
		}
	}
	return chosen
}

// findReporter returns the reporter that takes precedence over this host, or nil. If a peer cannot reach this host, any does.
func (m *Monitor) findReporter(answers []answer) *answer {
	isHardToReach := slices.ContainsFunc(answers, func(a answer) bool {
		_, hasFailed := a.findFailure(m.opts.ID)
		return hasFailed
	})
	for i := range answers {
		a := &answers[i]
		if a.IsReporter && (a.id < m.opts.ID || isHardToReach) {
			return a
		}
	}
	return nil
}

// checkCluster completes a snapshot that has the local problems.
func (m *Monitor) checkCluster(ctx context.Context, next *snapshot) {
	members := m.opts.Hosts.Members()
	peers := m.listLivePeers(members)
	var answers []answer
	if last := m.latest.Load(); !last.IsReporter && !last.At.IsZero() {
		answers, next.Failures = m.askPeers(ctx, m.chooseFewPeers(peers), request{})
	}
	if m.findReporter(answers) == nil {
		answers, next.Failures = m.askPeers(ctx, peers, request{WantsFacts: true})
	}
	if ctx.Err() != nil {
		*next = *m.latest.Load()
	} else if reporter := m.findReporter(answers); reporter != nil {
		m.followReporter(reporter, next)
	} else {
		m.actAsReporter(members, answers, next)
	}
}

func (m *Monitor) followReporter(reporter *answer, next *snapshot) {
	next.Shared, next.OfHosts = normalizeProblems(reporter.Shared), normalizeProblems(reporter.OfHosts)
	for _, name := range reporter.Unchecked[:min(len(reporter.Unchecked), maxProblems)] {
		next.Unchecked = append(next.Unchecked, cleanText(name, maxName))
	}
	// After a partition, this host ends what only its side has published.
	for _, p := range next.Shared {
		delete(m.shared, p.trackingKey())
	}
	m.publishChanges(nil, m.shared.listBegun())
	clear(m.shared)
}

func (m *Monitor) actAsReporter(members []mesh.Member, answers []answer, next *snapshot) {
	if last := m.latest.Load(); !last.IsReporter {
		m.shared.adoptProblems(last.Shared)
		for i := range answers {
			m.shared.adoptProblems(normalizeProblems(answers[i].Shared))
		}
	}
	next.IsReporter = len(answers) > 0
	members = addAbsentHosts(members, answers)
	own := answer{id: m.opts.ID, name: m.opts.Name, report: report{snapshot: *next, HostFacts: m.opts.DescribeHost()}}
	survey := clusterSurvey{members: m.dropDeparted(members), answers: append([]answer{own}, answers...), sleepers: m.opts.ListSleepers()}
	next.OfHosts, next.Unchecked = survey.listLocalProblems(), survey.listUnchecked()
	if slices.ContainsFunc(next.Local, isolatesHost) { // all other hosts would seem to be at fault
		next.Failures = nil
		clear(m.shared)
		return
	}
	m.publishChanges(m.shared.applyFindings(survey.findProblems()))
	next.Shared = m.shared.listBegun()
}

func isolatesHost(p Problem) bool {
	return p.Code == CertificateExpired || p.Code == HostLockedOut || p.Code == IDConflict
}

func (m *Monitor) listAbsentHosts() map[mesh.HostID]string {
	absent := map[mesh.HostID]string{}
	for _, h := range m.dropDeparted(m.opts.Hosts.Members()) {
		if h.Status != mesh.StatusAlive && len(absent) < maxOfOneCode {
			absent[h.ID] = h.Name
		}
	}
	return absent
}

// addAbsentHosts returns the members, and the hosts that only the peers know and miss.
func addAbsentHosts(members []mesh.Member, answers []answer) []mesh.Member {
	all := slices.Clone(members)
	for i := range answers {
		for id, name := range answers[i].Absent {
			if len(all) < len(members)+maxProblems && !slices.ContainsFunc(all, func(h mesh.Member) bool { return h.ID == id }) {
				all = append(all, mesh.Member{ID: id, Name: cleanText(name, maxName), Status: mesh.StatusFailed})
			}
		}
	}
	return all
}

// dropDeparted returns the members without those that sleep, or have left for good.
func (m *Monitor) dropDeparted(members []mesh.Member) []mesh.Member {
	return slices.DeleteFunc(slices.Clone(members), func(h mesh.Member) bool {
		return h.Status == mesh.StatusAsleep || h.Status != mesh.StatusAlive && m.opts.Hosts.HasLeft(planner.HostID(h.ID))
	})
}

// CheckConnections calls the live peers now, lets them call back, and compares the clocks.
func (m *Monitor) CheckConnections(ctx context.Context) api.Health {
	if m == nil {
		return m.Health()
	}
	release, err := m.probing.Acquire(ctx)
	if err != nil { // the caller has gone
		return api.Health{Problems: renderAll(nil)}
	}
	defer release()
	members := m.opts.Hosts.Members()
	peers := m.listLivePeers(members)
	answers, failures := m.askPeers(ctx, peers[:min(len(peers), maxProbed)], request{WantsCallBack: true})
	for i := range answers {
		a := &answers[i]
		a.Failures = nil
		if a.CallBackFailure != nil {
			a.Failures = []callFailure{*a.CallBackFailure}
		}
	}
	own := answer{id: m.opts.ID, name: m.opts.Name}
	own.Failures = failures
	survey := clusterSurvey{members: m.dropDeparted(members), answers: append([]answer{own}, answers...)}
	problems := slices.Concat(survey.findFailedConnections(), survey.findClockSkew())
	now := time.Now().UTC()
	for i := range problems {
		problems[i].Since = now
	}
	return api.Health{CheckedAt: now, Problems: renderAll(problems), Unchecked: survey.listUnchecked()}
}

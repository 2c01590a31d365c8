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
	"headroom/agent/ceph"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/internal/ha"
	"headroom/mesh"
	"headroom/planner"
)

const (
	methodHealth = "health" // request -> report
	// maxCandidates is how many hosts with lower IDs are asked whether they are the reporter.
	maxCandidates = 2
	maxFailures   = 16
	maxProbed     = 32
	// maxVMs limits HostFacts.RunningVMs.
	maxVMs = 1024
	// askTimeout is longer than the timeout of a connection, whose error names the cause.
	askTimeout = 30 * time.Second
	// lateAfter is how long hosts wait for each other's offers.
	lateAfter = 3 * time.Second
	// callBackTimeout is shorter than the call that asks for it.
	callBackTimeout = 2 * time.Second
)

// HostFacts is what the reporter compares between hosts.
type HostFacts struct {
	// IsIncomplete is true if the agent has just started or cannot read its platform. What it does not report may still exist.
	IsIncomplete bool `json:"incomplete,omitempty"`
	// IsFailoverUnknown says the same of UnprotectedVMs and ShortZones.
	IsFailoverUnknown bool `json:"failover_unknown,omitempty"`
	// Settings should be the same on all hosts.
	Settings map[string]string `json:"settings,omitempty"`
	// RunningVMs has the names, by UUID, of the VMs that run and are not migrating.
	RunningVMs map[string]string `json:"running_vms,omitempty"`
	// WrittenDisks has the disks on shared storage of those VMs, by UUID.
	WrittenDisks     map[string][]platform.WrittenDisk `json:"written_disks,omitempty"`
	writtenDiskCount int
	// UnprotectedVMs counts those that would fit on no other host, although nothing ties them to this one.
	UnprotectedVMs int `json:"unprotected_vms,omitempty"`
	// FitsAtMeasuredUse is true if these lack capacity only at their full size.
	FitsAtMeasuredUse bool `json:"fits_at_measured_use,omitempty"`
	// EndangeredVMs names some that HA may send to a host on which they cannot start.
	EndangeredVMs []string `json:"endangered_vms,omitempty"`
	// OverfilledHost would run out of memory with the VMs that HA sends there.
	OverfilledHost string `json:"overfilled_host,omitempty"`
	// ShortZones are those whose failure the cluster cannot tolerate, if this host watches that.
	ShortZones []string `json:"short_zones,omitempty"`
	// Votes are as in platform.HostInfo.
	Votes ha.Votes `json:"votes,omitzero"`
	// Ceph is nil if this host cannot ask a Ceph cluster.
	Ceph *ceph.Health `json:"ceph,omitempty"`
	// ShortRunway says when the cluster runs out of capacity, if this host watches that and it is soon.
	ShortRunway string `json:"short_runway,omitempty"`
	// HasRunwayTimedOut is true if this host watches that, and has reached the time limit.
	HasRunwayTimedOut bool `json:"runway_timed_out,omitempty"`
	// UnknownRunway is any other reason why it stays unknown.
	UnknownRunway string `json:"unknown_runway,omitempty"`
	// SharedPools are the storage pools that other hosts use too.
	SharedPools []api.StoragePool `json:"shared_pools,omitempty"`
	// SharedStorages are those on which its VMs have disks.
	SharedStorages []StorageFacts `json:"shared_storages,omitempty"`
}

type request struct {
	WantsFacts    bool `json:"facts,omitempty"`
	WantsCallBack bool `json:"call_back,omitempty"`
	// Ended has the caller's problems whose subjects have ended, and replaces the earlier list; nil: that stands.
	Ended *[]Problem `json:"ended,omitempty"`
}

type report struct {
	snapshot
	HostFacts
	Clock           time.Time    `json:"clock"`
	CallBackFailure *callFailure `json:"call_back_failure,omitempty"`
	// Absences are the hosts that this one misses.
	Absences []cluster.Absence `json:"absences,omitempty"`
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
	isLate      bool
}

func (m *Monitor) answerPeer(ctx context.Context, from planner.HostID, r request) (report, error) {
	if r.Ended != nil {
		m.acceptEndings(from, *r.Ended)
		return report{}, nil
	}

	out := report{snapshot: *m.latest.Load()}
	out.OwnDoubts = m.listOwnDoubts(&out.snapshot)
	if !out.IsReporter {
		out.OfHosts, out.Doubts = nil, nil
		out.StorageLoads = nil
	}
	if r.WantsFacts {
		out.HostFacts = m.describeHost()
	}
	if r.WantsFacts || out.IsReporter {
		m.addAbsences(&out)
	}
	if r.WantsCallBack {
		ctx, cancel := context.WithTimeout(ctx, callBackTimeout)
		defer cancel()
		_, err := cluster.CallRaw(ctx, m.opts.Mesh, from, methodHealth, request{})
		out.CallBackFailure = m.classifyFailure(from, err)
	}
	out.Clock = time.Now()
	return out, nil
}

func (m *Monitor) describeHost() HostFacts {
	facts := m.opts.DescribeHost()
	facts.IsIncomplete = m.lacksData()
	return facts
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
func (m *Monitor) askPeers(ctx context.Context, peers []cluster.Host, r request) (answers []answer, failures []callFailure, late []planner.HostID) {
	replies := cluster.AskAll(ctx, peers, askTimeout, func(ctx context.Context, peer cluster.Host) (answer, error) {
		askedAt := time.Now()
		received, err := cluster.Call[report](ctx, m.opts.Mesh, peer.ID, methodHealth, r)
		return answer{report: received, id: peer.ID, name: peer.Name, clockOffset: time.Until(received.Clock), isLate: time.Since(askedAt) > lateAfter}, err
	})

	for _, reply := range replies {
		failure := m.classifyFailure(reply.Host.ID, reply.Err())
		if failure != nil && len(failures) < maxFailures {
			failures = append(failures, *failure)
		}

		hasTimedOut := failure == nil && reply.Missing != nil && reply.Missing.Reason == api.MissingTimedOut
		if (hasTimedOut || reply.Answer.isLate) && len(late) < maxFailures {
			late = append(late, reply.Host.ID)
		}
	}
	return replies.ListAnswers(), failures, late
}

// listLivePeers returns them in the order of their IDs.
func (m *Monitor) listLivePeers() []cluster.Host {
	peers := m.opts.Hosts.ListLivePeers()
	slices.SortFunc(peers, func(a, b cluster.Host) int { return cmp.Compare(a.ID, b.ID) })
	return peers
}

// ReachesAPeer reports whether there is a live peer to which the last check has not failed to connect.
func (m *Monitor) ReachesAPeer() bool {
	return slices.ContainsFunc(m.opts.Hosts.ListLivePeers(), func(peer cluster.Host) bool {
		_, hasFailed := m.latest.Load().findFailure(peer.ID)
		return !hasFailed
	})
}

// chooseFewPeers returns the likely reporters, the peers that failed last time, and one more in turn. So each
// connection is tested, and only the reporter's calls grow with the cluster.
func (m *Monitor) chooseFewPeers(peers []cluster.Host) []cluster.Host {
	var chosen []cluster.Host
	for i, peer := range peers {
		_, hasFailed := m.latest.Load().findFailure(peer.ID)
		if hasFailed || i < maxCandidates && peer.ID < m.opts.ID || i == m.checks%len(peers) {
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
	peers := m.listLivePeers()
	var answers []answer
	if last := m.latest.Load(); !last.IsReporter && !last.At.IsZero() {
		answers, next.Failures, next.Late = m.askPeers(ctx, m.chooseFewPeers(peers), request{})
	}
	if m.findReporter(answers) == nil {
		answers, next.Failures, next.Late = m.askPeers(ctx, peers, request{WantsFacts: true})
	}
	if ctx.Err() != nil {
		*next = *m.latest.Load()
	} else if reporter := m.findReporter(answers); reporter != nil {
		m.followReporter(reporter, next)
	} else {
		m.actAsReporter(answers, next)
	}
}

func (m *Monitor) followReporter(reporter *answer, next *snapshot) {
	m.learnAbsences(*reporter)
	next.Shared, next.OfHosts = normalizeProblems(reporter.Shared), normalizeProblems(reporter.OfHosts)
	next.Unchecked = m.reconcileUnchecked(reporter.Unchecked)
	next.StorageLoads = reporter.StorageLoads
	next.Doubts = normalizeProblems(slices.Concat(reporter.Doubts, reporter.listDoubts()))
	m.publishChanges(nil, m.handOverProblems(next))
	m.repeatLastingAbsences(reporter.id, next.At)
}

func (m *Monitor) actAsReporter(answers []answer, next *snapshot) {
	if last := m.latest.Load(); !last.IsReporter {
		m.shared.adoptProblems(last.Shared)
		for i := range answers {
			m.shared.adoptProblems(normalizeProblems(answers[i].Shared))
		}
	}
	next.IsReporter = len(answers) > 0
	m.learnAbsences(answers...)
	own := answer{id: m.opts.ID, name: m.opts.Name, report: report{snapshot: *next, HostFacts: m.describeHost()}}
	survey := clusterSurvey{members: m.opts.Hosts.List(), answers: append([]answer{own}, answers...), sleepingHosts: m.opts.ListSleepingHosts()}
	next.OfHosts, next.Unchecked = survey.listLocalProblems(), survey.listUnchecked()
	next.StorageLoads = survey.sumStorageLoads()
	if slices.ContainsFunc(next.Local, isolatesHost) { // all other hosts would seem to be at fault
		next.Failures = nil
		clear(m.shared)
		return
	}
	m.trackFindings(m.shared, survey.weighEvidence(survey.findProblems(), m.shared))
	next.Shared = m.shared.listBegun()
	next.Doubts = survey.listDoubts()
}

func isolatesHost(p Problem) bool {
	return p.Code == CertificateExpired || p.Code == HostLockedOut || p.Code == IDConflict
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
	peers := m.listLivePeers()
	answers, failures, _ := m.askPeers(ctx, peers[:min(len(peers), maxProbed)], request{WantsCallBack: true})
	for i := range answers {
		a := &answers[i]
		a.Failures = nil
		if a.CallBackFailure != nil {
			a.Failures = []callFailure{*a.CallBackFailure}
		}
	}
	own := answer{id: m.opts.ID, name: m.opts.Name}
	own.Failures = failures
	survey := clusterSurvey{members: m.opts.Hosts.List(), answers: append([]answer{own}, answers...)}
	problems := slices.Concat(survey.findFailedConnections(), survey.findClockSkew())
	now := time.Now().UTC()
	for i := range problems {
		problems[i].Since = now
	}
	return api.Health{CheckedAt: now, Problems: renderAll(problems), Unchecked: survey.listUnchecked()}
}

package health

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/journal"
	"headroom/agent/work"
	"headroom/internal/verdict"
	"headroom/planner"
)

const (
	eventBegan = "problem-began"
	eventEnded = "problem-ended"
	// alarmLifetime is how long an alarm is listed unless it ends or is acknowledged.
	alarmLifetime = 24 * time.Hour
	// startupChecks is how long a new agent needs to probe its storage and to measure its VMs.
	startupChecks = 4
)

// Options is what a Monitor is made from.
type Options struct {
	ID   planner.HostID
	Name string
	// Interval is the time between two checks.
	Interval time.Duration
	Mesh     cluster.Transport // nil: the host stands alone
	Hosts    *cluster.Inventory
	Journal  journal.Journal
	Logger   *slog.Logger
	Publish  func(api.Event)
	// Notify is called with each published beginning and end, before that is saved. isolation.go has the exception.
	Notify func(p api.HealthProblem, hasEnded bool)
	// AcknowledgeLeftOff ends the problem about the guests that are off since a failure.
	AcknowledgeLeftOff func()

	// FindProblems returns what is wrong with this host now. Only Run calls it.
	FindProblems func(context.Context) []Problem
	// HasEnded reports whether the subject of a problem of this host has; nil: only the checks tell.
	HasEnded func(context.Context, Problem) bool
	// FindDamage returns the problems that are listed even before a check has found them. It must be cheap.
	FindDamage        func() []Problem
	DescribeHost      func() HostFacts
	ListSleepingHosts func() []api.Sleeper
	// LacksData reports whether the agent cannot read its host or its platform now.
	LacksData func() bool
	// IsRolling reports whether a rolling maintenance is running; nil: none is.
	IsRolling func() bool
}

// Monitor is safe for concurrent use.
type Monitor struct {
	opts Options
	// published has this host's problems that have begun, so that a restart repeats no event.
	published *journal.Map[problemKey, Problem]
	alarms    *journal.Map[problemKey, alarm]
	silences  *journal.Map[silenceKey, api.Silence]
	// isolation has one problem while this host has notified that it reaches no other.
	isolation *journal.Map[problemKey, Problem]
	openedAt  time.Time
	latest    atomic.Pointer[snapshot]
	probing   work.Semaphore
	endings   endingBoard

	// Run owns the rest.
	local, shared tracker
	// absent follows this agent's inventory. It publishes no events: the reporter does.
	absent                    tracker
	checks, lastIsolatedCheck int
}

// snapshot is the result of a check. It does not change.
type snapshot struct {
	At    time.Time `json:"-"`
	Local []Problem `json:"local,omitempty"`
	// Failures are the live hosts that this one could not call.
	Failures []callFailure `json:"failures,omitempty"`
	// Late are those that have not answered it in time.
	Late []planner.HostID `json:"late,omitempty"`
	// OwnDoubts are no problems yet, but keep this host from being known as healthy.
	OwnDoubts []Problem `json:"own_doubts,omitempty"`
	// IsReporter is true if this host has gathered the following itself, from at least one other host.
	IsReporter bool      `json:"reporter,omitempty"`
	Shared     []Problem `json:"shared,omitempty"`
	// OfHosts has the local problems of all hosts.
	OfHosts   []Problem `json:"of_hosts,omitempty"`
	Unchecked []string  `json:"unchecked,omitempty"`
	// Doubts has those of all hosts, and those between hosts.
	Doubts []Problem `json:"doubts,omitempty"`
	// StorageLoads has the sum of all hosts' StorageFacts.Load, by name.
	StorageLoads map[string]float64 `json:"storage_loads,omitempty"`

	// reconciled is Shared as this agent lists it: see reconcileAbsences.
	reconciled []Problem
}

// Open reads the problems of the agent's last run.
func Open(o Options) (*Monitor, error) {
	published, errPublished := journal.OpenMap[problemKey, Problem](o.Journal, "health/problem/")
	alarms, errAlarms := journal.OpenMap[problemKey, alarm](o.Journal, "health/alarm/")
	silences, errSilences := journal.OpenMap[silenceKey, api.Silence](o.Journal, "health/silence/")
	isolation, errIsolation := journal.OpenMap[problemKey, Problem](o.Journal, "health/isolation/")
	if err := errors.Join(errPublished, errAlarms, errSilences, errIsolation); err != nil {
		return nil, fmt.Errorf("read this host's problems: %w", err)
	}
	m := &Monitor{opts: o, published: published, alarms: alarms, silences: silences, probing: make(work.Semaphore, 1),
		isolation: isolation, openedAt: time.Now(), local: tracker{}, shared: tracker{}, absent: tracker{}}
	m.local.adoptProblems(slices.Collect(maps.Values(published.Load())))
	m.latest.Store(&snapshot{})
	return m, nil
}

// Run checks this host and the cluster until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	cluster.Handle(m.opts.Mesh, methodHealth, m.answerPeer)

	var watching sync.WaitGroup
	if m.opts.HasEnded != nil {
		watch := endingWatch{monitor: m}
		watching.Go(func() { work.Repeat(ctx, endingInterval, endingInterval, watch.tellEndings) })
	}

	work.Repeat(ctx, m.opts.Interval/2, m.opts.Interval, m.checkOnce)
	watching.Wait()
	m.saveState()
	return nil
}

func (m *Monitor) checkOnce(ctx context.Context) {
	m.checks++
	m.alarms.Edit(func(all map[problemKey]alarm) {
		maps.DeleteFunc(all, func(_ problemKey, a alarm) bool { return time.Since(a.Since) > alarmLifetime })
	})
	findings := slices.Concat(m.opts.FindProblems(ctx), m.opts.FindDamage(), m.listAlarms(), m.listUnobservable())
	m.trackFindings(m.local, m.claimProblems(findings))
	next := &snapshot{At: time.Now().UTC(), Local: m.local.listBegun(), OwnDoubts: m.local.listHeldBack()}
	m.published.Edit(func(all map[problemKey]Problem) {
		maps.DeleteFunc(all, func(key problemKey, _ Problem) bool { return !m.local.hasBegun(key) })
		for _, p := range next.Local {
			if saved, isSaved := all[p.trackingKey()]; !isSaved || saved.IsUnannounced != p.IsUnannounced { // a changed text is not worth a write
				all[p.trackingKey()] = p
			}
		}
	})
	m.saveState()
	m.checkReconnection()
	m.checkCluster(ctx, next)
	next.reconciled = m.reconcileAbsences(next)
	m.latest.Store(next)
}

func (m *Monitor) saveState() {
	if err := errors.Join(m.published.Flush(), m.alarms.Flush(), m.isolation.Flush()); err != nil {
		m.opts.Logger.Debug("this host's problems are not saved", "err", err) // the cause is one of them
	}
}

func (m *Monitor) claimProblems(problems []Problem) []Problem {
	return attributeToHost(problems, m.opts.ID, m.opts.Name)
}

// attributeToHost returns the problems as those of one host.
func attributeToHost(problems []Problem, id planner.HostID, name string) []Problem {
	out := slices.Clone(problems)
	for i := range out {
		out[i].HostID, out[i].Host = id, name
	}
	return out
}

func (m *Monitor) trackFindings(t tracker, findings []Problem) {
	ended := t.applyFindings(m.holdDuringMaintenance(findings))
	began := t.takeUnannounced(m.isSilenced)
	m.noteIsolation(began)
	m.publishChanges(began, ended)
}

// publishChanges publishes an end exactly if the beginning was published.
func (m *Monitor) publishChanges(began, ended []Problem) {
	ended = slices.DeleteFunc(ended, func(p Problem) bool { return p.IsUnannounced })
	for _, p := range renderAll(began) {
		m.opts.Logger.Warn("a problem has begun", "code", p.Code, "problem", p.Summary(), "remedy", p.Remedy)
		m.opts.Publish(api.Event{Kind: eventBegan, Host: m.opts.Name, Text: string(p.Severity) + ": " + p.Summary(), Detail: p})
	}
	for _, p := range renderAll(ended) {
		m.opts.Logger.Info("a problem has ended", "code", p.Code, "problem", p.Summary())
		m.opts.Publish(api.Event{Kind: eventEnded, Host: m.opts.Name, Text: "resolved: " + p.Summary(), Detail: p})
	}

	m.notifyOfChanges(began, false)
	m.notifyOfChanges(ended, true)
}

func (m *Monitor) notifyOfChanges(problems []Problem, haveEnded bool) {
	for _, p := range normalizeProblems(problems) {
		if !p.IsPartOfIsolation {
			m.opts.Notify(p.renderForAPI(), haveEnded)
		}
	}
}

// Health returns the cluster's problems. It calls no other host. A nil Monitor knows none.
func (m *Monitor) Health() api.Health {
	if m == nil {
		return api.Health{Verdict: api.NewVerdict(notCheckedYet), Problems: renderAll(nil)}
	}
	last := m.latest.Load()
	damage := m.claimProblems(m.opts.FindDamage())
	for i := range damage {
		damage[i].Since = time.Now().UTC()
	}
	// This host knows its own problems best, and its alarms may have been acknowledged since the check.
	local := slices.DeleteFunc(slices.Clone(last.Local), func(p Problem) bool { return p.Code == Alarm || p.Code == VMDied })
	others := slices.DeleteFunc(slices.Clone(last.OfHosts), func(p Problem) bool { return p.HostID == m.opts.ID })
	problems := dropSuperseded(slices.Concat(local, damage, m.listAlarms(), last.reconciled, others))
	m.endings.markEnded(problems)
	hosts := m.opts.Hosts.List()
	for _, h := range cluster.Filter(hosts, func(h cluster.Host) bool { return h.Failure != nil }) {
		for i := range problems { // the reporter's text may be a minute old
			problems[i] = problems[i].withFailure(h)
		}
	}
	out := api.Health{CheckedAt: last.At, Problems: renderAll(problems), Silences: m.listSilences(), Failures: cluster.ListFailures(hosts)}
	out.Unchecked = m.reconcileUnchecked(last.Unchecked) // a host may have failed since the check
	reportedByOthers := others
	if !last.IsReporter && len(m.opts.Hosts.ListLivePeers()) > 0 {
		reportedByOthers = slices.Concat(others, last.Shared)
	}
	for i, p := range out.Problems {
		out.Problems[i].Silence = findSilence(out.Silences, p)
		out.Problems[i].IsSilencedElsewhere = out.Problems[i].Silence == nil && isHeldBack(reportedByOthers, p)
	}
	out.Verdict = verdict.JudgeHealth(out.Problems, api.NewVerdict(m.listUnknowns(last, &out)...))
	return out
}

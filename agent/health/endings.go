package health

import (
	"context"
	"slices"
	"sync"
	"time"

	"headroom/agent/cluster"
	"headroom/internal/names"
	"headroom/planner"
)

// Some problems end with an event, such as a migration or an answer. Checks take minutes to notice that and to spread
// it. So the host that has such a problem watches its subject, and tells its peers at once. They mark the problem as
// ended. It stays listed, and notifies of its end, as the checks decide.

const (
	endingInterval = 2 * time.Second
	// endingLifetime is longer than the checks need to end a problem on all hosts.
	endingLifetime = 5 * time.Minute
)

// endsWithEvent has the codes that Options.HasEnded can judge.
var endsWithEvent = []Code{RuleBroken, RuleUnmatched, ApprovalWaiting, AdviceWaiting}

// endingKey includes the text, because a host's next request for approval has the key of the last one.
type endingKey struct {
	problem problemKey
	text    string
}

func (p Problem) endingKey() endingKey { return endingKey{p.trackingKey(), p.Text} }

// endingBoard has the problems of each host whose subjects have ended. It is safe for concurrent use.
type endingBoard struct {
	mu     sync.Mutex
	byHost map[planner.HostID][]Problem // each with its ClearSince
}

// replaceEndings keeps the time of those that were known. The problems must be attributed to the host.
func (b *endingBoard) replaceEndings(host planner.HostID, ended []Problem) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for i := range ended {
		ended[i].ClearSince = b.findEnding(ended[i])
		if ended[i].ClearSince.IsZero() {
			ended[i].ClearSince = time.Now().UTC()
		}
	}

	if b.byHost == nil {
		b.byHost = map[planner.HostID][]Problem{}
	}

	b.byHost[host] = ended
}

// findEnding returns the zero time unless the problem has ended. The caller holds the mutex.
func (b *endingBoard) findEnding(p Problem) time.Time {
	for _, ended := range b.byHost[p.HostID] {
		if ended.endingKey() == p.endingKey() && time.Since(ended.ClearSince) < endingLifetime {
			return ended.ClearSince
		}
	}

	return time.Time{}
}

func (b *endingBoard) markEnded(problems []Problem) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for i, p := range problems {
		if p.ClearSince.IsZero() {
			problems[i].ClearSince = b.findEnding(p)
		}
	}
}

// acceptEndings lets a peer speak only of its own problems, and only of those that end with an event.
func (m *Monitor) acceptEndings(from planner.HostID, ended []Problem) {
	ended = slices.DeleteFunc(names.First(ended, maxProblems), func(p Problem) bool {
		return !slices.Contains(endsWithEvent, p.Code)
	})

	for i, p := range ended {
		ended[i] = normalizeProblems([]Problem{{Code: p.Code, HostID: from, Subject: p.Subject, Text: p.Text}})[0]
	}

	m.endings.replaceEndings(from, ended)
}

// endingWatch follows the problems that this host has recently listed.
type endingWatch struct {
	monitor *Monitor
	recent  []listedProblem
	told    []Problem
}

type listedProblem struct {
	Problem

	listedAt time.Time
}

// tellEndings calls no other host unless the subject of a problem has ended, or is back.
func (w *endingWatch) tellEndings(ctx context.Context) {
	m := w.monitor
	w.noteListed(m.latest.Load().Local)

	ended := []Problem{}
	for _, listed := range w.recent {
		if m.opts.HasEnded(ctx, listed.Problem) {
			ended = append(ended, listed.Problem)
		}
	}

	if slices.EqualFunc(ended, w.told, func(a, b Problem) bool { return a.endingKey() == b.endingKey() }) {
		return
	}

	w.told = ended
	m.acceptEndings(m.opts.ID, slices.Clone(ended))

	// A peer that misses this learns of the end by the checks.
	cluster.CallAll[report](ctx, m.opts.Mesh, m.listLivePeers(), lateAfter, methodHealth, request{Ended: &ended})
}

func (w *endingWatch) noteListed(local []Problem) {
	for _, p := range local {
		if !slices.Contains(endsWithEvent, p.Code) || !p.ClearSince.IsZero() {
			continue
		}

		known := slices.IndexFunc(w.recent, func(l listedProblem) bool { return l.endingKey() == p.endingKey() })
		if known < 0 {
			known = len(w.recent)
			w.recent = append(w.recent, listedProblem{Problem: p})
		}

		w.recent[known].listedAt = time.Now()
	}

	w.recent = slices.DeleteFunc(w.recent, func(l listedProblem) bool {
		return time.Since(l.listedAt) > staleChecks*w.monitor.opts.Interval
	})
}

package notify

import (
	"cmp"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"headroom/agent/api"
	"headroom/planner"
)

// This file decides what this host sends next. All its methods need Notifier.mu.

const (
	// The hosts that have a notice of one code try first, and the others relayDelay later. Each group takes turns in the order of its IDs.
	turnTime   = 10 * time.Second
	relayDelay = sendTimeout + 2*exchangeTimeout
	// repeatDelay is how long a false receipt can hold back the beginning of a problem. A second host then sends it.
	repeatDelay = time.Hour
	// ownFaultTime is how long a peer must fail while this host does not, before this host reports that.
	ownFaultTime = 2 * maxRetryDelay
	// relayBurst and relayInterval limit the messages that this host sends for one peer.
	relayBurst    = 20
	relayInterval = 5 * time.Minute
	// maxMergedBytes of summaries keep a message below the 4096 bytes of ntfy and Telegram.
	maxMergedBytes = 3000
	// bytesPerLine allows for the time and the sender beside a summary.
	bytesPerLine = 60
)

func (n *Notifier) findRelayLimit(peer planner.HostID) *rate.Limiter {
	if n.relayLimits[peer] == nil {
		n.relayLimits[peer] = rate.NewLimiter(rate.Every(relayInterval), relayBurst)
	}
	return n.relayLimits[peer]
}

// findReadyTime returns when the turns for a notice begin. It reports false if this host does not send it.
func (n *Notifier) findReadyTime(e *entry) (time.Time, bool) {
	switch {
	case !e.isOwn() && (!e.isWanted(n.readThreshold()) || n.findRelayLimit(e.Origin).Tokens() < 1):
		return time.Time{}, false
	case e.isAboutDelivery() && e.State == Firing:
		return findLatest(e.queuedAt, n.failedAt).Add(ownFaultTime), !e.isOwn() && !n.isOrphan(e) && e.DeliveredBy == ""
	case e.DeliveredBy == "" || n.ignoresReceipt(e):
		return findLatest(e.queuedAt, n.resumesAt), true
	}
	return e.queuedAt.Add(repeatDelay), e.State == Firing
}

// ignoresReceipt reports whether this host sends its notice although a peer has. No peer may delay a critical problem,
// and only another attempt shows whether this host's own failure has ended.
func (n *Notifier) ignoresReceipt(e *entry) bool {
	switch {
	case !e.isOwn():
		return false
	case e.isAttempted:
		return n.failure.isLasting && time.Since(e.queuedAt) < repeatDelay
	}
	return e.State == Firing && e.Severity == api.SeverityCritical
}

func findLatest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// chooseBatch returns the notices of the next message, or nil if none is due.
func (n *Notifier) chooseBatch() []*entry {
	if n.readThreshold() == "" || time.Now().Before(n.failure.retriesAt) {
		return nil
	}

	byCode := map[string][]*entry{}
	waited := map[string]time.Duration{}
	for _, e := range n.queue.entries {
		readyAt, maySend := n.findReadyTime(e)
		if maySend && !time.Now().Before(readyAt) {
			byCode[e.Code] = append(byCode[e.Code], e)
			waited[e.Code] = max(waited[e.Code], time.Since(readyAt))
		}
	}

	var batches [][]*entry
	for code, ready := range byCode {
		if waited[code] >= n.opts.GatherTime+n.findTurn(ready) {
			batches = append(batches, fillBatch(ready))
		}
	}
	if len(batches) == 0 {
		return nil
	}
	return slices.MinFunc(batches, func(a, b []*entry) int { return compareTurns(a[0], b[0]) })
}

// compareTurns lets neither a rejected notice nor those of peers hold up this host's own.
func compareTurns(a, b *entry) int {
	return cmp.Or(a.rejectedAt.Compare(b.rejectedAt), compareBools(b.isOwn(), a.isOwn()), cmp.Compare(a.key, b.key))
}

// findTurn returns how long this host leaves some notices to its peers.
func (n *Notifier) findTurn(ready []*entry) (wait time.Duration) {
	hasOwn := slices.ContainsFunc(ready, (*entry).isOwn)
	if !hasOwn {
		wait = relayDelay
	}

	for _, peer := range n.livePeers {
		isOrigin := slices.ContainsFunc(ready, func(e *entry) bool { return e.Origin == peer })
		if isOrigin && !hasOwn || isOrigin == hasOwn && peer < n.self {
			wait += turnTime
		}
	}
	return wait
}

// fillBatch returns at least one of the notices of one code, and all that can share its message.
func fillBatch(ready []*entry) (batch []*entry) {
	candidates := listEarliestStates(ready)
	slices.SortFunc(candidates, compareTurns)
	first := candidates[0]
	if !first.rejectedAt.IsZero() {
		return candidates[:1]
	}

	size := 0
	for _, e := range candidates {
		if e.State != first.State || !e.rejectedAt.IsZero() {
			continue
		}
		if !slices.ContainsFunc(batch, func(other *entry) bool { return other.Summary == e.Summary && other.Subject == e.Subject }) {
			size += len(e.Summary) + bytesPerLine
		}
		if size > maxMergedBytes && len(batch) > 0 {
			break
		}
		batch = append(batch, e)
	}
	return batch
}

// listEarliestStates keeps the end of a problem from overtaking its beginning, which an earlier reporter may have queued.
// A peer's notice that the server has rejected holds up no other.
func listEarliestStates(ready []*entry) (earliest []*entry) {
	const passed State = "passed"
	states := map[problemID]State{}

	slices.SortStableFunc(ready, func(a, b *entry) int { return a.At.Compare(b.At) })
	for _, e := range ready {
		id := e.identifyProblem()
		if cmp.Or(states[id], e.State) != e.State {
			states[id] = passed
			continue
		}

		earliest = append(earliest, e)
		if e.isOwn() || e.rejectedAt.IsZero() {
			states[id] = e.State
		}
	}
	return earliest
}

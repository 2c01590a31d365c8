package notify

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/planner"
)

const (
	// stepInterval also keeps within the rate limits of chat services.
	stepInterval  = 2 * time.Second
	minRetryDelay = 10 * time.Second
	maxRetryDelay = 5 * time.Minute
	// listingTime is how long a problem may take to be listed on all hosts.
	listingTime = 2 * time.Minute
)

// failure describes the attempts since the last delivery.
type failure struct {
	err error
	// isLasting is true if it remains a problem after peers have delivered everything, because it may be specific to this host.
	isLasting bool
	delay     time.Duration
	retriesAt time.Time
}

// deliverQueue returns when the queue is empty and the peers know that.
func (n *Notifier) deliverQueue(ctx context.Context) {
	for !n.isIdle() {
		if n.prepareStep() {
			n.exchangeOutboxes(ctx) // a peer may have delivered what is due
			n.deliverBatch(ctx)
		}
		n.saveQueue()

		select {
		case <-time.After(stepInterval):
		case <-ctx.Done():
			return
		}
	}
	n.saveQueue()
}

func (n *Notifier) isIdle() bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	if !n.failure.isLasting && len(n.queue.entries) == 0 {
		n.failure = failure{}
	}
	return len(n.queue.entries) == 0 && !n.queue.isUnshared
}

// prepareStep removes what needs no delivery, and reports whether an exchange or a message is due.
func (n *Notifier) prepareStep() (isDue bool) {
	var live []planner.HostID
	for _, peer := range n.opts.Hosts.ListLivePeers() {
		live = append(live, peer.ID)
	}
	slices.Sort(live)

	n.mu.Lock()
	defer n.mu.Unlock()
	havePeersChanged := !slices.Equal(live, n.livePeers)
	if havePeersChanged && len(n.livePeers) == 0 {
		n.noteReconnection()
	}
	n.livePeers = live

	n.countDropped(n.queue.removeEntries(func(e *entry) bool { return time.Since(e.At) > maxAge }))
	n.queue.removeEntries(n.isSettled)
	areCopiesStale := havePeersChanged || time.Since(n.exchangedAt) >= exchangeInterval
	return n.queue.isUnshared || areCopiesStale && len(n.listShared()) > 0 || n.chooseBatch() != nil
}

// noteReconnection blames the network for the failed attempts, and waits for the problems that end with its repair.
func (n *Notifier) noteReconnection() {
	if n.failure.err != nil && time.Since(n.resumesAt) > maxRetryDelay {
		n.failure = failure{err: n.failure.err}
		n.resumesAt = time.Now().Add(n.opts.GatherTime)
	}
}

// isSettled reports whether a notice needs no further delivery. A live peer decides that for its own.
func (n *Notifier) isSettled(e *entry) bool {
	switch {
	case n.isOrphan(e) && n.opts.Hosts.HasLeft(e.Origin) && time.Since(e.queuedAt) > repeatDelay:
		return true
	case e.DeliveredBy == "" || !e.isOwn() && !n.isOrphan(e):
		return false
	case e.State != Firing || e.isAboutDelivery():
		return !n.ignoresReceipt(e)
	}
	return false
}

// removeEnded removes the delivered beginnings of problems that are no longer listed, so that they are not repeated.
func (n *Notifier) removeEnded(listed []api.HealthProblem) {
	n.queue.removeEntries(func(e *entry) bool {
		if e.DeliveredBy == "" || e.State != Firing || !e.isOwn() && !n.isOrphan(e) || time.Since(e.At) < listingTime {
			return false
		}
		return !slices.ContainsFunc(listed, func(p api.HealthProblem) bool {
			return problemID{p.Code, p.Host, p.Subject} == e.identifyProblem() && p.Silence == nil
		})
	})
}

func (n *Notifier) deliverBatch(ctx context.Context) {
	listed := n.opts.ListProblems()
	n.mu.Lock()
	n.removeEnded(listed)
	batch := n.chooseBatch()
	n.mu.Unlock()
	if batch == nil || ctx.Err() != nil {
		return
	}

	var messages []Message
	for _, e := range batch {
		messages = append(messages, e.Message)
	}
	_, err := n.sendMessage(ctx, mergeMessages(messages))
	_, isPartial := errors.AsType[*partialError](err)
	if err != nil && !isPartial {
		n.noteFailure(batch, err)
		return
	}

	if isPartial {
		n.opts.Logger.Warn("notification not delivered to all recipients", "code", batch[0].Code, "err", err)
	}
	n.noteDelivery(batch)
	n.noteFinalResult(err)
	n.saveQueue()
	n.exchangeOutboxes(ctx)
}

// sendMessage reads the URL each time, so that a new token needs no reload.
func (n *Notifier) sendMessage(ctx context.Context, m Message) (service string, _ error) {
	to, err := n.opts.ReadTarget(n.opts.Settings().NotifyURLFile)
	if err != nil {
		return "", err
	}
	return to.Service(), to.Send(ctx, m)
}

func (n *Notifier) noteFailure(batch []*entry, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	_, isRejected := errors.AsType[*rejectedError](err)
	for _, e := range batch {
		e.isAttempted = true
		if isRejected {
			e.rejectedAt = time.Now()
			n.chargeRelay(e.Origin)
		}
	}

	f := &n.failure
	f.err = err
	f.isLasting = f.isLasting || slices.ContainsFunc(batch, (*entry).isOwn)
	f.delay = min(max(2*f.delay, minRetryDelay), maxRetryDelay)
	wait := f.delay - rand.N(f.delay/5) // hosts that retry at the same moment would both succeed
	n.failedAt = time.Now()
	f.retriesAt = n.failedAt.Add(wait)
	n.opts.Logger.Warn("notification not delivered", "err", err, "retry_in", wait.Round(time.Second))
}

func (n *Notifier) chargeRelay(origin planner.HostID) {
	if origin != "" {
		n.findRelayLimit(origin).Allow()
	}
}

func (n *Notifier) noteDelivery(batch []*entry) {
	n.mu.Lock()
	defer n.mu.Unlock()

	origins := map[planner.HostID]bool{}
	isDelivered := map[noticeID]bool{}
	for _, e := range batch {
		origins[e.Origin] = true
		isDelivered[e.id] = true
	}
	for origin := range origins {
		n.chargeRelay(origin)
	}

	for id := range isDelivered {
		n.receipts = append(n.receipts, receipt{ID: id, FollowsFailure: time.Since(n.failedAt) < ownFaultTime})
	}
	n.receipts = n.receipts[max(0, len(n.receipts)-maxReceipts):]
	n.queue.removeEntries(func(e *entry) bool { return isDelivered[e.id] })
}

// noteFinalResult takes the result of a message that is not retried.
func (n *Notifier) noteFinalResult(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.failure = failure{err: err, isLasting: err != nil}
	if err == nil {
		n.dropped = 0
	}
}

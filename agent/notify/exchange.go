package notify

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/health"
	"headroom/planner"
)

const (
	methodExchange  = "notifications" // outbox -> outbox
	exchangeTimeout = 5 * time.Second
	// exchangeInterval repairs the copies of a peer that has restarted or missed a call.
	exchangeInterval = 2 * time.Minute
	maxShared        = 64
	maxReceipts      = 256
	// maxSummary is that of a host's name and a problem's text, in bytes.
	maxSummary = cluster.MaxName + cluster.MaxText
)

// outbox is what a host tells its peers. It reveals nothing of the target.
type outbox struct {
	// Pending replaces all copies that came from this host.
	Pending  []notice  `json:"pending,omitempty"`
	Receipts []receipt `json:"receipts,omitempty"`
	// Threshold is the lowest severity that it sends; "": it has no target.
	Threshold api.Severity `json:"threshold,omitempty"`
}

// receipt says that a host has delivered a notice itself.
type receipt struct {
	ID noticeID `json:"id"`
	// FollowsFailure is true if it had failed shortly before, which suggests that the target was down for all hosts.
	FollowsFailure bool `json:"follows_failure,omitempty"`
}

func meetsThreshold(severity, threshold api.Severity) bool {
	return threshold != "" && severity.Rank() >= threshold.Rank()
}

// isWanted reports whether a host with a threshold sends the message.
func (m Message) isWanted(threshold api.Severity) bool {
	return meetsThreshold(m.Severity, threshold) || m.State == Summary && threshold != ""
}

// exchangeOutboxes updates the copies and the receipts on this host and on all live peers.
func (n *Notifier) exchangeOutboxes(ctx context.Context) {
	peers := n.opts.Hosts.ListPeers()
	n.mu.Lock()
	own := n.describeOutbox()
	offered := n.listShared()
	n.queue.isUnshared = false
	n.exchangedAt = time.Now()
	n.mu.Unlock()

	replies := cluster.AskAll(ctx, peers, exchangeTimeout, func(ctx context.Context, peer cluster.Host) (api.Severity, error) {
		received, err := cluster.Call[outbox](ctx, n.opts.Mesh, peer.ID, methodExchange, own)
		if err == nil {
			n.acceptOutbox(peer, received)
		}
		return received.Threshold, err
	})
	if own.Threshold != "" {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue.removeEntries(func(e *entry) bool { return slices.Contains(offered, e) && !mayAnyPeerSend(replies, e.Severity) })
}

func mayAnyPeerSend(thresholds cluster.Replies[api.Severity], severity api.Severity) bool {
	return slices.ContainsFunc(thresholds, func(r cluster.Reply[api.Severity]) bool {
		return r.Err() != nil || meetsThreshold(severity, r.Answer)
	})
}

func (n *Notifier) answerExchange(_ context.Context, from planner.HostID, received outbox) (outbox, error) {
	n.acceptOutbox(n.opts.Hosts.Select(from)[0], received)
	wakeDelivery(n.queued)

	n.mu.Lock()
	defer n.mu.Unlock()
	return n.describeOutbox(), nil
}

// listShared returns the notices that this host asks its peers to send. It also passes on those of failed peers
// that it cannot send. The caller holds mu.
func (n *Notifier) listShared() []*entry {
	hasTarget := n.readThreshold() != ""
	shared := n.queue.listEntries(func(e *entry) bool {
		if e.isAboutDelivery() { // only a message from the host itself proves that it can send again
			return e.isOwn() && e.State == Firing
		}
		return e.isOwn() || (!hasTarget || e.isAttempted) && n.isOrphan(e) && e.DeliveredBy == ""
	})
	slices.SortStableFunc(shared, func(a, b *entry) int { return cmp.Or(compareBools(b.isOwn(), a.isOwn()), compareUrgency(b, a)) })
	return shared[:min(len(shared), maxShared)]
}

// describeOutbox needs mu.
func (n *Notifier) describeOutbox() outbox {
	own := outbox{Receipts: slices.Clone(n.receipts), Threshold: n.readThreshold()}
	for _, e := range n.listShared() {
		shared := e.notice
		shared.Remedy = ""
		own.Pending = append(own.Pending, shared)
	}
	return own
}

func (n *Notifier) acceptOutbox(peer cluster.Host, received outbox) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.replaceCopies(peer, received.Pending[:min(len(received.Pending), maxShared)])
	n.applyReceipts(peer.ID, received.Receipts[:min(len(received.Receipts), maxReceipts)])
}

func (n *Notifier) replaceCopies(peer cluster.Host, pending []notice) {
	copies := map[noticeID]*entry{}
	for _, e := range n.queue.listEntries(func(e *entry) bool { return e.Origin == peer.ID }) {
		copies[e.id] = e
	}

	isPending := map[noticeID]bool{}
	for _, received := range pending {
		cleaned, isValid := cleanNotice(peer, received)
		id := cleaned.computeID()
		isDelivered := cleaned.DeliveredBy == n.self || slices.ContainsFunc(n.receipts, func(r receipt) bool { return r.ID == id })
		if !isValid || isDelivered {
			continue
		}

		isPending[id] = true
		if copies[id] == nil {
			copies[id] = n.queue.appendNotice(cleaned)
		}
		copies[id].DeliveredBy = cmp.Or(copies[id].DeliveredBy, cleaned.DeliveredBy)
	}
	n.queue.removeEntries(func(e *entry) bool { return e.Origin == peer.ID && !isPending[e.id] })
}

// cleanNotice lets a peer choose neither the severity, nor the remedy, nor the sender.
func cleanNotice(peer cluster.Host, received notice) (_ notice, isValid bool) {
	p := health.Render(health.Problem{Code: health.Code(received.Code), HostID: received.HostID, Host: received.Host, Subject: received.Subject})
	cleaned := newNotice(p, received.State, cluster.CleanText(cmp.Or(peer.Name, string(peer.ID)), cluster.MaxName))
	if received.State == Summary {
		cleaned = newSummary(api.RollingState(strings.TrimPrefix(received.Code, summaryPrefix)), received.Subject, cleaned.Sender)
	}
	cleaned.Summary = cluster.CleanText(received.Summary, maxSummary)
	cleaned.At = received.At.UTC()
	cleaned.Origin = peer.ID
	cleaned.DeliveredBy = cluster.CleanText(received.DeliveredBy, cluster.MaxName)
	if time.Since(received.BeganAt).Abs() <= 2*maxAge {
		cleaned.BeganAt = received.BeganAt.UTC()
	}

	hasState := received.State == Firing || received.State == Resolved || received.State == Summary
	return cleaned, hasState && time.Since(received.At).Abs() <= maxAge
}

// applyReceipts removes a notice only if two peers have delivered it, because one may be compromised.
func (n *Notifier) applyReceipts(peer planner.HostID, receipts []receipt) {
	byID := map[noticeID]receipt{}
	for _, r := range receipts {
		byID[r.ID] = r
	}

	for _, e := range n.queue.entries {
		r, isDelivered := byID[e.id]
		if !isDelivered || e.DeliveredBy != "" {
			continue
		}
		e.DeliveredBy = peer
		n.queue.isUnshared = n.queue.isUnshared || n.isOrphan(e)
		if r.FollowsFailure && e.isAttempted {
			n.failure.isLasting = false
		}
	}

	n.queue.removeEntries(func(e *entry) bool {
		_, isDelivered := byID[e.id]
		return isDelivered && e.DeliveredBy != peer
	})
}

package proxmox

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"time"

	"headroom/internal/units"
)

// This file chooses where an assessment gets statistics: from the cache, from a guest's own node, or from the named
// node. All three give the same rows.

// directTimeout is short, because a firewall often drops the connections to all but the named node.
const directTimeout = 2 * time.Second

func (n *remoteNode) readRows(ctx context.Context, request statisticsRequest) ([]row, error) {
	if rows := n.findCachedRows(request); rows != nil {
		return rows, nil
	}

	rows, err := n.fetchRows(ctx, request)
	if err == nil {
		n.reader.cache.store(request, rows)
	}

	return rows, err
}

// findCachedRows cuts a week of peaks from the month that a report has read, if both have the same step.
func (n *remoteNode) findCachedRows(request statisticsRequest) []row {
	rows := n.reader.cache.load(request)
	if rows != nil || request.query != weekOfPeaks {
		return rows
	}

	request.query = monthOfPeaks

	month := n.reader.cache.load(request)
	if !isDetailed(month) {
		return nil
	}

	start := month[len(month)-1].Time.asTime().Add(-7 * units.Day)

	return slices.DeleteFunc(month, func(r row) bool { return !r.Time.asTime().After(start) })
}

func (n *remoteNode) fetchRows(ctx context.Context, request statisticsRequest) ([]row, error) {
	n.connecting.Do(func() { n.direct.Store(n.connectDirectly(ctx)) })

	if direct := n.direct.Load(); direct != nil {
		rows, err := direct.fetchRows(ctx, request)
		if len(rows) > 0 && err == nil {
			return rows, nil
		}

		if err != nil {
			n.direct.Store(nil)
		}
	}

	return n.reader.fetchRows(ctx, request)
}

// connectDirectly returns nil if the named node has to answer for this one. The system's CAs do not count here,
// because the user has not chosen the address.
func (n *remoteNode) connectDirectly(ctx context.Context) *session {
	r := n.reader

	address := r.cluster.addresses[n.Name]
	if r.request.ClusterCA == nil || !address.IsValid() || n.Name == r.cluster.node {
		return nil
	}

	_, port, _ := net.SplitHostPort(r.server) // parseServer has joined them
	transport := newTransport(&tls.Config{RootCAs: r.request.ClusterCA}, directTimeout)

	direct := openSession(net.JoinHostPort(address.String(), port), r.token, transport, r.replyBudget)
	if !n.hasSameHistory(ctx, direct) {
		return nil
	}

	return direct
}

// hasSameHistory compares the node's files with those of the named node. Each node records the whole cluster, but only
// from when it joined, while it is up, and in the format of its own version.
func (n *remoteNode) hasSameHistory(ctx context.Context, direct *session) bool {
	want := n.reader.namedMonth
	isAlike := func(a, b row) bool {
		return a.Time == b.Time && a.isBlank() == b.isBlank() && a.lacksZFSCache() == b.lacksZFSCache()
	}

	copied, err := direct.fetchRows(
		ctx,
		statisticsRequest{subject: formatNodePath(n.reader.cluster.node), query: monthOfMeans},
	)
	if err != nil || !slices.EqualFunc(copied, want, isAlike) {
		return false
	}

	// A longer history for only some guests would look like growth.
	own, err := direct.fetchRows(ctx, statisticsRequest{subject: n.formatAPIPath(), query: monthOfMeans})
	isRecorded := func(r row) bool { return !r.isBlank() }

	return err == nil && slices.IndexFunc(own, isRecorded) >= slices.IndexFunc(want, isRecorded)
}

package peers

import (
	"context"
	"time"

	"headroom/mesh"
	"headroom/planner"
)

// cancelTimeout is how long an unreachable destination may delay a cancellation.
const cancelTimeout = 500 * time.Millisecond

// AnnounceCancellation tells a destination not to count the end of a VM's lease as its own failure.
func (c *Cluster) AnnounceCancellation(ctx context.Context, to planner.HostID, vm planner.VMID) {
	ctx, cancel := context.WithTimeout(ctx, cancelTimeout)
	defer cancel()
	if _, err := c.call(ctx, to, methodCancel, []byte(vm)); err != nil {
		c.log.Debug("the destination was not told of a cancellation", "vm", vm, "err", err)
	}
}

// answerCancellation marks an open lease of the sender. The lease still counts towards the sender's rate
// limit, or a compromised host could occupy this host's leases for ever.
func (c *Cluster) answerCancellation(_ context.Context, from mesh.HostID, body []byte) ([]byte, error) {
	c.arrivals.markCancelled(planner.HostID(from), planner.VMID(body))
	return nil, nil
}

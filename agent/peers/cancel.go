package peers

import (
	"context"
	"time"

	"headroom/mesh"
	"headroom/planner"
)

// cancelTimeout is how long an unreachable destination may delay a cancellation.
const cancelTimeout = 500 * time.Millisecond

// AnnounceCancellation tells a destination not to count the end of a VM's lease as a failure.
func (c *Cluster) AnnounceCancellation(ctx context.Context, to planner.HostID, vm planner.VMID) {
	ctx, cancel := context.WithTimeout(ctx, cancelTimeout)
	defer cancel()
	if _, err := c.call(ctx, to, methodCancel, []byte(vm)); err != nil {
		c.log.Debug("the destination was not told of a cancellation", "vm", vm, "err", err)
	}
}

// answerCancellation excuses a lease of the sender that is open or has just ended.
func (c *Cluster) answerCancellation(_ context.Context, from mesh.HostID, body []byte) ([]byte, error) {
	if c.arrivals.markCancelled(planner.HostID(from), planner.VMID(body)) {
		c.failures.excuseFailure(planner.HostID(from))
	}
	return nil, nil
}

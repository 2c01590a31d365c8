package managed

import (
	"context"

	"headroom/agent/internal/driver"
	"headroom/planner"
	"headroom/planner/room"
)

// Evacuator is a Manager with a maintenance mode that moves guests by itself.
type Evacuator interface {
	// DescribeEvacuation is as in driver.Evacuator. ids has the running guests by their Domain.Reference.
	DescribeEvacuation(ctx context.Context, ids map[string]planner.VMID) (*room.Evacuation, error)
}

var _ driver.Evacuator = (*Driver)(nil)

// DescribeEvacuation implements driver.Evacuator.
func (d *Driver) DescribeEvacuation(ctx context.Context) (*room.Evacuation, error) {
	evacuator, ok := d.manager.(Evacuator)
	if !ok {
		return nil, nil
	}
	ids := map[string]planner.VMID{}
	d.mu.Lock()
	for id, s := range d.seen {
		ids[s.reference] = id
	}
	d.mu.Unlock()
	return evacuator.DescribeEvacuation(ctx, ids)
}

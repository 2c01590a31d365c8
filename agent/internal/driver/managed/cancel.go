package managed

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"headroom/agent/migration"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// errCancelled keeps the order of a cancelled migration from being sent.
var errCancelled = errors.New("the migration was cancelled")

// Cancel withdraws a migration that the manager has not been asked for yet, or stops its task if that is safe.
func (d *Driver) Cancel(ctx context.Context, vm planner.VMID, operator string) error {
	dep, err := d.cancelUnordered(vm, operator)
	if dep == nil {
		return err
	}
	place, err := d.manager.FollowMigration(ctx, dep.Request)
	if err != nil {
		return err
	}
	if !place.IsMoving || !place.Copy.CanCancel {
		return errors.New(cmp.Or(place.WhyNoCancel, "no copy is running at this moment"))
	}
	d.setCancelledBy(vm, *dep, operator) // first, because the task may end before the call returns
	if err := d.manager.CancelMigration(ctx, dep.Request, place.Copy.Task); err != nil {
		d.setCancelledBy(vm, *dep, "")
		return fmt.Errorf("stop the task: %w", err)
	}
	return nil
}

// cancelUnordered cancels a migration whose order has not been sent. It returns the departure if its task must be stopped.
func (d *Driver) cancelUnordered(vm planner.VMID, operator string) (*departure, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.records[vm]
	switch {
	case r.Departure == nil:
		return nil, migration.ErrNothingOpen
	case r.Departure.State == negotiate.SourceMigrating && !r.Departure.IsStopping:
		return r.Departure, nil
	}
	r.CancelledBy = operator
	d.noteRecord(vm, r)
	return nil, nil
}

func (d *Driver) setCancelledBy(vm planner.VMID, dep departure, operator string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.records[vm]; r.isDeparting(dep) {
		r.CancelledBy = operator
		d.noteRecord(vm, r)
	}
}

package managed

import (
	"context"
	"errors"
	"fmt"

	"headroom/agent/driver"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/planner"
)

// ListOffline returns the shut-off guests and templates of this node.
func (d *Driver) ListOffline(ctx context.Context, nameOrID string) ([]platform.Domain, error) {
	guests, err := d.manager.ListOffline(ctx, d.toManagerID(nameOrID))
	for i := range guests {
		guests[i].ID = d.toAgentID(guests[i].ID)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range guests {
		d.rememberTerraform(&guests[i])
	}
	return guests, err
}

// CheckOfflineGuest returns why an order does not fit the current state of its guest.
func CheckOfflineGuest(guest *platform.Domain, o Request) error {
	if driver.MethodOf(guest) != o.Method {
		return fmt.Errorf("the guest is %s now", guest.State)
	}
	if err := CheckBlockers(guest, o.WithDisks); err != nil { // the manager would copy disks without being asked
		return err
	}
	if safety.DigestFindings(guest) != o.findings {
		return errors.New("its devices or settings have changed since the destination checked them: try again")
	}
	return nil
}

// CheckBlockers asks the gate about a guest that the manager has described just before its migration is requested.
func CheckBlockers(guest *platform.Domain, withDisks bool) error {
	return guest.Blockers.Filter(blocker.Request{Cause: blocker.Manual, WithDisks: withDisks}).ToError("the guest")
}

// findRestarter returns nil unless the driver has to stop and start the guest of an order itself.
func (d *Driver) findRestarter(o Request) Restarter {
	if o.Method == planner.MethodRestart {
		return d.features.Restarter
	}
	return nil
}

// stopContainer completes a departure's IsStopping step, if it has one. The open departure in the journal
// makes this agent or the next one start the container again, whatever fails.
func (d *Driver) stopContainer(ctx context.Context, vm planner.VMID, dep *departure) error {
	if !dep.IsStopping {
		return nil
	}
	if err := d.findRestarter(dep.Request).StopGuest(ctx, dep.Request.Reference); err != nil {
		err = fmt.Errorf("shut down the container: %w", err)
		if ctx.Err() == nil {
			d.raiseAlarm(vm, err.Error()+". Check that its services still run")
		}
		return err
	}
	dep.IsStopping = false
	return d.updateDeparture(vm, *dep)
}

// startContainer starts a container after its migration has succeeded or failed.
func (d *Driver) startContainer(ctx context.Context, f *follower) {
	err := d.findRestarter(f.dep.Request).StartGuest(ctx, f.dep.Request.Reference)
	f.hasTriedStart = err == nil || errors.Is(err, ErrRefused)
	if err != nil {
		f.failure = joinReasons("start the container", err.Error())
	}
}

package managed

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/migration"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// closeAdvice is shown for a move that has not ended in the time that it should take.
const closeAdvice = "the manager has not ended this move, or does not answer: look at its tasks. " +
	"`close` stops waiting, and changes nothing about the VM"

// Snapshot returns what is under way.
func (d *Driver) Snapshot() migration.Snapshot {
	s := *d.snapshot.Load()
	s.Open = slices.Clone(s.Open)
	for i := range s.Open {
		o := &s.Open[i]
		if o.Waiting = time.Since(time.Unix(0, int64(o.Waiting))) - d.agent.Policy().MaxCopyTime; o.Waiting > 0 {
			o.Advice = closeAdvice
		} else {
			o.Waiting = 0
		}
	}
	return s
}

// publishSnapshot stores what Snapshot returns, with the begin of each move in place of how long it
// has waited. The caller holds d.mu.
func (d *Driver) publishSnapshot() {
	var s migration.Snapshot
	for _, vm := range slices.Sorted(maps.Keys(d.records)) {
		r := d.records[vm]
		if m := r.Departure; m != nil {
			s.Outgoing = append(s.Outgoing, vm)
			s.Open = append(s.Open, migration.OpenMigration{VM: vm, Role: migration.RoleSource, Peer: m.Host, Attempt: m.Attempt,
				State: string(m.State), Waiting: time.Duration(m.Order.At.UnixNano())})
		}
		if m := r.Arrival; m != nil {
			s.Leases = append(s.Leases, negotiate.Lease{VM: vm, Lease: m.Lease, Attempt: m.Attempt, Source: m.Host, Need: m.Need, State: m.State})
			s.Open = append(s.Open, migration.OpenMigration{VM: vm, Role: migration.RoleDestination, Peer: m.Host, Attempt: m.Attempt,
				State: string(m.State), Waiting: time.Duration(m.Order.At.UnixNano())})
		}
	}
	d.snapshot.Store(&s)
}

// AwaitLeases waits for a lease that is being granted.
func (d *Driver) AwaitLeases(context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return nil
}

// Override stops waiting for a move. What runs where is the manager's to change.
func (d *Driver) Override(_ context.Context, vm planner.VMID, a migration.Action, by, evidence string) error {
	switch a {
	case migration.ActionClose:
	case migration.ActionResume, migration.ActionDestroy:
		return fmt.Errorf("%w: %w; only `close` is possible here", migration.ErrNotNow, errNoHandOver)
	default:
		return fmt.Errorf("%q: %w", a, migration.ErrNoAction)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	reason := fmt.Sprintf("%s has stopped waiting for the manager: %s", by, evidence)
	switch r := d.records[vm]; {
	case r.Departure != nil:
		d.closeDeparture(vm, *r.Departure, reason, migration.Result{Outcome: negotiate.OutcomeClosed})
	case r.Arrival != nil:
		d.closeArrival(vm, r.Arrival.Lease, negotiate.DestReleased, reason)
	default:
		return migration.ErrNothingOpen
	}
	return nil
}

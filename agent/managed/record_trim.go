package managed

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"headroom/agent/driver"
	"headroom/planner"
)

// A record has facts that must last as long as its guest, such as a hold for Terraform. So only the records of guests
// that are not on this node are ever deleted, and only once there are too many.

const (
	// maxRecords is the size at which the journal is trimmed, and keptRecords what is left of it. Listing the guests is costly.
	maxRecords  = 4096
	keptRecords = 3584
	// trimInterval is longer than the list of the running guests can lag.
	trimInterval = time.Minute
)

// trimRecords bounds the journal until ctx ends.
func (d *Driver) trimRecords(ctx context.Context) {
	for driver.Sleep(ctx, trimInterval) {
		d.mu.Lock()
		isFull := len(d.records) > maxRecords
		d.mu.Unlock()
		if !isFull {
			continue
		}

		// One look can miss a guest that starts or stops meanwhile.
		begun, present := time.Now(), map[planner.VMID]bool{}
		err := d.addPresentGuests(ctx, present)
		if err == nil && driver.Sleep(ctx, trimInterval) {
			err = d.addPresentGuests(ctx, present)
		}

		if err == nil && ctx.Err() == nil {
			err = d.deleteOldestRecords(present, begun)
		}

		if err != nil {
			d.log.Warn("the journal keeps the records of guests that are gone", "err", err)
		}
	}
}

// addPresentGuests adds the running and the shut-off guests of this node. It fails unless all of them are identified.
func (d *Driver) addPresentGuests(ctx context.Context, present map[planner.VMID]bool) error {
	shutOff, err := d.ListOffline(ctx, "")
	if err != nil {
		return err
	}

	for _, guest := range shutOff {
		if guest.IsUnidentified {
			return errors.New("the settings of " + guest.Name + " cannot be read")
		}

		present[planner.VMID(guest.ID)] = true
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.seenAt) > trimInterval {
		return errors.New("the running guests are not known")
	}

	for vm := range d.seen {
		present[vm] = true
	}

	return nil
}

// deleteOldestRecords spares those of present guests, of open migrations, and those that have changed since the look began.
func (d *Driver) deleteOldestRecords(present map[planner.VMID]bool, begun time.Time) error {
	d.mu.Lock()
	byAge := slices.SortedFunc(maps.Keys(d.records), func(a, b planner.VMID) int {
		return d.records[a].Changed.Compare(d.records[b].Changed)
	})
	d.mu.Unlock()

	for _, vm := range byAge {
		if present[vm] {
			continue
		}

		if err := d.deleteSurplusRecord(vm, begun); err != nil {
			return err
		}
	}

	return nil
}

// deleteSurplusRecord holds d.mu for one write only, because the agent's inventory waits for it.
func (d *Driver) deleteSurplusRecord(vm planner.VMID, begun time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	r := d.records[vm]
	isInUse := r.Departure != nil || r.Arrival != nil || r.Changed.After(begun)
	if isInUse || len(d.records) <= keptRecords {
		return nil
	}

	if err := d.agent.Journal.Delete(journalPrefix + string(vm)); err != nil {
		return err
	}

	delete(d.records, vm)

	return nil
}

package managed

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/platform"
	"headroom/planner"
)

// Only one node's log shows that a user of Terraform has worked on a guest, and a node that has failed passes nothing on.
// So each host tells the others beforehand which guests those are.

const (
	methodTerraformGuests = "terraform-guests" // []planner.VMID -> nothing

	// shareInterval is how soon the others learn of a change. reshareInterval is for a host whose agent has restarted.
	shareInterval   = 30 * time.Second
	reshareInterval = 5 * time.Minute
	// maxIDLength is that of a UUID.
	maxIDLength = 36
)

// delivery is the last list that a host has got.
type delivery struct {
	guests []planner.VMID
	at     time.Time
}

// shareTerraformGuests keeps the other hosts informed until ctx ends.
func (d *Driver) shareTerraformGuests(ctx context.Context) {
	delivered := map[planner.HostID]delivery{}

	for driver.Sleep(ctx, shareInterval) {
		guests := d.listTerraformGuests()
		if len(guests) == 0 || len(guests) > maxRecords { // the journal is about to be trimmed
			continue
		}

		maps.DeleteFunc(delivered, func(_ planner.HostID, last delivery) bool {
			return time.Since(last.at) > reshareInterval || !slices.Equal(last.guests, guests)
		})
		uninformed := cluster.Filter(
			d.agent.Hosts.ListLivePeers(),
			func(h cluster.Host) bool { return delivered[h.ID].at.IsZero() },
		)

		for _, r := range cluster.CallAll[struct{}](ctx, d.agent.Mesh, uninformed, cluster.DefaultTimeout, methodTerraformGuests, guests) {
			if r.Missing == nil {
				delivered[r.Host.ID] = delivery{guests: guests, at: time.Now()}
			}
		}
	}
}

// listTerraformGuests includes those that have left, because their new host may not have learnt of the user.
func (d *Driver) listTerraformGuests() (guests []planner.VMID) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for vm, r := range d.records {
		if r.HasTerraformUser && len(vm) <= maxIDLength {
			guests = append(guests, vm)
		}
	}

	slices.Sort(guests)

	return guests
}

// receiveTerraformGuests replaces the list of another host.
func (d *Driver) receiveTerraformGuests(
	_ context.Context,
	from planner.HostID,
	guests []planner.VMID,
) (struct{}, error) {
	isTooLong := func(vm planner.VMID) bool { return len(vm) > maxIDLength }
	if len(guests) > maxRecords || slices.ContainsFunc(guests, isTooLong) {
		return struct{}{}, fmt.Errorf("the list has more than %d guests, or an ID that is no UUID", maxRecords)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.terraformGuests[from] = guests

	return struct{}{}, nil
}

// addSharedTerraformUser completes a guest that has just come without a lease. As in welcomeVM, no host is believed about
// a guest that has run here for longer. The caller holds d.mu.
func (d *Driver) addSharedTerraformUser(dom *platform.Domain) {
	if time.Since(dom.AppearedAt) > welcomeTime {
		return
	}

	for _, guests := range d.terraformGuests {
		if slices.Contains(guests, planner.VMID(dom.ID)) {
			dom.Terraform.HasUser = true
		}
	}
}

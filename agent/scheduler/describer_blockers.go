package scheduler

import (
	"slices"

	"headroom/agent/acceptance"
	"headroom/agent/driver"
	"headroom/agent/platform"
	"headroom/agent/resource"
	"headroom/agent/safety"
	"headroom/agent/state"
	"headroom/agent/vms"
	"headroom/internal/blocker"
	"headroom/planner"
)

// listBlockers returns the blockers that a guest's driver has found, and those that follow from its description and measurements.
func (d *Describer) listBlockers(v *vms.VM) blocker.List {
	dom := &v.Domain
	list := dom.Blockers

	if disks, isLocal := list.Find(blocker.LocalDisks); isLocal {
		if why := d.Driver.Traits().WhyDisksStay; why != "" {
			list = list.Add(blocker.New(blocker.CannotMigrate, disks.String()+". "+why))
		}
	}

	list = list.Add(acceptance.HoldForTerraform(dom, d.Accepted), d.Statement.FindHold())
	if dom.State == platform.ShutOff { // the others concern a guest that runs
		return list
	}

	list = list.Add(acceptance.HoldForMirror(dom, d.Accepted))

	if guard, _ := d.Driver.Guard(dom); guard == driver.NoGuard {
		list = list.Add(blocker.NewNoGuard())
	}

	if dom.Metadata.HasArrivedAt(string(d.State.ID)) {
		// The price of its next move follows from the time in the metadata, which the migration writes last.
		list = list.Add(blocker.New(blocker.Arrival, "the recording of its arrival in its metadata"))
	}

	if v.Usage.Outage != resource.NoOutage {
		list = list.Add(blocker.New(blocker.StorageOutage, "an outage of its shared storage"))
	}

	if dom.IsPrelaunch {
		list = list.Add(
			blocker.New(blocker.Prelaunch, "a start in the paused state, as for the backup of a shut-off VM"),
		)
	}

	if list.Has(blocker.Balancer) && d.isRefill(dom) {
		balancer := d.State.Info().Balancer
		refill := blocker.New(
			blocker.Balancer,
			"it has arrived during the drain, and "+balancer.Name+" would only refill the host again",
		)
		refill.Stops |= blocker.Drain
		list = list.Without(blocker.Balancer).Add(refill.WithRemedy(balancer.RefillRemedy))
	}

	return list
}

// holdBeforeBackup puts an optional migration off if its copy might run into a backup job, which would then miss the guest.
func (d *Describer) holdBeforeBackup(vm *planner.VM, dom *platform.Domain) {
	last := d.State.Published()
	if dom.NextBackup.IsZero() {
		return
	}

	forecast := planner.PredictCopy(*vm, last.Host.Learned, "", d.State.Policy())
	if forecast.Converges { // otherwise the planner refuses it for that
		vm.AddBlocker(safety.HoldBeforeBackup(dom.NextBackup, forecast.CopyTime))
	}
}

// isRefill reports whether a guest has come during this host's drain, while the platform's balancer can still send more.
func (d *Describer) isRefill(dom *platform.Domain) bool {
	drain, isDraining := d.State.Commands.Draining()
	return isDraining && dom.AppearedAt.After(drain.At) && d.State.Info().Balancer.MayRefill()
}

// DescribeCurrent converts a guest that has just been read again. It keeps the blockers that no driver knows.
func (d *Describer) DescribeCurrent(dom *platform.Domain) planner.VM {
	vm := d.describeVM(&vms.VM{Domain: *dom})
	host := d.State.Current().Host

	if listed := state.FindVM(&host, vm.ID); listed != nil && dom.State != platform.ShutOff {
		ofAgent := listed.Blockers.Keep(blocker.Blocker.IsFoundByAgent)
		vm.Blockers = vm.Blockers.Add(ofAgent...)
	}

	if slices.Contains(host.Outgoing, vm.ID) {
		vm.AddBlocker(blocker.New(blocker.Migrating, "its current migration"))
	}

	return vm
}

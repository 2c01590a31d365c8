package planner

import "headroom/internal/blocker"

// ListBlockers returns all that keeps the VM on its host, for whichever cause. It includes what a peer or a program
// has only written to fields such as Busy.
func (vm *VM) ListBlockers() blocker.List {
	return vm.Blockers.Reconcile(blocker.Released{
		Unmovable: vm.Unmovable, CanFailOver: vm.CanFailOver, LacksRestartConsent: vm.LacksRestartConsent,
		LocalDisks: vm.LocalDisks, LacksGuard: !vm.Guarded, Busy: vm.Busy,
		AdviseOnly: vm.AdviseOnly, Held: vm.Held, FailoverBlocker: vm.FailoverBlocker,
	})
}

// SetBlockers replaces the list, and the fields that are derived from it.
func (vm *VM) SetBlockers(list blocker.List) {
	fields := list.ToReleased()

	vm.Blockers = list
	vm.Unmovable, vm.CanFailOver, vm.LacksRestartConsent = fields.Unmovable, fields.CanFailOver, fields.LacksRestartConsent
	vm.LocalDisks, vm.Guarded, vm.Busy = fields.LocalDisks, !fields.LacksGuard, fields.Busy
	vm.AdviseOnly, vm.Held, vm.FailoverBlocker = fields.AdviseOnly, fields.Held, fields.FailoverBlocker
}

// AddBlocker adds a reason why the VM stays, unless its text is empty.
func (vm *VM) AddBlocker(b blocker.Blocker) { vm.SetBlockers(vm.ListBlockers().Add(b)) }

// FindBlockers returns the blockers that keep the VM from leaving for a cause. If there are none, it may.
func (vm *VM) FindBlockers(cause blocker.Cause) blocker.List {
	return vm.ListBlockers().Filter(blocker.Request{Cause: cause, WithDisks: vm.MovesDisks})
}

// AllowReturn removes the hold for Terraform if the VM is to go nowhere but to the host that it has left in a drain.
func (vm *VM) AllowReturn(to []HostID) {
	if len(to) == 1 && to[0] == vm.Home.Host {
		vm.SetBlockers(vm.ListBlockers().Without(blocker.Terraform))
	}
}

// MigrationRefusals lists the reasons why the planner cannot migrate a VM at all now.
func (vm *VM) MigrationRefusals() []Refusal { return RefuseBlockers(vm.FindBlockers(blocker.Follow)) }

// isImmobile reports whether the planner cannot migrate the VM until somebody changes it.
func (vm *VM) isImmobile() bool { return len(vm.FindBlockers(blocker.Optional).KeepLasting()) > 0 }

// ForBlockers returns the cause with which to ask VM.FindBlockers.
func (c Cause) ForBlockers() blocker.Cause {
	switch c {
	case CauseManual:
		return blocker.Manual
	case CauseDrain:
		return blocker.Drain
	case CauseReturn:
		return blocker.Return
	case CauseFollow:
		return blocker.Follow
	}
	return blocker.Optional
}

// RefuseBlockers returns one refusal for each blocker of list.Condense().
func RefuseBlockers(list blocker.List) (refusals []Refusal) {
	for _, b := range list.Condense() {
		kind := RefuseUnmovable
		if b.IsPassing() {
			kind = RefuseBusy
		} else if b.Code == blocker.NoGuard {
			kind = RefuseNoGuard
		}
		refusals = append(refusals, Refusal{Kind: kind, Text: b.Describe()})
	}
	return refusals
}

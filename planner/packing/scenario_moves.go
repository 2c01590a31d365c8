package packing

import (
	"slices"

	"headroom/planner"
)

// A what-if moves VMs before it checks anything. This file keeps that out of its verdict, and tells the operator of it.

// indexHomes returns the host of each VM.
func (c *Cluster) indexHomes() map[planner.VMID]*HostReport {
	homes := map[planner.VMID]*HostReport{}

	for _, h := range c.hosts {
		for i := range h.VMs {
			homes[h.VMs[i].Need.VM] = h.HostReport
		}
	}

	return homes
}

// Settle returns the result of a scenario with N+1, if that only takes other places for the VMs which it has added,
// or whose hosts it has removed. before is the cluster without the scenario.
func (c Changed) Settle(before *Cluster, isLate func() bool) Changed {
	isNewcomer := c.findNewcomers(before)
	if !c.hasVM(isNewcomer) || c.ToleratesEachFailure() {
		return c
	}

	settled, _ := c.moveNewcomers(isNewcomer, isLate)

	return settled
}

// ToleratesOnceSettled is ToleratesEachFailure for the result of Settle.
func (c Changed) ToleratesOnceSettled(before *Cluster, isLate func() bool) bool {
	if c.ToleratesEachFailure() {
		return true
	}

	isNewcomer := c.findNewcomers(before)
	if !c.hasVM(isNewcomer) {
		return false
	}

	_, hasFailover := c.moveNewcomers(isNewcomer, isLate)

	return hasFailover
}

// findNewcomers returns a test for the VMs that a scenario has added, or whose hosts it has removed.
func (c Changed) findNewcomers(before *Cluster) func(planner.VMID) bool {
	homes := before.indexHomes()

	return func(vm planner.VMID) bool { return homes[vm] == nil || c.findHost(homes[vm].ID) == nil }
}

func (c Changed) hasVM(isChosen func(planner.VMID) bool) bool {
	return slices.ContainsFunc(c.hosts, func(h *host) bool { return h.hasVM(isChosen) })
}

// moveNewcomers returns the cluster unchanged if it finds no places that give it N+1.
func (c Changed) moveNewcomers(isNewcomer func(planner.VMID) bool, isLate func() bool) (_ Changed, hasFailover bool) {
	_, relocations := c.RepairFailover(RepairLimits{
		MayMove:  func(vm planner.VMID, _, _ planner.HostID) bool { return isNewcomer(vm) },
		Attempts: QuickRepairAttempts,
		IsLate:   isLate,
	})

	settled := c
	for _, r := range relocations {
		settled.Cluster = settled.withVMsMoved(r.ListIDs(), settled.findHost(r.From.ID), settled.findHost(r.To.ID))
	}

	if len(relocations) == 0 || !settled.ToleratesEachFailure() {
		return c, false
	}

	return settled, true
}

func (h *host) hasVM(isChosen func(planner.VMID) bool) bool {
	return slices.ContainsFunc(h.VMs, func(vm VM) bool { return isChosen(vm.Need.VM) })
}

// ListMigrationsSince returns those that a scenario has made to relieve the hosts that it keeps.
func (c Changed) ListMigrationsSince(before *Cluster) (migrations []Relocation) {
	homes := before.withArrivalsComplete().indexHomes()

	for _, h := range c.hosts {
		for i := range h.VMs {
			home := homes[h.VMs[i].Need.VM]
			if home != nil && home.ID != h.ID && c.findHost(home.ID) != nil {
				migrations = append(migrations, Relocation{VMs: []*VM{&h.VMs[i]}, From: home, To: h.HostReport})
			}
		}
	}

	return migrations
}

// TraceRelocations takes those that were found after a scenario, and returns them from the hosts on which their VMs
// really run. It leaves out the VMs that the scenario has made up, and those that would stay where they are.
func (c *Cluster) TraceRelocations(relocations []Relocation) (traced []Relocation) {
	homes := c.withArrivalsComplete().indexHomes()

	for _, r := range relocations {
		for _, vm := range r.VMs {
			if home := homes[vm.Need.VM]; home != nil && home.ID != r.To.ID {
				traced = append(traced, Relocation{VMs: []*VM{vm}, From: home, To: r.To})
			}
		}
	}

	return traced
}

// WithHostsOpen returns the cluster in which some hosts take VMs again.
func (c *Cluster) WithHostsOpen(ids []planner.HostID) *Cluster {
	return c.withoutDrainOf(func(h *host) bool { return slices.Contains(ids, h.ID) })
}

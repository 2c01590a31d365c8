package packing

import (
	"slices"

	"headroom/planner"
)

// A what-if moves VMs before it checks anything. This file keeps that out of its verdict, and tells the operator of it.

// settleAttempts limits the search for better places of the VMs that a scenario has to place anyway.
const settleAttempts = 60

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
func (c Changed) Settle(before *Cluster, isLate func() bool) (_ Changed, hasFailover bool) {
	if c.ToleratesEachFailure() {
		return c, true
	}

	homes, attempts := before.indexHomes(), 0

	hasNoHome := func(vm planner.VMID) bool { return homes[vm] == nil || c.findHost(homes[vm].ID) == nil }
	if !slices.ContainsFunc(c.hosts, func(h *host) bool { return h.hasVM(hasNoHome) }) {
		return c, false
	}

	_, relocations := c.RepairFailover(RepairLimits{
		MayMove: func(vm planner.VMID, _, _ planner.HostID) bool { return hasNoHome(vm) },
		IsLate: func() bool {
			attempts++
			return attempts > settleAttempts || isLate()
		},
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

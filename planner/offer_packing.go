package planner

import (
	"slices"
	"time"

	"headroom/internal/rulekind"
	"headroom/planner/risk"
)

// This file lets the packing of package packing answer with the planner's own scenarios and rules.

// NewProfile returns the profile of a demand in the scenarios that hold at a time.
func NewProfile(at time.Time, d risk.Demand) *Profile { return &Profile{at: at, demand: d} }

// Scenarios returns the host's limits and payback period with the demand of its leases, incoming VMs and held room,
// and the demand of each of its VMs. That of a VM which still arrives is nil. Call it on the
// result of WithAssumedDemand.
func (h *Host) Scenarios(now time.Time) (pending risk.Host, vms []*risk.Demand) {
	vms = make([]*risk.Demand, len(h.VMs))
	for i := range h.VMs {
		vm := &h.VMs[i]
		if h.IsArriving(vm.ID) {
			continue
		}
		vms[i] = new(vm.scenarios(now, 0))
		if vm.Routes.Disk == nil && vm.Routes.Network == nil {
			*vms[i] = vm.localScenarios(*vms[i])
		}
	}
	pending = h.riskHost(now, func(int) *risk.Demand { return nil })
	if h.hasSlowCopies() {
		pending.Payback = h.findPayback(new(h.sumVMs(func(i int) *risk.Demand { return vms[i] }).Demand))
	}
	return pending, vms
}

// FreeMemory returns the memory in pages of that size which may still be allocated; 0 stands for
// ordinary pages.
func (h *Host) FreeMemory(hugePageKiB int, _ Policy) MiB {
	return h.sumMemory(hugePageKiB).FindFree()
}

// SumMemory returns the ledger of the ordinary memory.
func (h *Host) SumMemory() MemoryLedger { return h.sumMemory(0) }

// HasOrGets says whether a VM is on the host, or has a lease there.
func (h *Host) HasOrGets(vm VMID) bool {
	return h.indexOfVM(vm) >= 0 || h.IsArriving(vm) || slices.ContainsFunc(h.Leases, func(l Lease) bool { return l.Need.VM == vm })
}

// CrowdingPrice is what speaks against a host of which a share is in use. No scenario has a surge that never
// happened, so of two safe hosts the emptier one is better.
func (p *Policy) CrowdingPrice(share float64) CoreSeconds {
	return p.Price() * CoreSeconds(share*share)
}

// Excludes says whether two VMs must not share a host.
func (n *Need) Excludes(o *Need) bool {
	return n.IsBoundTo(o, rulekind.Forbid)
}

// StaysWith says whether one of two VMs must stay with the other.
func (n *Need) StaysWith(o *Need) bool { return n.IsBoundTo(o, rulekind.Require) }

// IsBoundTo says whether one of two VMs has a rule with an effect about the other.
func (n *Need) IsBoundTo(o *Need, e rulekind.Effect) bool {
	return n.asRuled().isBoundTo(o.asRuled(), e)
}

// PreferenceFor is 1 if two VMs should share a host, -1 if they should not, else 0.
func (n *Need) PreferenceFor(o *Need) int { return n.asRuled().scorePreference(o.asRuled()) }

// PreferenceForHost is 1 for a host on which the VM should run, -1 where it should not, else 0.
func (n *Need) PreferenceForHost(h *Host) int { return hostPreference(n.Hosts, h.location()) }

// CoresPerCore returns how many cores of a speed do the work of one core of the host.
func (h *Host) CoresPerCore(speed float64) float64 { return coreRatio(h.CoreSpeed, speed) }

// Demand returns the scenarios as they were when the profile was made. They must not be changed.
func (p *Profile) Demand() *risk.Demand { return &p.demand }

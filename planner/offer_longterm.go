package planner

import (
	"fmt"
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/predict/longterm"
)

// An optional migration must also be harmless at the peaks of earlier months, and cause no excess once the guests that
// are off are back. The destination works out both, and the source decides.

// olderPeakLimit is the share of a host's cores that the mean of an hour may reach. The minutes of that hour were higher.
const olderPeakLimit = 0.85

// Foretold is what a host's long-term history has against a guest.
type Foretold struct {
	KeptPlaces
	// Overload is what the guest would have added to the host's demand beyond olderPeakLimit.
	Overload longterm.Overload `json:"overload,omitzero"`
}

// addOffGuests makes a host as full for load balancing as it is when its guests are back. It adds no allocation, so it
// causes no excess.
func (h *Host) addOffGuests(use *HostUse, now time.Time) {
	use.Needed += MiB(findKept(h.sumGrowth(), now).MemoryMiB)
	for _, g := range h.OffGuests {
		if g.Load != nil {
			use.CPUShare += shareOf(Cores(g.Load.Usual), h.usableCapacity().CPU+h.YieldingCores)
		}
	}
}

// findFreedMemory returns by how much a candidate lowers HostUse.Needed. A guest of the night frees nothing of the day's peak.
func (s *source) findFreedMemory(c *candidate) MiB {
	hasBreaks := slices.ContainsFunc(c.vms, func(vm *VM) bool { return vm.UsualHours != nil })
	if s.growth == nil || !hasBreaks {
		return c.needed
	}

	without := *s.growth
	for _, vm := range c.vms {
		without.AddRunning(vm.UsualHours, -float64(ordinaryMemory(vm.Memory, vm.HugePageKiB)))
	}
	return max(0, c.needed+s.kept-MiB(findKept(&without, s.now).MemoryMiB))
}

// findOlderLoad returns the load as it counts for an optional migration of some priority. The peaks of VMs with low
// priority hold back only each other: such a VM would have to leave again for idle cores.
func (vm *VM) findOlderLoad(migrating Priority) *longterm.Load {
	if vm.OlderLoad != nil && (!vm.hasLowPriority() || migrating == PriorityLow) {
		return vm.OlderLoad
	}
	return longterm.NewSteadyLoad(finiteOrZero(float64(vm.usualUse().CPU)))
}

// listOlderLoads returns those of all guests that stay or come, but for some VMs.
func (h *Host) listOlderLoads(migrating Priority, without []*VM) (loads []*longterm.Load) {
	for i := range h.VMs {
		if vm := &h.VMs[i]; !h.IsArriving(vm.ID) && !slices.Contains(h.Outgoing, vm.ID) && !slices.Contains(without, vm) {
			loads = append(loads, vm.findOlderLoad(migrating))
		}
	}
	for _, n := range h.pendingNeeds() {
		if n.OlderLoad != nil {
			loads = append(loads, n.OlderLoad)
		}
	}
	for _, g := range h.OffGuests {
		if g.Load != nil {
			loads = append(loads, g.Load)
		}
	}
	return loads
}

// sumOlderLoads returns that of a candidate's VMs together.
func (s *source) sumOlderLoads(c *candidate) *longterm.Load {
	var loads []*longterm.Load
	for _, vm := range c.vms {
		loads = append(loads, vm.findOlderLoad(c.vms[0].Policy.Priority))
	}
	return longterm.SumLoads(loads, s.now)
}

// findOlderOverload compares a load with the host's guests, without some VMs. The result's share is of all cores.
func (h *Host) findOlderOverload(load *longterm.Load, of Priority, without []*VM, now time.Time) longterm.Overload {
	cores := float64(h.usableCapacity().CPU + h.YieldingCores)
	found := longterm.FindOverload(load, h.listOlderLoads(of, without), olderPeakLimit*cores, now)
	found.Share *= olderPeakLimit
	return found
}

// foretellArrival answers a probe. Only a migration that may be optional has an older load.
func (h *Host) foretellArrival(need *Need, now time.Time) Foretold {
	f := Foretold{KeptPlaces: h.findKeptPlaces(need, now)}
	if need.OlderLoad != nil {
		f.Overload = h.findOlderOverload(need.OlderLoad, need.Priority, nil, now)
	}
	return f
}

// whyForetold says which shortage an optional migration would cause, by the destination's history; empty: none.
func (s *source) whyForetold(c *candidate, dst *destination) string {
	f := &dst.Foretold
	if f.KeptMemory > 0 && c.use.Memory > 0 && s.takesKeptMemory(c, dst) {
		return fmt.Sprintf("%.300s", f.KeptFor)
	}
	if !(f.Overload.CoreSeconds > 0) {
		return ""
	}

	// An event that overloaded all hosts must not end load balancing for months.
	here := s.h.findOlderOverload(s.sumOlderLoads(c), c.vms[0].Policy.Priority, c.vms, s.now)
	if f.Overload.CoreSeconds <= here.CoreSeconds {
		return ""
	}
	return fmt.Sprintf("with this VM, it would have needed %s of its cores at the peak of %s",
		units.FormatPercent(finiteOrZero(f.Overload.Share)), f.Overload.At.UTC().Format("2006-01-02 15:04 MST"))
}

// takesKeptMemory reports whether a candidate would not fit a destination whose guests are back.
func (s *source) takesKeptMemory(c *candidate, dst *destination) bool {
	kept := dst.Foretold.KeptMemory
	if c.use.Memory+kept > dst.MemoryFree || !dst.Use.isValid() {
		return true
	}

	later := *dst.Use
	later.Allocated += kept
	return s.raisesExcess(c, &later)
}

package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"headroom/internal/units"
)

// This file decides whether a guest fits into a host's memory. Its full size must fit twice: below the ceiling of the
// allocations, and beside the needs of the other guests. No need exceeds its guest's size, so whatever fits without
// overcommit fits by need too.

// OvercommitScope says where a guest may be admitted beyond the memory of a host that has no ceiling.
type OvercommitScope string

// The scopes. An unknown one counts as OvercommitNowhere.
const (
	OvercommitNowhere OvercommitScope = ""
	// OvercommitToCeiling is for an automatic migration: see offer_ceiling.go.
	OvercommitToCeiling OvercommitScope = "ceiling"
	// OvercommitAnywhere needs an operator's consent, a failover, or a source that runs out of memory.
	OvercommitAnywhere OvercommitScope = "anywhere"
)

// NeededMemory returns MemoryNeed, or the full size if no lower figure is proven.
func (vm *VM) NeededMemory() MiB {
	if vm.MemoryNeed > 0 && !vm.GrowsWhenCopied {
		return min(vm.MemoryNeed, vm.Memory)
	}
	return vm.Memory
}

func (vm *VM) hasProvenUse() bool { return vm.MemoryNeed > 0 && vm.FullSizeCause == "" }

// UsedMemory returns the resident memory, or the full size if that is not measured.
func (vm *VM) UsedMemory() MiB { return cmp.Or(vm.Resident, vm.Memory) }

// OccupiedMemory returns VM.NeededMemory of its VM.
func (n *Need) OccupiedMemory() MiB {
	if n.Occupied > 0 {
		return min(n.Occupied, n.Memory)
	}
	return n.Memory
}

// limitOfMemory is how much memory the VMs of a host may occupy together, if each counts the pages that KSM has merged.
func limitOfMemory(usable, merged MiB) MiB {
	return usable + MiB(max(0, finiteOrZero(float64(merged))))
}

// sumMemory counts VMs, leases, incoming VMs and holds. A pageKiB of 0 stands for ordinary pages.
func (h *Host) sumMemory(pageKiB int) (left MemoryLedger) {
	usable := h.usableCapacity().Memory
	left.Unallocated = usable * MiB(max(1, h.MemoryOvercommit))
	left.Unneeded = limitOfMemory(usable, h.MergedMemory)

	if pageKiB != 0 {
		i := slices.IndexFunc(h.HugePages, func(x HugePages) bool { return x.SizeKiB == pageKiB })
		if i < 0 {
			return MemoryLedger{}
		}
		left.Unallocated, left.Unneeded = h.HugePages[i].Memory, h.HugePages[i].Memory
	}

	addGuest := func(size, need MiB, isArriving bool) {
		if isArriving {
			left.AddArrival(size, need)
		} else {
			left.AddGuest(size, need)
		}
	}
	for i := range h.VMs {
		vm := &h.VMs[i]
		if vm.HugePageKiB == pageKiB && !h.IsArriving(vm.ID) {
			addGuest(vm.Memory, h.findMemoryNeed(vm), vm.HasJustArrived)
		}
	}
	pending := h.pendingNeeds()
	for i, n := range pending {
		if n.HugePageKiB == pageKiB {
			addGuest(n.Memory, n.OccupiedMemory(), i < len(pending)-len(h.Held))
		}
	}
	return left
}

// findMemoryNeed is VM.NeededMemory. If a caller sets a ratio and no MemoryNeed, the forecast stands for it.
func (h *Host) findMemoryNeed(vm *VM) MiB {
	hasForecast := vm.Mem.Peak.Known() && vm.Mem.Peak.Mean() > 0
	if vm.MemoryNeed == 0 && h.MemoryOvercommit > 1 && hasForecast && !vm.IsContainer() {
		return min(vm.Memory, MiB(vm.Mem.Peak[len(vm.Mem.Peak)-1]))
	}
	return vm.NeededMemory()
}

// sumMemoryFor is sumMemory as a guest finds it.
func (h *Host) sumMemoryFor(need *Need) MemoryLedger {
	left := h.sumMemory(need.HugePageKiB)
	if need.HugePageKiB != 0 {
		return left
	}

	if h.HasNoCeiling {
		left.Unallocated += h.findAutomaticCeiling(need) - h.usableCapacity().Memory
	}
	if need.RelievesMemory && !need.Drain {
		left.Unneeded += h.sumIdleNeeds()
	}
	return left
}

// freeMemoryFor returns the largest size that the guest of a need may have.
func (h *Host) freeMemoryFor(need *Need) MiB { return h.sumMemoryFor(need).FindFree() }

// sumIdleNeeds returns by how much the guests' needs exceed their near forecasts. A guest may take that memory only if
// its own host runs out. The risk of both hosts over the week then decides, because peaks need not coincide.
func (h *Host) sumIdleNeeds() (sum MiB) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		if vm.hasProvenUse() && vm.Mem.Ready && !vm.HasJustArrived && !h.IsArriving(vm.ID) {
			soon := max(vm.UsedMemory(), MiB(finiteOrZero(p90(vm.Mem.Peak))))
			sum += max(0, vm.NeededMemory()-soon)
		}
	}
	return sum
}

// competesForMemory reports whether memory is a resource whose shortage has a risk.
func (h *Host) competesForMemory() bool {
	if h.MemoryOvercommit > 1 || h.MemoryPressure {
		return true
	}

	var allocated MiB
	isMeasured := false
	for i := 0; h.HasNoCeiling && i < len(h.VMs); i++ {
		allocated += ordinaryMemory(h.VMs[i].Memory, h.VMs[i].HugePageKiB)
		isMeasured = isMeasured || h.VMs[i].Resident > 0 && !h.VMs[i].IsContainer()
	}
	return isMeasured && allocated > h.Capacity.Memory
}

// memoryRefusals says why a guest does not fit into the host's memory, and what would help.
func (h *Host) memoryRefusals(need *Need, now time.Time) []Refusal {
	left := h.sumMemoryFor(need)
	if need.Memory <= left.FindFree() {
		places := h.findKeptPlaces(need, now)
		return places.refuseGuest(need.Memory, left.FindFree())
	}
	if need.Memory <= min(left.Unallocated, left.Unneeded) {
		return []Refusal{refuse(RefuseConcurrency, "has to measure the memory of the arriving VMs first")}
	}

	refusal := refuseMemory(need, left.FindFree())
	switch {
	case need.HugePageKiB > 0:
	case need.Memory <= h.findFreeAboveCeiling(need):
		refusal.Text += "; it fits at measured use, but more overcommit than the operator has made needs planner.memory_overcommit"
	case h.HasNoCeiling && need.Memory <= left.Unneeded:
		refusal.Text += fmt.Sprintf("; it fits at measured use, which needs --overcommit: the host would lack %s if all its guests used their full size",
			units.FormatSize(need.Memory-left.Unallocated))
	case !h.HasNoCeiling && left.Unallocated < 0:
		refusal.Text += fmt.Sprintf("; its VMs already exceed the limit by %s, and a higher planner.memory_overcommit there would let it take VMs",
			units.FormatSize(-left.Unallocated))
	}
	return []Refusal{refusal}
}

func refuseMemory(need *Need, free MiB) Refusal {
	kind := "memory"
	if need.HugePageKiB > 0 {
		kind = fmt.Sprintf("memory in pages of %d KiB", need.HugePageKiB)
	}
	needed, left := units.FormatSizes(need.Memory, max(0, free))
	return refuse(RefuseMemory, "needs %s of %s, %s are free", needed, kind, left)
}

package packing

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"headroom/internal/units"
	"headroom/planner"
)

// Overcommit is the free ordinary memory of a host that overcommits it. A VM that arrives must fit into both
// amounts with its whole size. It then takes its size from Unallocated, but only its need from Unoccupied.
type Overcommit struct {
	Unallocated planner.MiB `json:"unallocated_mib"`
	Unoccupied  planner.MiB `json:"unoccupied_mib"`
}

// addMemory describes the ordinary memory of a host.
func (s *HostReport) addMemory(h *planner.Host) {
	left := h.SumMemory()
	unallocated, unneeded := left.Unallocated, left.Unneeded
	s.Usable = max(0, h.Capacity.Memory-h.Reserve.Memory)
	s.FreeMemory = map[int]planner.MiB{0: min(unallocated, unneeded)}
	s.BalloonTarget = h.BalloonTarget

	if h.HasNoCeiling {
		s.Unneeded = &unneeded
	} else if h.MemoryOvercommit > 1 {
		s.Overcommit = &Overcommit{Unallocated: unallocated, Unoccupied: unneeded}
	}
}

// clearMemory makes all ordinary memory free.
func (s *HostReport) clearMemory(hasCeiling bool) {
	s.FreeMemory[0], s.Overcommit, s.Unneeded = s.Memory, nil, nil

	if !hasCeiling {
		s.Unneeded = new(s.Memory)
	} else if s.Usable > 0 && s.Usable < s.Memory {
		s.Overcommit = &Overcommit{Unallocated: s.Memory, Unoccupied: s.Usable}
	}
}

// MemorySums is the ordinary memory of a host, that of its guests, and that of its reservations.
type MemorySums struct{ Usable, Allocated, Needed, Used, Reserved planner.MiB }

// SumMemory counts a guest that is not measured with its full size.
func (s *HostReport) SumMemory() MemorySums {
	sums := MemorySums{Usable: cmp.Or(s.Usable, s.Memory), Reserved: s.sumReserved()}
	for i := range s.VMs {
		sums.addVM(&s.VMs[i])
	}
	return sums
}

func (m *MemorySums) addVM(vm *VM) {
	if vm.Need.HugePageKiB == 0 {
		m.Allocated += vm.Need.Memory
		m.Needed += vm.Need.OccupiedMemory()
		m.Used += cmp.Or(vm.Resident, vm.Need.Memory)
	}
}

func cloneFreeMemory(free map[int]planner.MiB) map[int]planner.MiB {
	out := make(map[int]planner.MiB, len(free))
	maps.Copy(out, free)
	return out
}

// allocateMemory takes the memory of a VM from what is free, and releaseMemory gives it back. Neither changes a
// sheet of which this one is a copy.
func (s *HostReport) allocateMemory(n *planner.Need) { s.addFreeMemory(n, -1) }
func (s *HostReport) releaseMemory(n *planner.Need)  { s.addFreeMemory(n, 1) }

func (s *HostReport) addFreeMemory(n *planner.Need, sign planner.MiB) {
	s.FreeMemory = cloneFreeMemory(s.FreeMemory)
	if n.HugePageKiB > 0 {
		s.FreeMemory[n.HugePageKiB] += sign * n.Memory
		return
	}

	left := s.readLedger()
	left.AddGuest(-sign*n.Memory, -sign*n.OccupiedMemory())

	s.FreeMemory[0] = left.Unallocated
	if s.Unneeded != nil {
		s.Unneeded = &left.Unneeded
	} else if s.Overcommit != nil {
		s.Overcommit = &Overcommit{Unallocated: left.Unallocated, Unoccupied: left.Unneeded}
		s.FreeMemory[0] = left.FindFree()
	}
}

// unlimited stands for the side of a ledger that does not count.
var unlimited = planner.MiB(math.Inf(1))

// readLedger returns the ordinary memory that is left.
func (s *HostReport) readLedger() planner.MemoryLedger {
	if s.Overcommit != nil {
		return planner.MemoryLedger{Unallocated: s.Overcommit.Unallocated, Unneeded: s.Overcommit.Unoccupied}
	}
	return planner.MemoryLedger{Unallocated: s.FreeMemory[0], Unneeded: *cmp.Or(s.Unneeded, &unlimited)}
}

// addGuests takes the memory of more VMs. It changes no host of which this one is a copy.
func (h *host) addGuests(needs []*planner.Need) {
	for _, n := range needs {
		if n.HugePageKiB == 0 {
			h.memory.AddLaterArrival(n.Memory, n.OccupiedMemory())
		} else {
			h.hugePages = cloneFreeMemory(h.hugePages)
			h.hugePages[n.HugePageKiB] -= n.Memory
		}
	}
}

// memoryLeft returns the memory in pages of a size that is left with more VMs, in whichever order they arrive.
func (h *host) memoryLeft(pageKiB int, needs ...*planner.Need) planner.MiB {
	left := h.memory
	if pageKiB > 0 {
		left = planner.MemoryLedger{Unallocated: h.hugePages[pageKiB], Unneeded: unlimited}
	}

	for _, n := range needs {
		if n.HugePageKiB == pageKiB {
			left.AddLaterArrival(n.Memory, n.OccupiedMemory())
		}
	}

	switch {
	case pageKiB > 0 || h.Unneeded == nil:
	case slices.ContainsFunc(needs, mayOvercommit):
		left.Unallocated = unlimited
	default:
		left.Unneeded = unlimited
	}
	return left.FindFree()
}

func mayOvercommit(n *planner.Need) bool { return n.Overcommit == planner.OvercommitAnywhere }

// findMostFree returns the ordinary memory that is left for VMs which may overcommit the host.
func (h *host) findMostFree() planner.MiB {
	if h.Unneeded == nil {
		return h.memory.Unallocated
	}
	return h.memory.Unneeded
}

// findFreeFor returns an upper bound of the ordinary memory that a unit finds.
func (h *host) findFreeFor(u *unit) planner.MiB {
	if mayOvercommit(u.needs[0]) {
		return h.findMostFree()
	}
	return h.memory.Unallocated
}

// findLeastTaken returns a lower bound of what a VM takes from findFreeFor.
func findLeastTaken(n *planner.Need) planner.MiB {
	if mayOvercommit(n) {
		return n.OccupiedMemory()
	}
	return n.Memory
}

func (h *host) hasMemoryFor(needs ...*planner.Need) bool {
	for _, n := range needs {
		if n.Memory > 0 && h.memoryLeft(n.HugePageKiB, needs...) < 0 {
			return false
		}
	}
	return true
}

func (h *host) describeMemory(n *planner.Need) string {
	kind := "memory"
	if n.HugePageKiB > 0 {
		kind = fmt.Sprintf("memory in pages of %d KiB", n.HugePageKiB)
	}
	needed, free := units.FormatSizes(n.Memory, max(0, h.memoryLeft(n.HugePageKiB, n)+n.Memory))
	text := fmt.Sprintf("needs %s of %s, %s are free", needed, kind, free)
	if n.HugePageKiB == 0 && h.memory.Unallocated < 0 && h.Unneeded == nil {
		text += ": its VMs have more than planner.memory_overcommit allows"
	}
	return text
}

// findUnclearMemory returns the part of the host's own use that one of its VMs causes.
func (s *HostReport) findUnclearMemory(vm *VM) *planner.Need {
	if !s.HasUnclearMemory || vm.Need.HugePageKiB > 0 {
		return &planner.Need{}
	}

	return &planner.Need{Memory: max(0, vm.Need.Memory-cmp.Or(vm.Resident, vm.Need.Memory))}
}

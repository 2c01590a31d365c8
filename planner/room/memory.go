package room

import (
	"fmt"
	"maps"

	"headroom/planner"
)

// Overcommit is the free ordinary memory of a host that overcommits it. A VM that arrives must fit into both
// amounts with its whole size. It then takes its size from Unallocated, but only what it occupies from Unoccupied.
type Overcommit struct {
	Unallocated planner.MiB `json:"unallocated_mib"`
	Unoccupied  planner.MiB `json:"unoccupied_mib"`
}

func cloneFreeMemory(free map[int]planner.MiB) map[int]planner.MiB {
	out := make(map[int]planner.MiB, len(free))
	maps.Copy(out, free)
	return out
}

// allocateMemory takes the memory of a VM from what is free, and releaseMemory gives it back. Neither changes a
// sheet of which this one is a copy.
func (s *Sheet) allocateMemory(n *planner.Need) { s.addFreeMemory(n, -1) }
func (s *Sheet) releaseMemory(n *planner.Need)  { s.addFreeMemory(n, 1) }

func (s *Sheet) addFreeMemory(n *planner.Need, sign planner.MiB) {
	s.FreeMemory = cloneFreeMemory(s.FreeMemory)
	if s.Overcommit == nil || n.HugePageKiB > 0 {
		s.FreeMemory[n.HugePageKiB] += sign * n.Memory
		return
	}
	s.Overcommit = &Overcommit{
		Unallocated: s.Overcommit.Unallocated + sign*n.Memory,
		Unoccupied:  s.Overcommit.Unoccupied + sign*n.OccupiedMemory(),
	}
	s.FreeMemory[0] = min(s.Overcommit.Unallocated, s.Overcommit.Unoccupied)
}

// listUnallocated returns the memory that may still be allocated, by the size of its pages.
func (s *Sheet) listUnallocated() map[int]planner.MiB {
	if s.Overcommit == nil {
		return s.FreeMemory
	}
	free := cloneFreeMemory(s.FreeMemory)
	free[0] = s.Overcommit.Unallocated
	return free
}

// memoryLeft returns the memory in pages of a size that is left with more VMs, in whichever order they arrive.
func (h *host) memoryLeft(pageKiB int, needs ...*planner.Need) planner.MiB {
	left := h.free[pageKiB]
	for _, n := range needs {
		if n.HugePageKiB == pageKiB {
			left -= n.Memory
		}
	}
	if h.Overcommit == nil || pageKiB > 0 {
		return left
	}
	var occupied, mostUnused planner.MiB
	for _, list := range [][]*planner.Need{h.added, needs} {
		for _, n := range list {
			if n.HugePageKiB == 0 {
				occupied += n.OccupiedMemory()
				mostUnused = max(mostUnused, n.Memory-n.OccupiedMemory())
			}
		}
	}
	return min(left, h.Overcommit.Unoccupied-occupied-mostUnused)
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
	text := fmt.Sprintf("needs %.0f MiB of %s, %.0f MiB are free", n.Memory, kind, max(0, h.memoryLeft(n.HugePageKiB)))
	if n.HugePageKiB == 0 && h.free[0] < 0 {
		text += ": its VMs have more than planner.memory_overcommit allows"
	}
	return text
}

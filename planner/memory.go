package planner

import (
	"cmp"
	"slices"
)

// HugePages are pages of one size that a host has set aside. A VM that consists of them
// takes nothing from the host's other memory, and no other VM can use them.
type HugePages struct {
	SizeKiB int `json:"size_kib"`
	Memory  MiB `json:"memory_mib"` // that VMs can use
}

// memoryFree is the memory in pages of a size that may still be allocated; 0 stands for ordinary
// pages. VMs, leases and incoming VMs count. Where ordinary memory is overcommitted, their demand
// must fit with probability p, too.
func (h *Host) memoryFree(pageKiB int, p float64) MiB {
	unallocated, unoccupied := h.splitMemoryFree(pageKiB, p)
	return min(unallocated, unoccupied)
}

// splitMemoryFree returns the two limits of memoryFree. They differ only for memory that is overcommitted.
func (h *Host) splitMemoryFree(pageKiB int, p float64) (unallocated, unoccupied MiB) {
	allocated, demand := MiB(0), newLoad(timeGrid{})
	for i := range h.VMs {
		if vm := &h.VMs[i]; vm.HugePageKiB == pageKiB && !h.isArriving(vm.ID) {
			if allocated += vm.Memory; h.overcommits() && vm.Mem.Peak.Known() {
				demand.add(&Demand{Peak: vm.Mem.Peak})
			}
		}
	}
	for _, n := range h.pendingNeeds() {
		if n.HugePageKiB == pageKiB {
			allocated += n.Memory
			demand.add(&Demand{Peak: cmp.Or(n.Mem, new(ConstantDemand(float64(n.OccupiedMemory())))).Peak})
		}
	}
	usable := h.usableCapacity().Memory
	switch i := slices.IndexFunc(h.HugePages, func(x HugePages) bool { return x.SizeKiB == pageKiB }); {
	case pageKiB != 0 && i < 0:
		return 0, 0
	case pageKiB != 0:
		usable = h.HugePages[i].Memory
	case h.overcommits():
		return usable*MiB(h.MemoryOvercommit) - allocated, limitOfMemory(usable, h.MergedMemory) - MiB(demand.Peak().At(p))
	}
	return usable - allocated, usable - allocated
}

// OccupiedMemory returns how much of its memory the VM is expected to occupy, for a need without Mem.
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

package planner

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/units"
)

// HostUse says how full a host is once its migrations have ended. Digests and offers carry it.
// Memory in huge pages is not part of it.
type HostUse struct {
	// Usable is the memory that VMs may have, and Allocated what VMs and reservations have of it.
	Usable    MiB `json:"usable_mib"`
	Allocated MiB `json:"allocated_mib"`
	// Needed is the sum of their VM.NeededMemory. Digests and offers add what is kept for guests that are off.
	Needed MiB `json:"needed_mib,omitempty"`
	// LargestVM is the memory of its largest VM that can be migrated.
	LargestVM MiB `json:"largest_vm_mib"`
	// CPUShare is the mean demand of its VMs in the last week, as a share of its usable cores.
	CPUShare float64 `json:"cpu_share"`
	// Spreads says that it takes VMs for evenness: its strategy is StrategySpread, and it has no
	// quiet hour.
	Spreads bool `json:"spreads,omitempty"`
	// IsQuiet says that only quiet hours make Spreads false. The host still takes what an operator approves.
	IsQuiet bool `json:"quiet,omitempty"`
	// AwaitsDrain is Host.AwaitsDrain.
	AwaitsDrain bool `json:"awaits_drain,omitempty"`
}

// MemoryShare returns the share of the usable memory that is allocated. It may exceed 1.
func (u *HostUse) MemoryShare() float64 { return shareOf(u.Allocated, u.Usable) }

// findNeeded returns Needed, or else the allocation.
func (u *HostUse) findNeeded() MiB { return cmp.Or(u.Needed, u.Allocated) }

// NeededShare returns the share of the usable memory that the guests may need. Load balancing evens it out.
func (u *HostUse) NeededShare() float64 { return shareOf(u.findNeeded(), u.Usable) }

// isValid says whether the figures, which may come from another host, can be those of a host.
func (u *HostUse) isValid() bool {
	isAmount := func(v float64) bool { return v >= 0 && v <= maxScenario }
	return u != nil && u.Usable > 0 && isAmount(float64(u.Usable)) && isAmount(float64(u.Allocated)) &&
		isAmount(float64(u.Needed)) && isAmount(float64(u.LargestVM)) && isAmount(u.CPUShare)
}

// Use returns how full the host is, without HostUse.Spreads, IsQuiet and AwaitsDrain.
func (h *Host) Use() HostUse {
	usable, used := h.usableCapacity(), Capacity{}
	var needed MiB
	for i := range h.VMs {
		if vm := &h.VMs[i]; !h.IsArriving(vm.ID) && !slices.Contains(h.Outgoing, vm.ID) {
			used = used.plus(vm.usualUse())
			needed += ordinaryMemory(vm.NeededMemory(), vm.HugePageKiB)
		}
	}
	for _, n := range h.pendingNeeds() {
		used = used.plus(n.usualUse())
		needed += ordinaryMemory(n.OccupiedMemory(), n.HugePageKiB)
	}
	return HostUse{Usable: max(0, finiteCapacity(usable).Memory), Allocated: finiteCapacity(used).Memory,
		Needed: MiB(finiteOrZero(float64(needed))), LargestVM: h.largestVM(nil), CPUShare: shareOf(used.CPU, usable.CPU+h.YieldingCores)}
}

// useAtPeak returns Use while the host's own work takes most memory, and its guests that are off run. So neither a
// periodic job nor the night moves VMs each time.
func (h *Host) useAtPeak(now time.Time) HostUse {
	use := h.Use()
	h.addOffGuests(&use, now)
	use.Usable = max(0, use.Usable-h.RecurringMemory)
	return use
}

// largestVM returns the memory of the largest VM that can be migrated and that stays when some leave.
func (h *Host) largestVM(leaving []*VM) (most MiB) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		isBound := vm.isImmobile() || vm.Policy.Pin != ""
		if vm.Memory > most && vm.HugePageKiB == 0 && !isBound && !slices.Contains(leaving, vm) && !slices.Contains(h.Outgoing, vm.ID) {
			most = vm.Memory
		}
	}
	return MiB(finiteOrZero(float64(most)))
}

func (c Capacity) plus(o Capacity) Capacity {
	return Capacity{CPU: c.CPU + o.CPU, Memory: c.Memory + o.Memory}
}

// usualUse is what the VM adds to HostUse.
func (vm *VM) usualUse() Capacity {
	memory := ordinaryMemory(vm.Memory, vm.HugePageKiB)
	if vm.counted != nil {
		return Capacity{CPU: vm.counted.usual, Memory: memory}
	}
	return Capacity{CPU: Cores(vm.Observed.CPU.usualDemand()), Memory: memory}
}

func (n *Need) usualUse() Capacity {
	use := Capacity{Memory: ordinaryMemory(n.Memory, n.HugePageKiB)}
	if n.Profile != nil {
		use.CPU = Cores((&Observed{Past: n.Profile.demand[units.CPU].History}).usualDemand())
	}
	return use
}

func ordinaryMemory(memory MiB, hugePageKiB int) MiB {
	if hugePageKiB > 0 {
		return 0
	}
	return memory
}

// Strategy says which prices the objective has beside the risk of contention.
type Strategy string

// The strategies.
const (
	StrategyRelieve Strategy = "relieve" // none: VMs move against contention only
	StrategySpread  Strategy = "spread"  // a crowded host has a price, so hosts become even (default)
	StrategyPack    Strategy = "pack"    // an awake host has a price, so those that are not needed sleep: see package packing
)

// The price of a crowded host is crowdedGiB for each GiB that it has, times the square of the share
// in use, and crowdedCore for each core, times the cube of that share. As both grow with the host's
// size, the sum over all hosts is least where large and small ones are equally full. The cube lets
// memory decide while cores are mostly idle.
const (
	// crowdedGiB makes a gap of ten points worth the copy of an ordinary VM at 1 Gbit/s.
	crowdedGiB  CoreSeconds = 100
	crowdedCore CoreSeconds = 200
)

// PlacementPrice returns what speaks against a host for a VM that is placed anyway: the rise of
// HostPrice, scaled so that it is the price of a move on a full host. So it orders the hosts as
// HostPrice does, and never outweighs a risk that is worth a move. used is without the VM.
//
// StrategyPack has it too, although it moves no VM for evenness. The hosts that stay awake then
// keep memory and cores free together, and only such room takes the VMs of a lost host.
func (p *Policy) PlacementPrice(usable, used, vm Capacity) CoreSeconds {
	onFullHost := 2*crowdedGiB*CoreSeconds(vm.Memory/1024) + 3*crowdedCore*CoreSeconds(vm.CPU)
	if !(onFullHost > 0) || p.Strategy != StrategySpread && p.Strategy != StrategyPack {
		return 0
	}
	return p.Price() * (crowdedPrice(usable, used.plus(vm)) - crowdedPrice(usable, used)) / onFullHost
}

func crowdedPrice(usable, used Capacity) CoreSeconds {
	return memoryPrice(usable.Memory, used.Memory) + coresPrice(usable.CPU, used.CPU)
}

func memoryPrice(usable, used MiB) CoreSeconds {
	share := shareOf(used, usable)
	return crowdedGiB * CoreSeconds(finiteOrZero(float64(usable/1024)*share*share))
}

func coresPrice(usable, used Cores) CoreSeconds {
	share := shareOf(used, usable)
	return crowdedCore * CoreSeconds(finiteOrZero(float64(usable)*share*share*share))
}

// shareOf returns part/whole, and 0 where that is negative or no number.
func shareOf[T ~float64](part, whole T) float64 { return max(0, finiteOrZero(float64(part/whole))) }

package planner

// Strategy says which prices the objective has beside the risk of contention.
type Strategy string

// The strategies.
const (
	StrategyRelieve Strategy = "relieve" // none: VMs move against contention only
	StrategySpread  Strategy = "spread"  // a crowded host has a price, so hosts become even (default)
	StrategyPack    Strategy = "pack"    // an awake host has a price, so those that are not needed sleep: see package room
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

// HostPrice returns the price of a host that has some of its usable memory allocated to VMs, and
// some of its usable cores in use. It is 0 unless the strategy is StrategySpread.
func (p *Policy) HostPrice(usable, used Capacity) CoreSeconds {
	if p.Strategy != StrategySpread {
		return 0
	}
	return crowdedPrice(usable, used)
}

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

package simulate

import (
	"cmp"
	"math"
	"slices"
)

// bandRule is central and reactive. It follows the idea of VMware's DPM, not its code. It keeps one host more than
// the sums of memory and of the present demand fill.
type bandRule struct {
	*switches
	Sleep
}

const (
	// bandStay is how long a host stays awake after its boot, in s.
	bandStay = 3600
	// bandCandidates is how many of the emptiest hosts try to place their VMs.
	bandCandidates = 3
	// With a window of more than longWindow samples, a sleeper is looked for once in longWindowEvery samples.
	longWindow, longWindowEvery = 48, 6
	// A VM below the share leastToMove of a host is not moved, and one below leastToWake wakes no host.
	leastToMove, leastToWake = 0.01, 0.05
)

// bin is a host on paper. Its load is a share of its cores, and its memory is in MiB.
type bin struct {
	host         int
	vms          []int
	load, memory float64
}

// listBins returns the awake hosts as they are when all moves have ended. shares has the load of each VM.
func (b *bandRule) listBins(shares []float64) (bins []bin) {
	for _, i := range b.listHosts(awake) {
		h, x := &b.run.hosts[i], bin{host: i}
		for _, v := range h.vms {
			if !b.run.vms[v].moving || h.isReceiving(v) {
				x.vms, x.load = append(x.vms, v), x.load+shares[v]
			}
		}
		x.memory, bins = h.memory, append(bins, x)
	}
	return bins
}

func (b *bandRule) chooseWakes() []int {
	shares := make([]float64, len(b.run.vms))
	for v := range shares {
		shares[v] = b.run.vms[v].requested / b.run.hosts[0].capacity
	}
	bins := append(b.listBins(shares), make([]bin, len(b.listHosts(booting)))...)
	sleepingHosts := b.listHosts(asleep)
	return sleepingHosts[:min(len(sleepingHosts), max(b.countNeeded()-len(bins), b.countLacking(bins, shares)))]
}

// countLacking returns how many more hosts it takes to get all below High, as far as moves can.
func (b *bandRule) countLacking(bins []bin, shares []float64) int {
	all := slices.Clone(bins)
	for i := range bins {
		if all[i].load <= b.High {
			continue
		}
		left := slices.SortedStableFunc(slices.Values(bins[i].vms), func(v, w int) int { return cmp.Compare(shares[w], shares[v]) })
		for _, mayWake := range []bool{false, true} {
			left = slices.DeleteFunc(left, func(v int) bool {
				if all[i].load <= b.High || shares[v] < leastToMove || shares[v] > b.High {
					return false
				}
				to := b.findBin(all, v, shares[v], compareLoads)
				if to < 0 && mayWake && shares[v] >= leastToWake {
					to, all = len(all), append(all, bin{})
				}
				if to >= 0 {
					all[i].load -= shares[v]
					all[to].load, all[to].memory = all[to].load+shares[v], all[to].memory+b.run.vms[v].Memory
				}
				return to >= 0
			})
		}
	}
	return len(all) - len(bins)
}

func compareLoads(a, b *bin) int    { return cmp.Compare(a.load, b.load) }
func compareFullness(a, b *bin) int { return cmp.Compare(b.memory, a.memory) }

// findBin returns the first bin in some order that takes a VM and stays below High; -1: none does.
func (b *bandRule) findBin(bins []bin, v int, share float64, compare func(a, b *bin) int) int {
	best := -1
	for i := range bins {
		x := &bins[i]
		if x.load+share <= b.High && x.memory+b.run.vms[v].Memory <= b.run.hosts[0].Memory && (best < 0 || compare(x, &bins[best]) < 0) {
			best = i
		}
	}
	return best
}

func (b *bandRule) chooseSleepingHost() (int, []Move) {
	st := b.run.simulation
	if b.Low == 0 || b.Window > longWindow && st.tick%longWindowEvery != 0 || len(b.listHosts(awake)) <= b.countNeeded() {
		return -1, nil
	}
	shares := make([]float64, len(st.vms))
	for v := range shares {
		shares[v] = b.weighWindow(&st.vms[v]) / st.hosts[0].capacity
	}
	bins := b.listBins(shares)
	candidates := slices.DeleteFunc(slices.Clone(bins), func(x bin) bool {
		woken := b.hosts[x.host].wokenAt
		return x.load >= b.Low || len(woken) > 0 && st.now < woken[len(woken)-1]+bandStay ||
			slices.ContainsFunc(st.hosts[x.host].vms, func(v int) bool { return st.vms[v].moving })
	})
	memory := st.hosts[0].Memory
	slices.SortStableFunc(candidates, func(x, y bin) int { return cmp.Compare(x.load+x.memory/memory, y.load+y.memory/memory) })
	for _, source := range candidates[:min(len(candidates), bandCandidates)] {
		for _, isTight := range []bool{false, true} {
			others := slices.DeleteFunc(slices.Clone(bins), func(x bin) bool { return x.host == source.host })
			if migrations, ok := b.emptyBin(source, others, shares, isTight); ok && b.countLacking(others, shares) == 0 {
				return source.host, migrations
			}
		}
	}
	return -1, nil
}

// weighWindow returns the MIPS with which a VM counts, by its last samples.
func (b *bandRule) weighWindow(g *vmState) float64 {
	window := g.Demand[max(0, b.run.tick+1-b.Window) : b.run.tick+1]
	var sum, squares, peak float64
	for _, u := range window {
		if x := float64(u); x > 0 {
			if sum, squares = sum+x, squares+x*x; x > peak {
				peak = x
			}
		}
	}
	n := float64(len(window))
	mean := sum / n
	if b.ByMeans {
		return mean * g.MIPS
	}
	return min(peak, mean+2*math.Sqrt(max(0, squares/n-mean*mean))) * g.MIPS
}

// emptyBin puts the VMs of one bin into others, the largest first: each where the load is lowest, or with isTight
// where least memory stays free.
func (b *bandRule) emptyBin(source bin, others []bin, shares []float64, isTight bool) (migrations []Move, ok bool) {
	st, compare := b.run.simulation, compareLoads
	size := func(v int) float64 { return max(shares[v], st.vms[v].Memory/st.hosts[0].Memory) }
	if isTight {
		compare, size = compareFullness, func(v int) float64 { return st.vms[v].Memory }
	}
	for _, v := range slices.SortedStableFunc(slices.Values(source.vms), func(v, w int) int { return cmp.Compare(size(w), size(v)) }) {
		i := b.findBin(others, v, shares[v], compare)
		if i < 0 {
			return nil, false
		}
		to := &others[i]
		to.vms, to.load, to.memory = append(slices.Clip(to.vms), v), to.load+shares[v], to.memory+st.vms[v].Memory
		migrations = append(migrations, Move{VM: v, To: to.host})
	}
	return migrations, true
}

func (b *bandRule) confirmSleep(int) bool { return len(b.listHosts(awake)) >= b.countNeeded() }

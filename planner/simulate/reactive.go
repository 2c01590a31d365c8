package simulate

import (
	"math"
	"slices"
)

// The reactive policies move VMs off overloaded hosts to the host with the most room, as
// most load balancers do. They do not consolidate. They differ in when a host is
// overloaded and which VM leaves first.

// reactivePolicy is what the reactive policies have in common.
type reactivePolicy struct {
	// isHot says whether host i is overloaded with the given VMs.
	isHot func(st *simulation, i int, vms []int) bool
	// sortVMs sorts the VMs of a host in the order in which they leave.
	sortVMs func(st *simulation, i int, vms []int)
	// limit is the utilisation up to which a destination may be filled, 0..1.
	limit float64
	// loadOf is the demand that a VM counts with.
	loadOf func(st *simulation, v int) demandVector
}

// demandVector is a demand for cores in MIPS, and for each kind of traffic in MB/s.
type demandVector [1 + trafficKinds]float64

func (w *demandVector) add(x demandVector, sign float64) {
	for k := range w {
		w[k] += sign * x[k]
	}
}

// fullestShare returns the largest share that w takes of a resource of the host, and
// which resource it is.
func (h *hostState) fullestShare(w demandVector) (which int, share float64) {
	share = w[0] / h.capacity
	for f := range trafficKinds {
		if limit := h.trafficLimit(f); limit > 0 && w[1+f]/limit > share {
			which, share = 1+f, w[1+f]/limit
		}
	}
	return which, share
}

func (r *reactivePolicy) roundsPerStep() int { return 1 }

func (r *reactivePolicy) chooseMigrations(st *simulation, _ bool) []Move {
	planned := make([]demandVector, len(st.hosts))
	memory := make([]float64, len(st.hosts))
	for i := range st.hosts {
		for _, v := range st.hosts[i].vms {
			planned[i].add(r.loadOf(st, v), 1)
		}
		memory[i] = st.hosts[i].memory
	}
	var migrations []Move
	for i := range st.hosts {
		stay := slices.DeleteFunc(slices.Clone(st.hosts[i].vms), func(v int) bool { return st.vms[v].moving })
		if len(stay) == 0 || st.hosts[i].unmanaged || !r.isHot(st, i, stay) {
			continue
		}
		leave := slices.Clone(stay)
		r.sortVMs(st, i, leave)
		for _, v := range leave {
			to := r.emptiestHost(st, i, v, planned, memory)
			if to < 0 {
				continue
			}
			migrations = append(migrations, Move{VM: v, To: to})
			planned[to].add(r.loadOf(st, v), 1)
			memory[to] += st.vms[v].Memory
			planned[i].add(r.loadOf(st, v), -1)
			stay = slices.DeleteFunc(stay, func(w int) bool { return w == v })
			if len(stay) == 0 || !r.isHot(st, i, stay) {
				break
			}
		}
	}
	return migrations
}

// emptiestHost returns the host whose fullest resource would have the smallest share in
// use with VM v, within the limit; -1: none.
func (r *reactivePolicy) emptiestHost(st *simulation, from, v int, planned []demandVector, memory []float64) int {
	best, least, load := -1, r.limit, r.loadOf(st, v)
	for i := range st.hosts {
		h := &st.hosts[i]
		if i == from || h.unmanaged || st.setup.EnforceMemory && memory[i]+st.vms[v].Memory > h.Memory {
			continue
		}
		after := planned[i]
		after.add(load, 1)
		if _, u := h.fullestShare(after); u < least {
			best, least = i, u
		}
	}
	return best
}

func currentCPU(st *simulation, v int) float64 { return st.vms[v].requested }

// cpuOnly returns a demand for cores alone.
func cpuOnly(of func(*simulation, int) float64) func(*simulation, int) demandVector {
	return func(st *simulation, v int) demandVector { return demandVector{of(st, v)} }
}

// currentDemand is the present demand of a VM for all resources.
func currentDemand(st *simulation, v int) demandVector {
	g := &st.vms[v]
	w := demandVector{g.requested}
	copy(w[1:], g.trafficNow[:])
	return w
}

// sumHistories returns the MIPS that some VMs requested together at each of the last samples, the newest first.
func sumHistories(st *simulation, vms []int) (sums [historyLength]float64) {
	for _, v := range vms {
		g := &st.vms[v]
		for ago := range sums {
			sums[ago] += g.history[ago] * g.MIPS
		}
	}
	return sums
}

// newReactive is the threshold policy of oVirt and others. A host on which cores, disk or
// network are used above the threshold gives away the VMs that need most of that resource, to the
// emptiest host, until it is below.
func newReactive(threshold float64) policy {
	fullest := func(st *simulation, i int, vms []int) (int, float64) {
		var sum demandVector
		for _, v := range vms {
			sum.add(currentDemand(st, v), 1)
		}
		return st.hosts[i].fullestShare(sum)
	}
	return &reactivePolicy{
		isHot: func(st *simulation, i int, vms []int) bool {
			_, share := fullest(st, i, vms)
			return share > threshold
		},
		sortVMs: func(st *simulation, i int, vms []int) {
			which, _ := fullest(st, i, vms)
			sortStable(vms, func(a, b int) bool { return currentDemand(st, a)[which] > currentDemand(st, b)[which] })
		},
		limit:  threshold,
		loadOf: currentDemand,
	}
}

// newSandpiper follows Wood et al. (NSDI 2007). A host is overloaded if k of its last n
// samples and the value predicted by a first-order autoregression exceed the threshold.
// The VM with the highest volume per memory leaves. Volume is 1/(1-cpu) here, because
// this policy and N-sigma consider only cores.
func newSandpiper() policy {
	const high, k, n = 0.75, 3, 5
	return &reactivePolicy{
		isHot: func(st *simulation, i int, vms []int) bool {
			above := 0
			x := sumHistories(st, vms)
			length := historyLength
			for _, v := range vms {
				length = min(length, st.vms[v].samples)
			}
			for ago := range length {
				x[ago] /= st.hosts[i].capacity
				if ago < n && x[ago] > high {
					above++
				}
			}
			return length >= n && above >= k && nextByAR1(x[:length]) > high
		},
		sortVMs: func(st *simulation, i int, vms []int) {
			value := func(v int) float64 {
				g := &st.vms[v]
				return 1 / (1 - math.Min(0.99, g.requested/st.hosts[i].capacity)) / g.Memory
			}
			sortStable(vms, func(a, b int) bool { return value(a) > value(b) })
		},
		limit:  high,
		loadOf: cpuOnly(currentCPU),
	}
}

// nextByAR1 predicts the next value by a first-order autoregression around the mean. x
// has the latest value first.
func nextByAR1(x []float64) float64 {
	mean := 0.0
	for _, v := range x {
		mean += v / float64(len(x))
	}
	var with, of float64
	for i := 1; i < len(x); i++ {
		with += (x[i-1] - mean) * (x[i] - mean)
		of += (x[i] - mean) * (x[i] - mean)
	}
	if of == 0 {
		return mean
	}
	return mean + math.Max(-1, math.Min(1, with/of))*(x[0]-mean)
}

// newNSigma is the peak prediction of Bashir et al. (EuroSys 2021). The demand that a
// host must be able to serve is the mean plus N standard deviations of the sum of its VMs
// over the last 30 samples, with N = 3.
func newNSigma() policy {
	const sigmas = 3
	peak := func(st *simulation, vms []int) float64 {
		length := historyLength
		for _, v := range vms {
			length = min(length, st.vms[v].samples)
		}
		if length < 2 {
			return 0
		}
		var mean, square float64
		sums := sumHistories(st, vms)
		for _, x := range sums[:length] {
			mean += x
			square += x * x
		}
		n := float64(length)
		mean /= n
		return mean + sigmas*math.Sqrt(math.Max(0, square/n-mean*mean))
	}
	own := func(st *simulation, v int) float64 { return peak(st, []int{v}) }
	return &reactivePolicy{
		isHot: func(st *simulation, i int, vms []int) bool { return peak(st, vms) > st.hosts[i].capacity },
		sortVMs: func(st *simulation, _ int, vms []int) {
			peaks := make(map[int]float64, len(vms))
			for _, v := range vms {
				peaks[v] = own(st, v)
			}
			sortStable(vms, func(a, b int) bool { return peaks[a] > peaks[b] })
		},
		limit:  1,
		loadOf: cpuOnly(own),
	}
}

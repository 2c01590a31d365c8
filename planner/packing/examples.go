package packing

import (
	"cmp"
	"math"
	"slices"
	"time"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

const (
	// examplesOfSize is how many VMs stand for a new one at most. Those of other sizes are added
	// until there are enoughExamples.
	examplesOfSize = 32
	enoughExamples = 8
	// examplesOfHost limits what one host can make the others believe.
	examplesOfHost = 32
	// unusualTraffic is the multiple of the median VM's peak above which traffic is not expected of a new VM.
	unusualTraffic = 10
)

// Examples are measured VMs. A VM that is not known is expected to behave like one of them. With
// the zero value it keeps all its virtual CPUs busy.
type Examples struct{ vms []example }

// IsEmpty says whether no VM is known.
func (e Examples) IsEmpty() bool { return len(e.vms) == 0 }

type example struct {
	demand      risk.Demand
	older       *longterm.Load
	vcpus, days int
	order       uint64 // as good as random, and the same each time
}

// CollectExamples returns measured VMs of those hosts that have told their profiles.
func (c *Cluster) CollectExamples() (out Examples) {
	for _, h := range c.hosts {
		var own []example
		for i := range h.VMs {
			if vm := &h.VMs[i]; !vm.Assumed && vm.Need.Profile != nil && vm.Need.VCPUs > 0 && vm.Need.Method == planner.MethodLive {
				own = append(own, h.newExample(vm))
			}
		}
		slices.SortFunc(own, func(a, b example) int { return cmp.Compare(a.order, b.order) })
		out.vms = append(out.vms, names.First(own, examplesOfHost)...)
	}
	out.replaceUnusualTraffic(units.Disk)
	out.replaceUnusualTraffic(units.Network)
	return out
}

// replaceUnusualTraffic gives VMs such as routers and backup servers the median traffic. Unlike CPU demand, traffic is
// not bounded by a VM's size, so one of them would decide the counts of all classes.
func (e Examples) replaceUnusualTraffic(r units.Resource) {
	var measured []*risk.Series
	peaks := map[*risk.Series]float64{}
	for i := range e.vms {
		if s := &e.vms[i].demand[r]; len(s.Ahead) > 0 {
			measured = append(measured, s)
			peaks[s] = peakOf(s)
		}
	}
	slices.SortStableFunc(measured, func(a, b *risk.Series) int { return cmp.Compare(peaks[a], peaks[b]) })
	for _, s := range measured {
		if median := measured[len(measured)/2]; peaks[s] > unusualTraffic*peaks[median] {
			*s = *median
		}
	}
}

// trafficPeaks has the highest traffic of any one of some VMs.
type trafficPeaks risk.Limits

func findTrafficPeaks(demands []*risk.Demand) (peaks trafficPeaks) {
	for _, d := range demands {
		peaks[units.Disk] = max(peaks[units.Disk], peakOf(&d[units.Disk]))
		peaks[units.Network] = max(peaks[units.Network], peakOf(&d[units.Network]))
	}
	return peaks
}

// areSlight reports whether the packing would put each of the VMs even on a full disk or uplink. Only its present
// load then limits their number, and a nightly backup does not.
func (p *trafficPeaks) areSlight(b *risk.Bound) bool {
	return b.Resource.IsTraffic() && p[b.Resource] <= slightTraffic*b.Limit
}

func (h *host) newExample(vm *VM) example {
	return example{demand: h.demandOf(vm.Need.Profile), older: vm.Need.OlderLoad.Scale(h.scale),
		vcpus: vm.Need.VCPUs, days: vm.Days, order: hashID(vm.Need.VM) * 0x9e3779b97f4a7c15}
}

// FindVM returns a VM by its name or ID, with itself as the only example. Its host must have told
// its profile.
func (c *Cluster) FindVM(word string) (VM, Examples, bool) {
	for _, h := range c.hosts {
		for i := range h.VMs {
			if vm := &h.VMs[i]; vm.IsNamed(word) && vm.Need.Profile != nil && !vm.Arrives {
				return *vm, Examples{[]example{h.newExample(vm)}}, true
			}
		}
	}
	return VM{}, Examples{}, false
}

// demandsOfSize returns the demands of the examples that are nearest in size and were measured for
// some days, as if they had that many virtual CPUs. Memory is left out: it counts as allocated.
func (e Examples) demandsOfSize(vcpus float64, days int) (out []*risk.Demand) {
	distance := func(x *example) float64 { return math.Abs(math.Log(float64(x.vcpus) / vcpus)) }
	var nearest []*example
	for i := range e.vms {
		if e.vms[i].days >= days {
			nearest = append(nearest, &e.vms[i])
		}
	}
	slices.SortFunc(nearest, func(a, b *example) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a.order, b.order))
	})
	for i, x := range names.First(nearest, examplesOfSize) {
		if i >= enoughExamples && distance(x) > distance(nearest[i-1]) {
			break
		}
		d := x.demand
		d[units.CPU], d[units.Memory] = scaleSeries(d[units.CPU], vcpus/float64(x.vcpus), vcpus+1), risk.Series{} // one more for QEMU's threads
		out = append(out, &d)
	}
	return out
}

// expectDemands is demandsOfSize, or a busy VM if there is no example.
func (e Examples) expectDemands(vcpus float64) []*risk.Demand {
	if found := e.demandsOfSize(vcpus, 0); len(found) > 0 {
		return found
	}
	return []*risk.Demand{{units.CPU: constantSeries(vcpus)}}
}

// expectOlderWeeks returns those of the only example. Else a new VM repeats its expected week.
func (e Examples) expectOlderWeeks(vcpus float64, expected *risk.Demand, now time.Time) *longterm.OlderWeeks {
	var load *longterm.Load
	if len(e.vms) == 1 {
		load = e.vms[0].older.Scale(vcpus / float64(max(1, e.vms[0].vcpus)))
	}
	return load.CutOlderWeeks(now, expected[units.CPU].History)
}

// addNth adds the n-th of a row of new VMs to a sum that has whole weeks. When all demands are used
// they come again a day later, because two VMs are never quite the same.
func addNth(sum *risk.Demand, demands []*risk.Demand, n int) {
	d, shift := *demands[n%len(demands)], n/len(demands)%7*daySteps
	for r := range d {
		if history := d[r].History; shift > 0 && len(history) > 0 {
			d[r].History = slices.Concat(history[shift:], history[:shift])
		}
	}
	sum.Add(&d, 1)
}

package planner

import (
	"math"
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner/risk"
	"headroom/predict"
)

// Traffic is the traffic of disks, both directions together, and of networks, the busier
// direction. As a limit, 0 means none.
type Traffic struct {
	Disk    BytesPerSecond `json:"disk_bytes_per_s,omitempty"`
	Network BytesPerSecond `json:"network_bytes_per_s,omitempty"`
}

// newLimits returns the limits of a host. Memory has one only if VMs compete for it.
func newLimits(usable Capacity, merged MiB, sharesMemory bool, t Traffic) risk.Limits {
	out := risk.Limits{float64(usable.CPU), 0, float64(t.Disk), float64(t.Network)}
	if sharesMemory {
		out[units.Memory] = float64(limitOfMemory(usable.Memory, merged))
	}
	for r, v := range out {
		if !(v > 0) || v > maxScenario {
			out[r] = 0
		}
	}
	return out
}

// limits returns those from which risk is calculated.
func (h *Host) limits() risk.Limits {
	return h.Thresholds.lowerLimits(newLimits(h.usableCapacity(), h.MergedMemory, h.competesForMemory(), h.TrafficLimits))
}

// hardLimits returns those that can refuse a VM.
func (o *Offer) hardLimits() risk.Limits {
	return newLimits(o.Usable, o.MergedMemory, o.Mem != nil, o.TrafficLimits)
}

func (vm *VM) forecastOf(r units.Resource) *predict.Forecast {
	return [units.Resources]*predict.Forecast{&vm.CPU, &vm.Mem, &vm.Disk, &vm.Network}[r]
}

// demands returns the VM's forecast load on each resource of its host; nil: not forecast. Memory in huge
// pages is the VM's own.
func (vm *VM) demands() [units.Resources]*Demand { return vm.demandsIn(new([units.Resources]Demand)) }

// demandsIn is demands with the caller's space for them, which loops over many VMs keep on their stack.
func (vm *VM) demandsIn(space *[units.Resources]Demand) [units.Resources]*Demand {
	out := vm.wholeDemandsIn(space)
	for r, share := range vm.localShares() {
		if share < 1 && out[r] != nil {
			space[r] = space[r].scaledBy(share)
		}
	}
	return out
}

// wholeDemandsIn is demandsIn with the traffic that bypasses the host's bottlenecks.
func (vm *VM) wholeDemandsIn(space *[units.Resources]Demand) (out [units.Resources]*Demand) {
	space[units.CPU] = vm.cpuDemand()
	out[units.CPU] = &space[units.CPU]
	for r := units.Memory; r < units.Resources; r++ {
		if f := vm.forecastOf(r); f.Ready && f.Peak.Known() && (r != units.Memory || vm.HugePageKiB == 0) {
			space[r] = demandOf(f)
			out[r] = &space[r]
		}
	}
	return out
}

// demands returns the same for a need. If its memory is not forecast, all of it counts.
func (n *Need) demands() [units.Resources]*Demand {
	out := [units.Resources]*Demand{&n.CPU, n.Mem, n.Disk, n.Network}
	if n.Mem == nil && n.HugePageKiB == 0 && n.Memory > 0 {
		out[units.Memory] = new(ConstantDemand(float64(n.OccupiedMemory())))
	}
	return out
}

func (o *Offer) demands() [units.Resources]*Demand {
	return [units.Resources]*Demand{&o.CPU, o.Mem, o.Disk, o.Network}
}

func (d *FarDemand) demands() (out [units.Resources]*Demand) {
	if d == nil {
		return out
	}
	return [units.Resources]*Demand{&d.CPU, d.Mem, d.Disk, d.Network}
}

// whyNotForecast says why the VM's demand for a resource is not known; empty: it is. The
// zero forecast of disk or network belongs to a VM without such traffic.
func (vm *VM) whyNotForecast(r units.Resource) string {
	f := vm.forecastOf(r)
	switch {
	case !f.Ready && f.Why == "" && r != units.Memory:
		return ""
	case !f.Ready || !f.Peak.Known():
		return "is not forecast" + prefixed(": ", f.Why)
	}
	return prefixed("has a malformed forecast: ", new(demandOf(f)).whyInvalid())
}

func prefixed(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

// resourceLoads has the distribution of the joint demand for each resource that the host has a
// limit for, and always that for CPU.
type resourceLoads struct {
	grid  timeGrid
	limit risk.Limits
	loads [units.Resources]*load // nil: no limit
}

func newResourceLoads(g timeGrid, limit risk.Limits) resourceLoads {
	s := resourceLoads{grid: g, limit: limit}
	for r, v := range limit {
		if v > 0 || units.Resource(r) == units.CPU {
			s.loads[r] = newLoad(g)
		}
	}
	return s
}

// resourceLoads returns the demand of the host's VMs, leases and incoming VMs. Suspended VMs
// count, because they may be resumed at any time.
func (h *Host) resourceLoads(g timeGrid) resourceLoads {
	s := h.loadsOfVMs(g)
	for _, n := range h.pendingNeeds() {
		demands := n.demands()
		for r, share := range h.Channels.findBottleneckShares(n.Routes) {
			if share < 1 && demands[r] != nil {
				demands[r] = new(demands[r].scaledBy(share))
			}
		}
		s.addSigned(demands, 1)
	}
	return s
}

// sumLoads returns the demand of the host's VMs that have arrived.
func (h *Host) sumLoads(g timeGrid) resourceLoads {
	s := newResourceLoads(g, h.limits())
	var space [units.Resources]Demand
	for i := range h.VMs {
		if vm := &h.VMs[i]; !h.IsArriving(vm.ID) {
			s.addSigned(vm.demandsIn(&space), 1)
		}
	}
	return s
}

// resourceLoadsAfterMigrations returns the demand once the migrations under way have ended, without
// the VMs because of which nobody leaves.
func (h *Host) resourceLoadsAfterMigrations() resourceLoads {
	s := h.resourceLoads(h.forecastGrid())
	for i := range h.VMs {
		vm := &h.VMs[i]
		leaves := slices.Contains(h.Outgoing, vm.ID)
		if !leaves && !vm.causesNoMigrations() || h.IsArriving(vm.ID) {
			continue
		}
		d := vm.demands()
		if !leaves { // also a suspended VM keeps its memory
			d[units.Memory] = nil
		}
		s.addSigned(d, -1)
	}
	return s
}

func (s *resourceLoads) addSigned(d [units.Resources]*Demand, sign float64) {
	for r, l := range s.loads {
		if l != nil && d[r] != nil {
			l.addSigned(d[r], sign)
		}
	}
}

// demands returns the joint demand for each resource; nil: no limit.
func (s *resourceLoads) demands() (out [units.Resources]*Demand) {
	for r, l := range s.loads {
		if l != nil {
			out[r] = new(l.toDemand())
		}
	}
	return out
}

// meanShare is the highest mean of any step, as a share of the limit; 0: no limit.
func (s *resourceLoads) meanShare(r units.Resource) float64 {
	if s.limit[r] == 0 {
		return 0
	}
	return s.loads[r].highestMean() / s.limit[r]
}

// expectedContention returns the contention of each step in core-seconds, and the sum of the
// part of it that is for CPU.
func (s *resourceLoads) expectedContention() (steps []float64, cpu float64) {
	steps = make([]float64, s.grid.n)
	for r, limit := range s.limit {
		for h := 0; limit > 0 && h < s.grid.n; h++ {
			v := s.limit[units.CPU] / limit * s.grid.step.Seconds() * s.loads[r].Step(h).ExpectedExcess(limit)
			if steps[h] += v; units.Resource(r) == units.CPU {
				cpu += v
			}
		}
	}
	return steps, cpu
}

// fullResource names a resource other than CPU whose limit the demand reaches with a
// probability above 1-p; empty: there is none.
func (s *resourceLoads) fullResource(p float64) string {
	for r := units.Memory; r < units.Resources; r++ {
		if l := s.loads[r]; l != nil && l.Peak().At(p) >= s.limit[r] {
			return r.String()
		}
	}
	return ""
}

// scarcestResource returns the resource whose forecast p90 is the largest share of its
// limit, and that share.
func (s *resourceLoads) scarcestResource() (which units.Resource, pressure float64) {
	for r, limit := range s.limit {
		if limit == 0 {
			continue
		}
		if p := p90(s.loads[r].Peak()) / limit; p > pressure {
			which, pressure = units.Resource(r), p
		}
	}
	return which, pressure
}

// nameLargestConsumer returns the VM with the highest forecast peak on a bound.
func (h *Host) nameLargestConsumer(b risk.Bound) (name string) {
	r, most := b.Resource, 0.0
	for i := range h.VMs {
		vm := &h.VMs[i]
		share := vm.localShares()[r]
		if b.Channel != nil {
			share, _ = findShare(vm.Routes.byResource()[r], h.Channels.ByResource()[r], b.Channel)
		}
		if peak := share * vm.forecastOf(r).Peak[0]; peak > most {
			name, most = vm.displayName(), peak
		}
	}
	return name
}

// HostPressure is the forecast p90 of the host's peak demand, as a share of its usable
// cores, or of the limit of another resource if that share is larger. It is NaN while any
// data is missing.
func HostPressure(h Host) float64 {
	if len(h.missingData()) > 0 {
		return math.NaN()
	}
	h = h.WithAssumedDemand().WithLowPriority()
	s := h.resourceLoads(h.forecastGrid())
	_, pressure := s.scarcestResource()
	return pressure
}

// TrafficShares returns the present demand on the host's fullest disk and uplink, as shares of their limits.
// A share is NaN if no limit is known.
func (h *Host) TrafficShares(now time.Time) (disk, network float64) {
	weeks := weekSet{units.Network: true} // its peaks decide whether the directions count apart
	host := h.riskHost(now, func(i int) *risk.Demand { return new(h.VMs[i].selectScenarios(now, 0, weeks)) })
	shares := [units.Resources]float64{units.Disk: math.NaN(), units.Network: math.NaN()}
	for b := range host.Bounds() {
		shares[b.Resource] = max(finiteOrZero(shares[b.Resource]), b.LoadAt(&host.Demand, risk.Present)/b.Limit)
	}
	return shares[units.Disk], shares[units.Network]
}

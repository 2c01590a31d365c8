package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"headroom/internal/units"
	"headroom/planner/risk"
	"headroom/predict"
)

// usableCapacity is what VMs may use: capacity less reserve.
func (h *Host) usableCapacity() Capacity {
	return Capacity{CPU: h.Capacity.CPU + h.pendingIsolatedCores() - h.Reserve.CPU, Memory: h.Capacity.Memory - h.Reserve.Memory}
}

// missingData lists what is not known of the host itself. Nothing is planned until it is
// empty. What is not known of a VM is assumed (WithAssumedDemand).
func (h *Host) missingData() []string {
	out := slices.Clone(h.Missing)
	if !h.Complete && len(out) == 0 {
		out = append(out, "the host's status is not complete")
	}
	u := h.usableCapacity()
	if !(u.CPU > 0) || !(u.Memory > 0) || math.IsInf(float64(u.CPU), 0) || math.IsInf(float64(u.Memory), 0) {
		out = append(out, fmt.Sprintf("usable capacity is %.2f cores and %s; both must be positive", u.CPU, units.FormatSize(u.Memory)))
	}
	return out
}

// summariseMissing names the first thing that is missing, and counts the others.
func summariseMissing(missing []string) string {
	if more := len(missing) - 1; more > 0 {
		return fmt.Sprintf("%s (and %d more)", missing[0], more)
	}
	return missing[0]
}

// IsArriving says whether the VM still arrives. It then counts with its Need, not with
// its own samples.
func (h *Host) IsArriving(id VMID) bool {
	for i := range h.Incoming {
		if h.Incoming[i].Need.VM == id {
			return true
		}
	}
	return false
}

// whyUnmeasured says why the VM's demand is not known; empty: it is.
func (vm *VM) whyUnmeasured() string {
	if !vm.Measured {
		return cmp.Or(vm.Why, "not measured")
	}
	if !vm.CPU.Ready {
		return "demand is not forecast: " + cmp.Or(vm.CPU.Why, "no reason given")
	}
	return prefixed("the forecast is malformed: ", new(demandOf(&vm.CPU)).whyInvalid())
}

// displayName returns the name, or the ID of a VM without one.
func (vm *VM) displayName() string { return cmp.Or(vm.Name, string(vm.ID)) }

func (h *Host) displayName() string { return cmp.Or(h.Name, string(h.ID)) }

// forecastGrid is the time grid of the first forecast. Most others have the same one. An
// empty host has none.
func (h *Host) forecastGrid() (g timeGrid) {
	for i := 0; i < len(h.VMs) && g.n == 0; i++ {
		g = new(demandOf(&h.VMs[i].CPU)).timeGrid()
	}
	for _, n := range h.pendingNeeds() {
		g = cmp.Or(g, n.CPU.timeGrid())
	}
	return g
}

// pendingNeeds returns the needs of incoming VMs, leases and held room, each VM once: when a
// migration begins, the VM may be listed in both. They point into the host.
func (h *Host) pendingNeeds() (out []*Need) {
	for i := range h.Incoming {
		out = appendNeedOnce(out, &h.Incoming[i].Need)
	}
	for i := range h.Leases {
		out = appendNeedOnce(out, &h.Leases[i].Need)
	}
	for i := range h.Held {
		out = append(out, &h.Held[i])
	}
	return out
}

func appendNeedOnce(list []*Need, need *Need) []*Need {
	if slices.ContainsFunc(list, func(n *Need) bool { return n.VM == need.VM }) {
		return list
	}
	return append(list, need)
}

// Arriving counts the VMs that are coming in and the leases, against Policy.MaxIncoming.
func (h *Host) Arriving() int {
	n := len(h.pendingNeeds()) - len(h.Held)
	for i := range h.Incoming {
		n -= boolToInt(h.Incoming[i].Stranded)
	}
	return n
}

// HostForecast forecasts the CPU demand of a host in cores: of its VMs, leases and
// incoming VMs together. While any data is missing it is not Ready, and says why.
func HostForecast(h Host) predict.Forecast { return h.sumForecasts(timeGrid{}) }

// sumForecasts takes the grid of the result; empty: that of the first forecast.
func (h Host) sumForecasts(g timeGrid) predict.Forecast {
	f := predict.Forecast{Method: "sum", Skill: math.NaN(), Coverage: math.NaN(), PeakCoverage: math.NaN()}
	if missing := h.missingData(); len(missing) > 0 {
		f.Why = summariseMissing(missing)
		return f
	}
	h = h.WithAssumedDemand()
	d := h.resourceLoads(cmp.Or(g, h.forecastGrid())).loads[units.CPU].toDemand()
	f.Step, f.Steps, f.Peak, f.Ready = d.Step, d.Steps, d.Peak, true
	f.Observed = shortestHistory(h.VMs)
	return f
}

// shortestHistory is the number of samples of the VM with the fewest.
func shortestHistory(vms []VM) (n int) {
	for i := range vms {
		if o := vms[i].CPU.Observed; i == 0 || o < n {
			n = o
		}
	}
	return n
}

// indexOfVM returns the place of a VM in VMs, or -1.
func (h *Host) indexOfVM(id VMID) int {
	for i := range h.VMs { // slices.IndexFunc would copy each VM
		if h.VMs[i].ID == id {
			return i
		}
	}
	return -1
}

// A VM that is new, suspended or not readable has no forecast to act on. It counts with a
// careful assumption, so that it does not keep its host from planning and from accepting
// other VMs.

// WithAssumedDemand returns the host with an assumption in the place of each forecast that
// is missing: the VM's own last forecast; else what the host's other VMs need on average,
// for each virtual CPU; else the most that the VM can use, of disks and networks half of
// what they carry.
func (h Host) WithAssumedDemand() Host {
	limits, kept := h.limits(), h.findSums()
	if kept != nil && kept.assumesNothing {
		return h
	}
	var usual *usualDemand
	for i := range h.VMs {
		why := h.VMs[i].whyAssumed(limits)
		if why == "" || h.IsArriving(h.VMs[i].ID) {
			continue
		}
		if usual == nil {
			usual, h.VMs = new(h.usualDemand()), slices.Clone(h.VMs)
		}
		vm := &h.VMs[i]
		vm.assumeDemand(usual, limits)
		vm.Measured, vm.Assumed = true, why
	}
	if kept != nil {
		kept.assumesNothing = usual == nil
	}
	return h
}

// whyAssumed says which forecast of the VM is missing, and why; empty: none is.
func (vm *VM) whyAssumed(limits risk.Limits) string {
	if why := vm.whyUnmeasured(); why != "" {
		return why
	}
	for r, limit := range limits {
		if limit == 0 || units.Resource(r) == units.CPU {
			continue
		}
		if why := vm.whyNotForecast(units.Resource(r)); why != "" {
			return fmt.Sprintf("%s demand %s", units.Resource(r), why)
		}
	}
	return ""
}

func (vm *VM) assumeDemand(usual *usualDemand, limits risk.Limits) {
	if vm.whyUnmeasured() != "" {
		vcpus := float64(vm.VCPUs)
		vm.Observed.CPU.Now = predict.Present{} // it may be that of its boot
		average, most := usual[units.CPU], min(vcpus, float64(vm.maxCPU()))
		if vm.IsContainer() {
			average, most = quantileSum{}, max(leastContainerCores, finiteOrZero(float64(vm.NowCPU)))
		}
		vm.CPU = assumedForecast(&vm.CPU, average, vcpus, most)
	}
	for r, limit := range limits {
		if limit == 0 || units.Resource(r) == units.CPU || vm.whyNotForecast(units.Resource(r)) == "" {
			continue
		}
		f, most := vm.forecastOf(units.Resource(r)), limit/2
		if units.Resource(r) == units.Memory {
			most = float64(vm.Memory)
		}
		*f = assumedForecast(f, usual[r], 1, most)
	}
}

// assumedForecast returns the last forecast if there is one, else the usual demand of some units
// if that is known, else the most.
func assumedForecast(last *predict.Forecast, usual quantileSum, units, most float64) predict.Forecast {
	if d := demandOf(last); last.Peak != (predict.Quantiles{}) && d.whyInvalid() == "" {
		out := *last
		out.Ready = true
		return out
	}
	d := ConstantDemand(most)
	if usual.units > 0 {
		d = Demand{Peak: usual.sum}.scaledBy(units / usual.units).cappedAt(most)
	}
	return predict.Forecast{Method: guessed, Ready: true, Peak: d.Peak, Skill: math.NaN(), Coverage: math.NaN(), PeakCoverage: math.NaN()}
}

// guessed is the Method of an assumption that does not rest on the VM's own demand.
const guessed = "guess"

// causesNoMigrations says that no VM leaves its host because of this one, which may need no core:
// it is suspended, or its demand is a guess. Its room is promised to nobody either.
func (vm *VM) causesNoMigrations() bool { return vm.Suspended || vm.CPU.Method == guessed }

// usualDemand is what the measured VMs of a host need: cores for each virtual CPU, traffic for each
// VM. It has no memory: a host without memory kills VMs, so no average is enough.
type usualDemand [units.Resources]quantileSum

func (h *Host) usualDemand() (u usualDemand) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		if h.IsArriving(vm.ID) || vm.IsContainer() || vm.whyUnmeasured() != "" {
			continue
		}
		u[units.CPU].add(&vm.CPU.Peak, float64(vm.VCPUs))
		for r := units.Disk; r <= units.Network; r++ {
			if f := vm.forecastOf(r); f.Ready && vm.whyNotForecast(r) == "" {
				u[r].add(&f.Peak, 1)
			}
		}
	}
	return u
}

// quantileSum adds up the peaks of several units, such as virtual CPUs.
type quantileSum struct {
	sum   predict.Quantiles
	units float64
}

func (s *quantileSum) add(q *predict.Quantiles, units float64) {
	for i, v := range q {
		s.sum[i] += v
	}
	s.units += units
}

// ListAssumed lists the VMs whose demand is assumed, each with the reason.
func ListAssumed(h Host) []string { return new(h.WithAssumedDemand()).listAssumed() }

func (h *Host) listAssumed() []string {
	out := []string{}
	for i := range h.VMs {
		if vm := &h.VMs[i]; vm.Assumed != "" {
			out = append(out, fmt.Sprintf("%s (%s)", vm.displayName(), vm.Assumed))
		}
	}
	return out
}

const (
	// sameCoreSpeed is how much the measured speeds of two equal cores may differ.
	sameCoreSpeed = 1.15
	// maxCoreRatio bounds what another host may claim.
	maxCoreRatio = 4
)

// coreRatio returns how many cores of speed to do the work of one of speed from. It is 1 if
// they are about equally fast, or if one is not known.
func coreRatio(from, to float64) float64 {
	if !(from > 0) || !(to > 0) {
		return 1
	}
	r := min(max(from/to, 1.0/maxCoreRatio), maxCoreRatio)
	if r < sameCoreSpeed && r > 1/sameCoreSpeed {
		return 1
	}
	return r
}

// OnCoresOf returns the need with its demand in cores of that speed, as Host.CoreSpeed. On
// slower cores a VM needs more of them, but never more than it has virtual CPUs.
func (n Need) OnCoresOf(speed float64) Need {
	if r := coreRatio(n.CoreSpeed, speed); r != 1 {
		n.CPU = n.CPU.scaledBy(r)
		n.Far = n.Far.withScaledCPU(r)
		most := float64((&VM{VCPUs: n.VCPUs}).maxCPU())
		n.CPU, n.Profile = n.CPU.cappedAt(most), n.Profile.withScaledCPU(r, most)
		n.Gain *= CoreSeconds(r)
		n.OlderLoad = n.OlderLoad.Scale(r)
		n.CoreSpeed = speed
	}
	return n
}

// OnCoresOf returns the offer with all CPU in cores of that speed, so that its receiver can
// compare it with its own VMs.
func (o Offer) OnCoresOf(speed float64) Offer {
	if r := coreRatio(o.CoreSpeed, speed); r != 1 {
		o.Usable.CPU *= Cores(r)
		o.Thresholds.CPU *= Cores(r)
		o.IdleCores *= Cores(r)
		o.UncountedCores *= Cores(r)
		o.Foretold.Overload.CoreSeconds *= r
		o.CPU = o.CPU.scaledBy(r)
		o.Far = o.Far.withScaledCPU(r)
		o.Profile = o.Profile.withScaledCPU(r, maxScenario)
		o.Counted = o.Counted.withScaledCPU(r, maxScenario)
		o.CoreSpeed = speed
	}
	return o
}

func (f *FarDemand) withScaledCPU(r float64) *FarDemand {
	if f == nil {
		return nil
	}
	return &FarDemand{CPU: f.CPU.scaledBy(r), Mem: f.Mem, Disk: f.Disk, Network: f.Network}
}

// isTooSlowFor reports whether a VM's virtual CPUs or its quota could not do the work of its peaks on the cores of an offer.
func (s *source) isTooSlowFor(vm *VM, o *Offer) bool {
	slowdown := coreRatio(s.h.CoreSpeed, o.OwnCoreSpeed)
	if slowdown <= 1 || vm.Method != MethodLive {
		return false
	}
	cpu := &s.demands[s.h.indexOfVM(vm.ID)][units.CPU]
	isTooHigh := func(cores float32) bool { return slowdown*float64(cores) > findOwnLimit(vm.VCPUs, vm.CPULimit) }
	return slices.ContainsFunc(cpu.Ahead, isTooHigh) || slices.ContainsFunc(cpu.History, isTooHigh)
}

// FindOwnLimit returns how many cores of any host the VM can use for its work.
func (n *Need) FindOwnLimit() float64 { return findOwnLimit(n.VCPUs, n.CPULimit) }

func findOwnLimit(vcpus int, quota Cores) float64 {
	if quota > 0 {
		return min(float64(vcpus), float64(quota))
	}
	return float64(vcpus)
}

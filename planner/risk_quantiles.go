package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/predict"
)

// assumedCorrelation of the VMs' forecast errors. Zero would mean that bursts never
// coincide.
const assumedCorrelation = 0.2

const levels = len(predict.Levels)

// timeGrid is the time grid of a forecast: n steps of a fixed length.
type timeGrid struct {
	step time.Duration
	n    int
}

// timeGrid returns the grid of the steps; the zero value if there are none.
func (d *Demand) timeGrid() timeGrid {
	if len(d.Steps) == 0 || d.Step <= 0 {
		return timeGrid{}
	}
	return timeGrid{d.Step, len(d.Steps)}
}

// load is the joint distribution of several demands.
type load struct {
	grid timeGrid
	*predict.RunningSum
}

func newLoad(g timeGrid) *load { return &load{g, predict.NewRunningSum(g.n, assumedCorrelation)} }

func (l *load) add(d *Demand) { l.addSigned(d, 1) }

// addSigned adds or removes a demand. One on another grid counts with its peak in every step.
func (l *load) addSigned(d *Demand, sign float64) {
	if d.Step != l.grid.step {
		l.Add(nil, &d.Peak, sign)
		return
	}
	l.Add(d.Steps, &d.Peak, sign)
}

// withSigned returns a copy with a demand added or removed.
func (l *load) withSigned(d *Demand, sign float64) *load {
	out := &load{l.grid, l.Clone()}
	out.addSigned(d, sign)
	return out
}

// highestMean is the highest mean of any step.
func (l *load) highestMean() (top float64) {
	steps := l.Steps()
	if len(steps) == 0 {
		steps = append(steps, l.Peak())
	}
	for i := range steps {
		top = max(top, steps[i].Mean())
	}
	return top
}

func (l *load) toDemand() Demand { return Demand{Step: l.grid.step, Steps: l.Steps(), Peak: l.Peak()} }

// p90 is the quantile 0.9, by which pressure is measured.
func p90(q predict.Quantiles) float64 { return q[2] }

// demandOf returns the demand that a forecast predicts.
func demandOf(f *predict.Forecast) Demand { return Demand{Step: f.Step, Steps: f.Steps, Peak: f.Peak} }

// emulatorThreads is what QEMU's emulator, I/O and vhost threads may use in addition to
// the virtual CPUs.
const emulatorThreads Cores = 1

// cpuDemand is the VM's forecast CPU demand, up to what it can use. The forecast of a
// steep rise may lie above that.
func (vm *VM) cpuDemand() Demand {
	d := demandOf(&vm.CPU)
	if vm.counted != nil {
		d = d.cappedAt(vm.counted.scenarios.findSoonCPU())
	}
	return d.cappedAt(float64(vm.maxCPU()))
}

// maxCPU is what the VM's threads can use, up to its own limit.
func (vm *VM) maxCPU() Cores {
	most := Cores(math.Inf(1))
	if vm.VCPUs > 0 {
		most = Cores(vm.VCPUs) + emulatorThreads
	}
	if vm.CPULimit > 0 {
		most = min(most, vm.CPULimit)
	}
	return most
}

// cappedAt returns the demand with all values limited to top.
func (d Demand) cappedAt(top float64) Demand {
	fits := d.Peak[levels-1] <= top
	for h := range d.Steps {
		fits = fits && d.Steps[h][levels-1] <= top
	}
	if fits {
		return d
	}
	return d.mapValues(func(v float64) float64 { return min(v, top) })
}

func (d Demand) scaledBy(r float64) Demand {
	return d.mapValues(func(v float64) float64 { return r * v })
}

// mapValues returns a copy of the demand with f applied to each value.
func (d Demand) mapValues(f func(float64) float64) Demand {
	d.Steps = slices.Clone(d.Steps)
	for i := range levels {
		d.Peak[i] = f(d.Peak[i])
		for h := range d.Steps {
			d.Steps[h][i] = f(d.Steps[h][i])
		}
	}
	return d
}

// ConstantDemand returns a demand of exactly v at any time.
func ConstantDemand(v float64) Demand { return Demand{}.mapValues(func(float64) float64 { return v }) }

// whyAnyInvalid says what is wrong with the demand for any resource; empty: nothing.
func whyAnyInvalid(demand [units.Resources]*Demand, far *FarDemand) string {
	for r, day := range far.demands() {
		if why := cmp.Or(demand[r].whyInvalid(), prefixed("the next day: ", day.whyInvalid())); why != "" {
			return units.Resource(r).String() + ": " + why
		}
	}
	return ""
}

// whyInvalid says what is wrong with a demand; empty: nothing.
func (d *Demand) whyInvalid() string {
	if d == nil {
		return ""
	}
	if why := whyInvalidQuantiles(&d.Peak); why != "" {
		return "peak: " + why
	}
	for h := range d.Steps {
		if why := whyInvalidQuantiles(&d.Steps[h]); why != "" {
			return fmt.Sprintf("step %d: %s", h+1, why)
		}
	}
	if len(d.Steps) > 0 && d.Step <= 0 {
		return "the steps have no length"
	}
	return ""
}

func whyInvalidQuantiles(q *predict.Quantiles) string {
	last := 0.0
	for _, v := range q {
		if !(v >= last-1e-9 && v <= math.MaxFloat64) { // first the check that almost all values pass, for speed
			if math.IsNaN(v) || math.IsInf(v, 0) {
				return "not a number"
			}
			return "the quantiles are negative or not ascending"
		}
		last = v
	}
	return ""
}

// Each VM has a forecast of the next minutes and one of the next day, the far one. A host
// can be viewed by its far forecasts: they then take the place of the others.

// withFarForecasts returns the host as it is expected within the next day. ok is false
// if no VM has a far forecast.
func (h Host) withFarForecasts() (far Host, ok bool) {
	g := h.farGrid()
	if g.n == 0 {
		return h, false
	}
	h.VMs, h.Leases, h.Incoming, h.Held = slices.Clone(h.VMs), slices.Clone(h.Leases), slices.Clone(h.Incoming), slices.Clone(h.Held)
	for i := range h.VMs {
		h.VMs[i] = h.VMs[i].withFarForecasts(g)
	}
	for _, n := range h.pendingNeeds() {
		if n.Far != nil {
			n.CPU, n.Mem, n.Disk, n.Network = n.Far.CPU, n.Far.Mem, n.Far.Disk, n.Far.Network
		}
	}
	return h, true
}

// HostFarForecast is HostForecast for the next day. Before the first VM has a far forecast
// it is not Ready.
func HostFarForecast(h Host) predict.Forecast {
	far, ok := h.withFarForecasts()
	if !ok {
		return predict.Forecast{Why: "no VM has a forecast of its next day yet"}
	}
	return far.sumForecasts(h.farGrid()) // a VM that has just arrived has another one
}

// farGrid is the time grid of the first far forecast; empty: there is none.
func (h *Host) farGrid() timeGrid {
	for i := range h.VMs {
		if f := &h.VMs[i].Far.CPU; f.Ready && len(f.Steps) > 0 {
			return timeGrid{f.Step, len(f.Steps)}
		}
	}
	return timeGrid{}
}

// farOrHeld returns the far forecast, with the spread of the near one. If it is not ready,
// the last step of the near one is assumed to go on.
func farOrHeld(far, near *predict.Forecast, g timeGrid) predict.Forecast {
	n := len(near.Steps)
	switch known := near.Ready && n > 0; {
	case known && far.Ready:
		return withSpread(far, &near.Steps[n-1])
	case known:
		f := *near
		f.Step, f.Steps = g.step, slices.Repeat(near.Steps[n-1:], g.n)
		return f
	case far.Ready:
		return *far
	}
	return *near
}

// maxAddedSpread limits what withSpread adds, as a share of the demand. The near forecast of
// a VM that has just had a burst has a much wider spread, which tells nothing of the next day.
const maxAddedSpread = 0.25

// withSpread returns a far forecast with the spread of a near step in addition to its own.
// A far forecast is one of means over minutes, and demand varies within these.
func withSpread(far *predict.Forecast, near *predict.Quantiles) predict.Forecast {
	f := *far
	f.Steps = slices.Clone(far.Steps)
	widen := func(q *predict.Quantiles) {
		median := q[0]
		for i := range q {
			own, added := q[i]-median, min(near[i]-near[0], maxAddedSpread*median)
			q[i] = median + math.Sqrt(own*own+added*added) // math.Hypot takes much longer
		}
	}
	widen(&f.Peak)
	for h := range f.Steps {
		widen(&f.Steps[h])
	}
	return f
}

// farDemand returns the VM's demand of the next day for a probe; nil: not known.
func (vm *VM) farDemand() *FarDemand {
	if !vm.Far.CPU.Ready {
		return nil
	}
	far := vm.withWholeDemand().withFarForecasts(timeGrid{vm.Far.CPU.Step, len(vm.Far.CPU.Steps)})
	return newFarDemand(far.demands())
}

// withFarForecasts returns the VM with its far forecasts in the place of the near ones.
func (vm VM) withFarForecasts(g timeGrid) VM {
	vm.CPU, vm.Mem = farOrHeld(&vm.Far.CPU, &vm.CPU, g), farOrHeld(&vm.Far.Mem, &vm.Mem, g)
	vm.Disk, vm.Network = farOrHeld(&vm.Far.Disk, &vm.Disk, g), farOrHeld(&vm.Far.Network, &vm.Network, g)
	if vm.counted != nil {
		day := vm.counted.scenarios.capDay(demandOf(&vm.CPU))
		vm.CPU.Steps, vm.CPU.Peak, vm.counted = day.Steps, day.Peak, nil
	}
	return vm
}

// farDemand returns the joint demand of the host's VMs for the next day; nil: not known.
func (h *Host) farDemand() *FarDemand {
	far, ok := h.withFarForecasts()
	if !ok {
		return nil
	}
	s := far.resourceLoads(h.farGrid())
	return newFarDemand(s.demands())
}

// newFarDemand rounds to three digits. A day has many steps, and messages between hosts are limited.
func newFarDemand(d [units.Resources]*Demand) *FarDemand {
	for r := range d {
		if d[r] != nil {
			d[r] = new(d[r].mapValues(roundToThreeDigits))
		}
	}
	return &FarDemand{CPU: *d[units.CPU], Mem: d[units.Memory], Disk: d[units.Disk], Network: d[units.Network]}
}

func roundToThreeDigits(v float64) float64 {
	if !(v > 0) || math.IsInf(v, 0) {
		return v
	}
	// Powers of ten above 1 are exact, so the result is the nearest short number.
	magnitude := math.Floor(math.Log10(v)) - 2
	scale := math.Pow10(int(math.Abs(magnitude)))
	if magnitude < 0 {
		return math.Round(v*scale) / scale
	}
	return math.Round(v/scale) * scale
}

// Outlook is the first contention that the forecasts of a host foresee. Everything that tells
// people about a host shows this, and works out nothing of its own.
type Outlook struct {
	// Resource is cpu, memory, disk or network; empty: no contention is foreseen.
	Resource string
	// In is the time from now until demand exceeds the limit with Policy.ContentionProbability,
	// and Probability that of the step in which it does.
	In          time.Duration
	Probability float64
	// Far says that the far forecast foresees it, and the near one does not.
	Far bool
	// PeakProbability is the highest probability of any resource that its peak within the near
	// forecast exceeds its limit.
	PeakProbability float64
}

// HostOutlook returns the outlook of a host once its migrations have ended. While any data is
// missing it is the zero value.
func HostOutlook(h Host, p Policy) Outlook {
	if len(h.missingData()) > 0 {
		return Outlook{}
	}
	h = h.withYieldingCores().WithAssumedDemand().countLowPriority(nil, true)
	near := h.resourceLoadsAfterMigrations()
	out := h.reconcileOutlook(near.firstContention(p.ContentionProbability), h.forecastHorizon(near.grid))
	if out.Resource == "" {
		if far, ok := h.withFarForecasts(); ok {
			day := far.resourceLoadsAfterMigrations()
			out = day.firstContention(p.ContentionProbability)
			out.Far = out.Resource != ""
		}
	}
	if !out.Far {
		out.PeakProbability = out.Probability
	}
	for r, limit := range near.limit {
		if limit > 0 {
			out.PeakProbability = max(out.PeakProbability, near.loads[r].Peak().ExceedProbability(limit))
		}
	}
	return out
}

// firstContention finds the first step in which the demand for a resource exceeds its limit
// with probability p, and the resource that is most likely to be short then.
func (s *resourceLoads) firstContention(p float64) (out Outlook) {
	for h := 0; h < s.grid.n && out.Resource == ""; h++ {
		for r, limit := range s.limit {
			if limit == 0 {
				continue
			}
			if found := s.loads[r].Step(h).ExceedProbability(limit); found >= p && found > out.Probability {
				out = Outlook{Resource: units.Resource(r).String(), In: time.Duration(h) * s.grid.step, Probability: found}
			}
		}
	}
	return out
}

// describeBurst says why a host has no risk although its outlook has contention; empty: that is not so.
func (s *source) describeBurst() string {
	for i := 0; s.outlook.Resource != "" && i < len(s.h.VMs); i++ {
		if vm := &s.h.VMs[i]; vm.Observed.CPU.Now.Burst {
			return "; the forecast of contention follows a burst of " + vm.displayName() + ", which is not expected to last"
		}
	}
	return ""
}

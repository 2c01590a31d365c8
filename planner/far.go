package planner

import (
	"math"
	"slices"

	"headroom/planner/internal/risk"
	"headroom/predict"
)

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
	return HostForecast(far)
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
	far := vm.withFarForecasts(timeGrid{vm.Far.CPU.Step, len(vm.Far.CPU.Steps)})
	return newFarDemand(far.demands())
}

// withFarForecasts returns the VM with its far forecasts in the place of the near ones.
func (vm VM) withFarForecasts(g timeGrid) VM {
	vm.CPU, vm.Mem = farOrHeld(&vm.Far.CPU, &vm.CPU, g), farOrHeld(&vm.Far.Mem, &vm.Mem, g)
	vm.Disk, vm.Network = farOrHeld(&vm.Far.Disk, &vm.Disk, g), farOrHeld(&vm.Far.Network, &vm.Network, g)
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
func newFarDemand(d [risk.Resources]*Demand) *FarDemand {
	for r := range d {
		if d[r] != nil {
			d[r] = new(d[r].mapValues(roundToThreeDigits))
		}
	}
	return &FarDemand{CPU: *d[risk.CPU], Mem: d[risk.Memory], Disk: d[risk.Disk], Network: d[risk.Network]}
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

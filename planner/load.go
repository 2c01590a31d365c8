package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/planner/internal/risk"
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
func whyAnyInvalid(demand [risk.Resources]*Demand, far *FarDemand) string {
	for r, day := range far.demands() {
		if why := cmp.Or(demand[r].whyInvalid(), prefixed("the next day: ", day.whyInvalid())); why != "" {
			return risk.Resource(r).String() + ": " + why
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

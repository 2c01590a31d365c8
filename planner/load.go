package planner

import (
	"fmt"
	"math"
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
	highest := d.Peak[levels-1]
	for _, q := range d.Steps {
		highest = max(highest, q[levels-1])
	}
	if highest <= top {
		return d
	}
	d.Peak = clipQuantiles(d.Peak, top)
	steps := make([]predict.Quantiles, len(d.Steps))
	for h, q := range d.Steps {
		steps[h] = clipQuantiles(q, top)
	}
	d.Steps = steps
	return d
}

func clipQuantiles(q predict.Quantiles, top float64) predict.Quantiles {
	for i := range q {
		q[i] = min(q[i], top)
	}
	return q
}

// ConstantDemand returns a demand of exactly v at any time.
func ConstantDemand(v float64) Demand {
	var q predict.Quantiles
	for i := range q {
		q[i] = v
	}
	return Demand{Peak: q}
}

// whyAnyInvalid says what is wrong with the demand for any resource; empty: nothing.
func whyAnyInvalid(demand [risk.Resources]*Demand) string {
	for r, d := range demand {
		if d == nil {
			continue
		}
		if why := d.whyInvalid(); why != "" {
			return risk.Resource(r).String() + ": " + why
		}
	}
	return ""
}

// whyInvalid says what is wrong with a demand; empty: nothing.
func (d *Demand) whyInvalid() string {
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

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

// stepSum is the distribution of a sum of demands in one step. It is kept as sums, so
// that a VM can be added or removed in constant time.
//
// A quantile of the sum is the sum of the medians, plus the part of the skewness that
// does not cancel, plus the deviations d from the median, combined as
// sqrt((1-rho) sum d^2 + rho (sum d)^2). This is exact for one VM, for normal demands
// with correlation rho, and for rho = 1. It never falls when a demand is added.
type stepSum struct {
	med, skew, skew2 float64
	dev, dev2        [levels]float64
}

func (s *stepSum) add(q *predict.Quantiles, sign float64) {
	med := q[0]
	skew := max(0, mean(q)-med)
	s.med += sign * med
	s.skew += sign * skew
	s.skew2 += sign * skew * skew
	for i := range q {
		d := q[i] - med
		s.dev[i] += sign * d
		s.dev2[i] += sign * d * d
	}
}

// median returns the median of the sum. Removals leave rounding errors, so it is kept
// from becoming negative.
func (s *stepSum) median() float64 {
	c := s.med + s.skew - math.Sqrt(max(0, s.skew2))
	return max(0, c)
}

func (s *stepSum) deviation(i int, rho float64) float64 {
	v := (1-rho)*max(0, s.dev2[i]) + rho*s.dev[i]*s.dev[i]
	return math.Sqrt(v)
}

func (s *stepSum) quantiles(rho float64) predict.Quantiles {
	var q predict.Quantiles
	c := s.median()
	for i := range q {
		q[i] = c + s.deviation(i, rho)
		if i > 0 {
			q[i] = max(q[i], q[i-1])
		}
	}
	return q
}

// load is the joint distribution of several demands.
type load struct {
	grid  timeGrid
	rho   float64
	steps []stepSum
	// peak adds up how far each peak lies above the highest median of its own steps.
	// Adding up the peaks themselves would assume that all VMs peak together.
	peak stepSum
}

func newLoad(g timeGrid) *load {
	return &load{grid: g, rho: assumedCorrelation, steps: make([]stepSum, g.n)}
}

// quantilesAt returns the demand in step h of g. A demand on another grid counts with
// its peak in every step, which is never too low.
func (d *Demand) quantilesAt(g timeGrid, h int) *predict.Quantiles {
	if d.Step == g.step && h < len(d.Steps) {
		return &d.Steps[h]
	}
	return &d.Peak
}

// copyFrom makes l a copy of o. Both must have the same grid.
func (l *load) copyFrom(o *load) {
	copy(l.steps, o.steps)
	l.peak, l.rho = o.peak, o.rho
}

func (l *load) add(d *Demand)    { l.addSigned(d, 1) }
func (l *load) remove(d *Demand) { l.addSigned(d, -1) }

func (l *load) addSigned(d *Demand, sign float64) {
	top := 0.0
	for h := range l.steps {
		q := d.quantilesAt(l.grid, h)
		l.steps[h].add(q, sign)
		top = max(top, q[0])
	}
	if l.grid.n == 0 {
		top = d.Peak[0]
		l.peak.med += sign * top
	}
	for i, v := range d.Peak {
		e := max(0, v-top)
		l.peak.dev[i] += sign * e
		l.peak.dev2[i] += sign * e * e
	}
}

// peakQuantiles is the distribution of the highest demand over the horizon.
func (l *load) peakQuantiles() predict.Quantiles {
	top := max(0, l.peak.med)
	var floor, q predict.Quantiles
	for h := range l.steps {
		top = max(top, l.steps[h].median())
		for i, v := range l.steps[h].quantiles(l.rho) {
			floor[i] = max(floor[i], v)
		}
	}
	for i := range q {
		q[i] = max(floor[i], top+l.peak.deviation(i, l.rho))
		if i > 0 {
			q[i] = max(q[i], q[i-1])
		}
	}
	return q
}

func (l *load) toDemand() Demand {
	d := Demand{Step: l.grid.step, Steps: make([]predict.Quantiles, l.grid.n), Peak: l.peakQuantiles()}
	for h := range l.steps {
		d.Steps[h] = l.steps[h].quantiles(l.rho)
	}
	return d
}

// quantilesAt returns the distribution in step h.
func (l *load) quantilesAt(h int) predict.Quantiles { return l.steps[h].quantiles(l.rho) }

// highestMean is the highest mean of any step.
func (l *load) highestMean() float64 {
	if l.grid.n == 0 {
		q := l.peakQuantiles()
		return mean(&q)
	}
	top := 0.0
	for h := range l.steps {
		q := l.quantilesAt(h)
		top = max(top, mean(&q))
	}
	return top
}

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

package predict

import (
	"fmt"
	"math"
	"slices"
)

// Sum returns the distribution of the sum of several series, for each step and for the
// peak. residualCorrelation returns the correlation of the forecast errors of series i
// and j, within -1 and 1; nil means that they are independent.
// It is a RunningSum with the mean of these correlations, weighted by the spread of the series.
//
// The sum is Ready when all parts are ready and have the same steps. Otherwise Why names
// the first part that does not. A sum of nothing is not Ready.
func Sum(fs []Forecast, residualCorrelation func(i, j int) float64) Forecast {
	out := Forecast{Peak: unknownQuantiles(), Method: "sum", Skill: math.NaN(), Coverage: math.NaN(), PeakCoverage: math.NaN()}
	if len(fs) == 0 {
		out.Why = "no series to sum"
		return out
	}
	out.Step = fs[0].Step
	out.Observed = fs[0].Observed
	for i, f := range fs {
		if !f.Ready && out.Why == "" {
			out.Why = fmt.Sprintf("series %d of %d is not ready: %s", i+1, len(fs), f.Why)
		}
		if f.Step != out.Step || len(f.Steps) != len(fs[0].Steps) || len(f.Steps) == 0 || !f.Peak.Known() {
			out.Why = fmt.Sprintf("series %d of %d has other steps: %d of %v, not %d of %v: %s",
				i+1, len(fs), len(f.Steps), f.Step, len(fs[0].Steps), out.Step, f.Why)
			return out
		}
		out.Observed = min(out.Observed, f.Observed)
		out.Missing = max(out.Missing, f.Missing)
	}
	out.Ready = out.Why == ""
	sum := NewRunningSum(len(fs[0].Steps), meanCorrelation(fs, residualCorrelation))
	for i := range fs {
		sum.Add(fs[i].Steps, &fs[i].Peak, 1)
	}
	out.Steps, out.Peak = sum.Steps(), sum.Peak()
	return out
}

// meanCorrelation returns the one correlation that gives the sum the same spread. NaN counts as 0.
func meanCorrelation(fs []Forecast, correlation func(i, j int) float64) float64 {
	spread := func(i int) float64 { return fs[i].Steps[0][highestLevel] - fs[i].Steps[0][0] + 1e-12 }
	sum, weights := 0.0, 0.0
	for i := 1; correlation != nil && i < len(fs); i++ {
		for j := range i {
			weights += spread(i) * spread(j)
			if r := correlation(i, j); !math.IsNaN(r) {
				sum += min(max(r, -1), 1) * spread(i) * spread(j)
			}
		}
	}
	if !(weights > 0) {
		return 0
	}
	return sum / weights
}

// RunningSum is the distribution of a sum of series, in each step and at its peak. A series can be
// added or removed in a time that does not depend on their number.
//
// Medians are added, and the distances of the quantiles from them are combined like standard
// deviations, as is the distance of the mean. That is exact for one series, for normal ones and for
// full correlation. With a correlation of 0 or more, no quantile falls when a series is added.
type RunningSum struct {
	correlation float64
	steps       []stepSum
	// peak adds up how far each peak lies above the highest median of its own steps. Adding up the
	// peaks themselves would assume that all series peak together.
	peak stepSum
}

type stepSum struct {
	median float64
	skew   distances // of the means from the medians
	levels [len(Levels)]distances
}

type distances struct{ sum, squares float64 }

func (d *distances) addSigned(x, sign float64) {
	d.sum, d.squares = d.sum+sign*x, d.squares+sign*x*x
}

// combine returns the distance of the sum. Removals leave rounding errors, so its square may be negative.
func (d *distances) combine(correlation float64) float64 {
	return math.Sqrt(max(0, (1-correlation)*d.squares+correlation*d.sum*d.sum))
}

// NewRunningSum returns an empty sum of series whose forecast errors have one correlation. Without
// steps it adds up only peaks.
func NewRunningSum(steps int, correlation float64) *RunningSum {
	return &RunningSum{correlation: correlation, steps: make([]stepSum, steps)}
}

// Clone returns a copy.
func (s *RunningSum) Clone() *RunningSum {
	return &RunningSum{correlation: s.correlation, steps: slices.Clone(s.steps), peak: s.peak}
}

// Add adds a series, or with sign -1 removes it. In the steps that it lacks it counts with its peak,
// which is never too low.
func (s *RunningSum) Add(steps []Quantiles, peak *Quantiles, sign float64) {
	highest := 0.0
	for h := range s.steps {
		q, sum := peak, &s.steps[h]
		if h < len(steps) {
			q = &steps[h]
		}
		sum.median, highest = sum.median+sign*q[0], max(highest, q[0])
		sum.skew.addSigned(max(0, q.Mean()-q[0]), sign)
		for i := range q {
			sum.levels[i].addSigned(q[i]-q[0], sign)
		}
	}
	if len(s.steps) == 0 {
		highest = peak[0]
		s.peak.median += sign * highest
	}
	for i, v := range peak {
		s.peak.levels[i].addSigned(max(0, v-highest), sign)
	}
}

// Step returns the distribution in step h.
func (s *RunningSum) Step(h int) Quantiles {
	sum := &s.steps[h]
	return s.spreadAround(sum.median+sum.skew.sum-sum.skew.combine(s.correlation), sum)
}

// Steps returns the distributions of all steps.
func (s *RunningSum) Steps() []Quantiles {
	out := make([]Quantiles, len(s.steps))
	for h := range out {
		out[h] = s.Step(h)
	}
	return out
}

// Peak returns the distribution of the highest value of all steps.
func (s *RunningSum) Peak() Quantiles {
	var floor Quantiles
	for h := range s.steps {
		q := s.Step(h)
		floor.raiseTo(&q)
	}
	q := s.spreadAround(max(s.peak.median, floor[0]), &s.peak)
	q.raiseTo(&floor)
	return q
}

func (s *RunningSum) spreadAround(median float64, sum *stepSum) (q Quantiles) {
	for i := range q {
		q[i] = max(q[max(0, i-1)], max(0, median)+sum.levels[i].combine(s.correlation))
	}
	return q
}

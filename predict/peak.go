package predict

import (
	"math"

	"gonum.org/v1/gonum/stat/distuv"
)

// peakCalibration derives the distribution of the peak from the quantiles of the steps.
// It learns how far past peaks were above the highest median. While few are known, it
// assumes a number of independent normal steps.
type peakCalibration struct {
	lag     lag
	pending []float32 // highest medians whose peaks are not known yet
	seen    outcomeWindow
}

func newPeakCalibration(l lag) *peakCalibration {
	p := &peakCalibration{lag: l, pending: make([]float32, l.ringSize())}
	for i := range p.pending {
		p.pending[i] = float32(math.NaN())
	}
	return p
}

// addPeak learns from the peak of the horizon that ends at t, NaN when it is unknown.
func (p *peakCalibration) addPeak(t int64, peak float64) {
	if i, ok := p.lag.ringSlot(t); ok {
		p.seen.add(peak - float64(p.pending[i]))
	}
}

// storeMedian keeps the highest median forecast at t, NaN when there is none. Call it
// after addPeak.
func (p *peakCalibration) storeMedian(t int64, top float64) {
	if i, ok := p.lag.ringSlot(t); ok {
		p.pending[i] = float32(top)
	}
}

// peakQuantiles returns the distribution of the peak, given those of the steps.
func (p *peakCalibration) peakQuantiles(steps []Quantiles, tables *peakTables) Quantiles {
	top := highestMedian(steps)
	q := p.quantilesAbove(top, tables.normalPeak(steps, top))
	// The peak is no lower than any single step.
	for i := range steps {
		q.raiseTo(&steps[i])
	}
	q.makeValid()
	return q
}

// quantilesAbove returns the distribution of the peak when the highest median is top, and
// prior is what lies above top as long as no peaks are known.
func (p *peakCalibration) quantilesAbove(top float64, prior Quantiles) Quantiles {
	q := prior
	p.seen.blendIntoPrior(&q, p.lag.outcomeWeight())
	for i := range q {
		q[i] += top
	}
	return q
}

func highestMedian(steps []Quantiles) float64 {
	top := 0.0
	for i := range steps {
		if steps[i][0] > top {
			top = steps[i][0]
		}
	}
	return top
}

// peakTables holds the standard normal quantiles, at Levels, of the maximum of m
// independent steps, for every m.
type peakTables []Quantiles

func newPeakTables(horizon int) *peakTables {
	t := allPeakTables[:max(horizon, 2)+1]
	return &t
}

// allPeakTables is shared by all forecasters, and never changes.
var allPeakTables = func() peakTables {
	t := make(peakTables, maxHorizon+1)
	for m := range t {
		for i, p := range Levels {
			t[m][i] = distuv.UnitNormal.Quantile(math.Pow(p, 1/float64(max(m, 1))))
		}
	}
	return t
}()

// inverseNormalQuantiles is 1/normalQuantiles, and 0 for the median.
var inverseNormalQuantiles = func() (out Quantiles) {
	for l := 1; l < len(normalQuantiles); l++ {
		out[l] = 1 / normalQuantiles[l]
	}
	return out
}()

// normalPeak returns the distribution of the peak above top if the steps were normal.
// Steps whose spread does not grow with the horizon count as independent. If the spread
// grows like that of a random walk, the peak is that of about two independent steps.
func (t *peakTables) normalPeak(steps []Quantiles, top float64) Quantiles {
	n := len(steps)
	first, last := smallestSpread(&steps[0]), smallestSpread(&steps[n-1])
	m := float64(n)
	if last > 0 {
		m = min(max(2, m*(first/last)*(first/last)), m)
	}
	m = min(max(m, 1), float64(len(*t)-1))
	z, lowest := &(*t)[int(m+0.5)], math.Inf(-1)
	out := Quantiles{lowest, lowest, lowest, lowest, lowest}
	for h := range steps {
		median, sigma := steps[h][0], smallestSpread(&steps[h])
		for i := range out {
			if v := median + sigma*z[i]; v > out[i] {
				out[i] = v
			}
		}
	}
	for i := range out {
		out[i] -= top
	}
	return out
}

// smallestSpread returns the smallest standard deviation that any level implies. A few large
// errors in the tail do not say how far apart ordinary steps are, and neither does the gap
// between two levels of demand.
func smallestSpread(q *Quantiles) float64 {
	z := &inverseNormalQuantiles
	return min((q[1]-q[0])*z[1], (q[2]-q[0])*z[2], (q[3]-q[0])*z[3], (q[4]-q[0])*z[4])
}

package predict

import "math"

// pointForecast gives quantiles to a method that forecasts single values. At each scored
// horizon it keeps the errors of past forecasts and takes the quantiles of them. While
// few errors are known, it mixes them with a normal distribution of the standard
// deviation that the method itself expects.
type pointForecast struct {
	s       *series
	lags    []lag
	pending [][]float32     // for each lag: points whose outcomes are not known yet, NaN where none
	seen    []outcomeWindow // for each lag: past errors
	points  []float64       // present forecast of each step
	sigma   []float64       // standard deviation of each step's error, as the method expects it
	ready   bool            // there is a forecast
}

func newPointForecast(s *series, lags []lag) *pointForecast {
	p := &pointForecast{s: s, lags: lags, seen: make([]outcomeWindow, len(lags)),
		points: make([]float64, s.horizon), sigma: make([]float64, s.horizon)}
	for _, l := range lags {
		ring := make([]float32, l.ringSize())
		for i := range ring {
			ring[i] = float32(math.NaN())
		}
		p.pending = append(p.pending, ring)
	}
	return p
}

// forgetErrors is for a method that has changed its model.
func (p *pointForecast) forgetErrors() {
	for a := range p.pending {
		p.seen[a] = outcomeWindow{}
		for i := range p.pending[a] {
			p.pending[a][i] = float32(math.NaN())
		}
	}
}

// recordErrors takes the errors of the points whose outcomes are known now, and keeps the
// present points. Call it at the end of Observe, when points, sigma and ready are set.
func (p *pointForecast) recordErrors() {
	y := p.s.stepMean(0)
	for a, l := range p.lags {
		i, ok := l.ringSlot(p.s.t)
		if !ok {
			continue
		}
		p.seen[a].add(y - float64(p.pending[a][i])) // add ignores NaN
		p.pending[a][i] = float32(math.NaN())
		if p.ready {
			p.pending[a][i] = float32(p.points[l.steps-1])
		}
	}
}

// writeQuantiles sets dst to the present forecast of the next len(dst) steps. Between
// scored horizons the errors are interpolated.
func (p *pointForecast) writeQuantiles(dst []Quantiles) bool {
	if !p.ready {
		return false
	}
	var below, above Quantiles
	var median float64
	from, to, a := 0, 0, -1
	for h := 1; h <= len(dst); h++ {
		if h > to && a < len(p.lags)-1 {
			a++
			below, from = above, to
			p.writeErrorQuantiles(a, &above)
			to = p.lags[a].steps
			if a == 0 {
				below, from, median = above, to-1, above[0]
			}
			// Only the errors one step ahead correct the median. They show whether a series
			// is skewed just as well, and do not correct for a shift of the level long
			// after it.
			above[0] = median
		}
		share := 1.0
		if h < to {
			share = float64(h-from) / float64(to-from)
		}
		q, point := &dst[h-1], p.points[min(h, len(p.points))-1]
		for i := range q {
			q[i] = point + below[i] + share*(above[i]-below[i])
		}
		q.makeValid()
	}
	return true
}

// writeErrorQuantiles sets q to the distribution of the error at scored horizon a.
func (p *pointForecast) writeErrorQuantiles(a int, q *Quantiles) {
	l := &p.lags[a]
	sigma := p.sigma[l.steps-1]
	for i := range q {
		q[i] = normalQuantiles[i] * sigma
	}
	p.seen[a].blendIntoPrior(q, l.outcomeWeight())
}

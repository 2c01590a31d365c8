package predict

import (
	"encoding/json"
	"fmt"
	"math"
)

// Levels are the probabilities of the five quantiles of every forecast.
var Levels = [5]float64{0.5, 0.75, 0.9, 0.95, 0.99}

// normalQuantiles holds the standard normal quantile at each of Levels.
var normalQuantiles = Quantiles{0, 0.6744897501960817, 1.2815515655446004, 1.6448536269514722, 2.3263478740408408}

// Quantiles are the values at Levels, in the unit of the series. In a Forecast they are
// never negative and never decrease.
type Quantiles [5]float64

// unknownQuantiles returns a distribution of which nothing is known.
func unknownQuantiles() Quantiles {
	nan := math.NaN()
	return Quantiles{nan, nan, nan, nan, nan}
}

// Known says whether the quantiles are numbers.
func (q Quantiles) Known() bool {
	for _, v := range q {
		if math.IsNaN(v) {
			return false
		}
	}
	return true
}

// MarshalJSON writes an array of five numbers. An unknown one is null, because JSON has
// no NaN.
func (q Quantiles) MarshalJSON() ([]byte, error) {
	var out [5]*float64
	for i := range q {
		out[i] = numberOrNil(q[i])
	}
	return json.Marshal(out)
}

// UnmarshalJSON reads what MarshalJSON wrote. It refuses quantiles that are negative or
// that decrease.
func (q *Quantiles) UnmarshalJSON(data []byte) error {
	var in []*float64
	if err := json.Unmarshal(data, &in); err != nil {
		return fmt.Errorf("predict: quantiles: %w", err)
	}
	if len(in) != len(q) {
		return fmt.Errorf("predict: quantiles: %d values, want %d", len(in), len(q))
	}
	last := 0.0
	for i, v := range in {
		if v == nil {
			q[i] = math.NaN()
			continue
		}
		if *v < last {
			return fmt.Errorf("predict: quantiles: value %g at level %g is below %g", *v, Levels[i], last)
		}
		q[i], last = *v, *v
	}
	return nil
}

// numberOrNil returns nil for a number that JSON cannot represent.
func numberOrNil(v float64) *float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return nil
	}
	return &v
}

// makeValid makes q a distribution of demand: finite, not negative and not decreasing.
func (q *Quantiles) makeValid() {
	last := 0.0
	for i, v := range q {
		if !(v >= last) { // also NaN
			v = last
		}
		if v > maxDemand {
			v = maxDemand
		}
		q[i], last = v, v
	}
}

// pinballLoss returns the mean quantile loss of q when y happened, in the unit of y.
// Lower is better. It is a proper score: the true quantiles make its mean smallest
// (Koenker and Bassett 1978).
func pinballLoss(q *Quantiles, y float64) float64 {
	var sum float64
	for i, v := range q {
		if y >= v {
			sum += Levels[i] * (y - v)
		} else {
			sum += (1 - Levels[i]) * (v - y)
		}
	}
	return sum / float64(len(q))
}

// raiseTo raises each quantile that is below that of r.
func (q *Quantiles) raiseTo(r *Quantiles) {
	for i := range q {
		if r[i] > q[i] || math.IsNaN(r[i]) { // as max, which is much slower
			q[i] = r[i]
		}
	}
}

// quantileSum finds the quantiles of weighted values that are added in ascending order.
type quantileSum struct {
	total     float64 // of all weights; set it first
	sum, from float64 // weight so far, and up to the middle of the last value
	last      float64
	level     int
	found     Quantiles
}

// add takes the next value. A level is reached when the sum of the weights reaches it.
// Between neighbours it is interpolated.
func (s *quantileSum) add(value, weight float64) {
	if s.sum == 0 {
		s.last = value
	}
	to := s.sum + weight/2
	for s.level < len(s.found) && to >= Levels[s.level]*s.total {
		share := max(0, (Levels[s.level]*s.total-s.from)/(to-s.from))
		s.found[s.level] = s.last + share*(value-s.last)
		s.level++
	}
	s.sum, s.last, s.from = s.sum+weight, value, to
}

// quantiles returns the quantiles of all values.
func (s *quantileSum) quantiles() Quantiles {
	for ; s.level < len(s.found); s.level++ {
		s.found[s.level] = s.last
	}
	s.found.makeValid()
	return s.found
}

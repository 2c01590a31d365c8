package predict

import (
	"bytes"
	"math"
	"slices"
)

// outcomeWindowSize is the number of outcomes that are kept: enough for a 0.99 quantile,
// and little memory for hundreds of series.
const outcomeWindowSize = 128

// outcomeWindow holds the last outcomes, in order of arrival and sorted. float32 halves
// the memory, and its rounding is far below the noise of any demand.
type outcomeWindow struct {
	ring      []float32
	sorted    []uint8 // places in ring, by value
	next      int
	quantiles Quantiles // at Levels, if cached
	cached    bool
}

func (w *outcomeWindow) len() int { return len(w.sorted) }

// add takes an outcome and drops the oldest one when the window is full. It ignores NaN.
func (w *outcomeWindow) add(v float64) {
	f := float32(v)
	if math.IsNaN(v) || math.IsInf(float64(f), 0) {
		return
	}
	w.cached = false
	slot := w.next
	if len(w.ring) < outcomeWindowSize {
		slot = len(w.ring)
		w.ring = append(w.ring, f)
	} else {
		oldest := bytes.IndexByte(w.sorted, uint8(slot))
		w.sorted = append(w.sorted[:oldest], w.sorted[oldest+1:]...)
		w.ring[slot] = f
		w.next = (w.next + 1) % outcomeWindowSize
	}
	w.sorted = slices.Insert(w.sorted, w.findRank(f), uint8(slot))
}

// findRank returns the rank of the first value that is not below a. It is a binary search without jumps: no processor
// can predict them.
func (w *outcomeWindow) findRank(a float32) (rank int) {
	for n := uint(len(w.sorted)); n > 0; n /= 2 {
		below := 0
		if w.ring[w.sorted[rank+int((n-1)/2)]] < a {
			below = 1
		}
		rank += -below & int((n+1)/2)
	}
	return rank
}

// quantile returns the conformal quantile: the value of rank p*(n+1), interpolated, and
// at most the largest one. The window must not be empty.
func (w *outcomeWindow) quantile(p float64) float64 {
	rank := p*float64(len(w.sorted)+1) - 1
	if rank <= 0 {
		return float64(w.ring[w.sorted[0]])
	}
	i := int(rank)
	if i >= len(w.sorted)-1 {
		return float64(w.ring[w.sorted[len(w.sorted)-1]])
	}
	lo, hi := float64(w.ring[w.sorted[i]]), float64(w.ring[w.sorted[i+1]])
	return lo + (rank-float64(i))*(hi-lo)
}

// priorWeight is how many independent outcomes the distribution that a method expects is
// worth.
const priorWeight = 5

// blendIntoPrior mixes the quantiles of the outcomes into those that were expected. The
// more outcomes are known, the less the expected ones count.
func (w *outcomeWindow) blendIntoPrior(prior *Quantiles, independent float64) {
	n := float64(w.len()) * independent
	if w.len() == 0 {
		return
	}
	if !w.cached {
		for i, p := range Levels {
			w.quantiles[i] = w.quantile(p)
		}
		w.cached = true
	}
	share := n / (n + priorWeight)
	for i, q := range &w.quantiles {
		prior[i] += share * (q - prior[i])
	}
}

// runningMoments is a mean and a variance with exponential forgetting. While few values
// are known, they are the plain ones.
type runningMoments struct {
	n, mean, variance float64
}

// add takes v. The memory is about size values long.
func (r *runningMoments) add(v, size float64) {
	r.n = min(r.n+1, size)
	d := v - r.mean
	r.mean += d / r.n
	r.variance += (d*(v-r.mean) - r.variance) / r.n
}

// addBounded takes a squared error and limits it to nine times the mean one. A single
// jump says little about the noise around it. The windows of outcomes learn from jumps
// instead.
func (r *runningMoments) addBounded(v, size float64) {
	if r.n >= 8 {
		v = min(v, 9*r.mean)
	}
	r.add(v, size)
}

func (r *runningMoments) sd() float64 { return math.Sqrt(max(r.variance, 0)) }

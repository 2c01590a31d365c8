package predict

import (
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
	sorted    []float32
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
	if len(w.ring) < outcomeWindowSize {
		to, _ := w.findRanks(f, f)
		w.ring = append(w.ring, f)
		w.sorted = slices.Insert(w.sorted, to, f)
		return
	}
	// Move what lies between the oldest value and the place of the new one.
	from, to := w.findRanks(w.ring[w.next], f)
	if from < to {
		to--
		copy(w.sorted[from:to], w.sorted[from+1:to+1])
	} else {
		copy(w.sorted[to+1:from+1], w.sorted[to:from])
	}
	w.sorted[to] = f
	w.ring[w.next] = f
	w.next = (w.next + 1) % outcomeWindowSize
}

// findRanks returns the index of the first value that is not below a, and the same for b. These are binary
// searches without the checks for NaN in slices.BinarySearch, and without jumps: no processor can
// predict them. It works on both at once.
func (w *outcomeWindow) findRanks(a, b float32) (ofA, ofB int) {
	for n := uint(len(w.sorted)); n > 0; n /= 2 {
		middle, step := int((n-1)/2), int((n+1)/2)
		belowA, belowB := 0, 0
		if w.sorted[ofA+middle] < a {
			belowA = 1
		}
		if w.sorted[ofB+middle] < b {
			belowB = 1
		}
		ofA, ofB = ofA+(-belowA&step), ofB+(-belowB&step)
	}
	return ofA, ofB
}

// quantile returns the conformal quantile: the value of rank p*(n+1), interpolated, and
// at most the largest one. The window must not be empty.
func (w *outcomeWindow) quantile(p float64) float64 {
	rank := p*float64(len(w.sorted)+1) - 1
	if rank <= 0 {
		return float64(w.sorted[0])
	}
	i := int(rank)
	if i >= len(w.sorted)-1 {
		return float64(w.sorted[len(w.sorted)-1])
	}
	lo, hi := float64(w.sorted[i]), float64(w.sorted[i+1])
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

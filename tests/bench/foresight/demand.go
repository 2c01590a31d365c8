package main

import (
	"math"

	"headroom/planner/simulate"
)

// demand is what a VM needs in one second, in cores. The time is in seconds since 1970, so
// that midnight is a multiple of day. Any second can be asked for at any time, and the same
// second always gives the same value.
type demand func(at int64) float64

// Lengths of time in seconds.
const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour
)

// steady is a demand that varies by a few percent around a level.
func steady(cores float64, seed uint64) demand {
	const slow, fast = 0.08, 0.07 // shares of the level
	return func(at int64) float64 {
		from, to := randomAt(seed, at/minute), randomAt(seed, at/minute+1)
		drift := from + (to-from)*float64(at%minute)/minute
		return cores * (1 + slow*drift + fast*randomAt(seed^fastNoise, at))
	}
}

const fastNoise = 0x5bd1e995 // tells the seed of one noise from that of another

// randomAt returns a random number between -1 and 1 that depends on its arguments alone.
func randomAt(seed uint64, n int64) float64 {
	x := seed*0x9e3779b97f4a7c15 + uint64(n)*0xd1342543de82ef95 // splitmix64
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	x ^= x >> 31
	return float64(x>>11)/(1<<52) - 1
}

// plus adds demands.
func (d demand) plus(more ...demand) demand {
	return func(at int64) float64 {
		sum := d(at)
		for _, m := range more {
			sum += m(at)
		}
		return sum
	}
}

// window is a time from one second to another.
type window struct{ from, to int64 }

func (w window) has(at int64) bool { return at >= w.from && at < w.to }

// dailyJob needs some cores once a day.
type dailyJob struct {
	cores  float64
	start  int64 // seconds after midnight, on average
	varies int64 // how much earlier or later it starts
	lasts  int64
	seed   uint64
}

// on returns when the job runs on a day, counted from 1970.
func (j dailyJob) on(date int64) window {
	from := date*day + j.start + int64(math.Round(float64(j.varies)*randomAt(j.seed, date)))
	return window{from, from + j.lasts}
}

func (j dailyJob) demand(at int64) float64 {
	date := at / day
	if j.on(date).has(at) || j.on(date-1).has(at) { // the last one may run past midnight
		return j.cores
	}
	return 0
}

// during needs some cores within each window.
func during(cores float64, windows ...window) demand {
	return func(at int64) float64 {
		for _, w := range windows {
			if w.has(at) {
				return cores
			}
		}
		return 0
	}
}

// rise climbs to some cores within the window, and stays there.
func rise(cores float64, w window) demand {
	return func(at int64) float64 {
		return cores * min(1, max(0, float64(at-w.from)/float64(w.to-w.from)))
	}
}

// dayCurve is steady, but a third higher in the afternoon and a third lower at night.
func dayCurve(cores float64, seed uint64) demand {
	noisy := steady(cores, seed)
	return func(at int64) float64 {
		return noisy(at) * (1 - math.Cos(2*math.Pi*float64(at%day-3*hour)/day)/3)
	}
}

// bursts needs some cores for 45 s, once in every period at another time. Demands with the same
// seed and period burst together.
func bursts(cores float64, period int64, seed uint64) demand {
	return func(at int64) float64 {
		n := at / period
		start := n*period + int64((1+randomAt(seed, n))/2*float64(period-burstLength))
		if (window{start, start + burstLength}).has(at) {
			return cores
		}
		return 0
	}
}

const burstLength = 45 // s

// mean is the mean demand of the window, from a value every ten seconds.
func (d demand) mean(w window) float64 {
	sum, n := 0.0, 0
	for at := w.from; at < w.to; at += 10 {
		sum += d(at)
		n++
	}
	return sum / float64(max(1, n))
}

// peak is what the agent's history keeps beside the mean of a window.
func (d demand) peak(w window) float64 {
	var samples []float64
	for at := w.from; at < w.to; at++ {
		samples = append(samples, d(at))
	}
	return simulate.PeakOf(samples)
}

package vms

import (
	"math"
	"time"
)

// interpolator turns readings that are seconds apart into a line. A forecaster would take each step of a
// staircase for a jump, and see no rise.
type interpolator struct {
	previous, latest float64
	readAt           time.Time
	interval         time.Duration
}

func (i *interpolator) set(now time.Time, value float64, interval time.Duration) {
	previous := i.valueAt(now)
	if i.readAt.IsZero() || math.IsNaN(previous) {
		previous = value
	}
	*i = interpolator{previous: previous, latest: value, readAt: now, interval: interval}
}

// valueAt reaches the latest reading when the next one is due.
func (i *interpolator) valueAt(now time.Time) float64 {
	elapsed := max(0, now.Sub(i.readAt))
	if elapsed >= i.interval {
		return i.latest
	}
	return i.previous + (i.latest-i.previous)*elapsed.Seconds()/i.interval.Seconds()
}

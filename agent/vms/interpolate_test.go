package vms

import (
	"math"
	"testing"
	"time"
)

func TestInterpolator(t *testing.T) {
	var line interpolator
	now := time.Now()
	for _, c := range []struct{ reading, halfway float64 }{{10, 10}, {20, 15}, {0, 10}, {math.NaN(), math.NaN()}, {8, 8}} {
		line.set(now, c.reading, 4*time.Second)
		if got := line.valueAt(now.Add(2 * time.Second)); got != c.halfway && !(math.IsNaN(got) && math.IsNaN(c.halfway)) {
			t.Errorf("halfway to %g: got %g, want %g", c.reading, got, c.halfway)
		}
		now = now.Add(4 * time.Second)
	}
}

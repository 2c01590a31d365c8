package vms

import (
	"math"
	"testing"
	"time"
)

func TestOnlyASteadyClimbIsContinued(t *testing.T) {
	for name, c := range map[string]struct {
		readings []float64
		want     float64
	}{
		"ramp after an earlier one": {[]float64{10, 20, 30, 40, 3, 4, 5, 6, 7, 8, 9, 10, 11}, 16},
		"step":                      {[]float64{3, 3, 3, 3, 7, 11, 11, 11, 11}, 0},
		"slight":                    {[]float64{93, 94, 95, 96, 97, 98, 99, 100}, 0},
		"idle":                      {make([]float64, 9), 0},
		"gap":                       {[]float64{3, 4, 5, math.NaN(), 7, 8, 9, 10, 11}, 0},
	} {
		var meter climbMeter
		for i, reading := range c.readings {
			meter.observe(time.Unix(1.8e9+5*int64(i), 0), reading)
		}
		if got := meter.findRise(); !(math.Abs(got-c.want) < 0.01) {
			t.Errorf("%s: got %g, want %g", name, got, c.want)
		}
	}
}

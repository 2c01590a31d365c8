package vms

import (
	"slices"
	"time"

	"gonum.org/v1/gonum/stat"

	"headroom/predict"
)

// A disk copy needs spare capacity on the very device that is filling up, so it must begin early. The forecasters
// report only a rise that is unusual for the VM, which a repeated one is not. So for disks, any steady climb counts.

const (
	climbWindow      = 42 * time.Second
	minClimbReadings = 6
	// A line must explain minClimbFit of the variance. It explains less of a step's.
	minClimbFit = 0.9
	// minClimbShare of the latest reading is the least climb within the window.
	minClimbShare = 0.25
	// climbFactor times the climb so far is expected to follow.
	climbFactor = 2
)

// climbMeter has the readings of the last climbWindow.
type climbMeter struct{ seconds, values []float64 }

func (m *climbMeter) observe(now time.Time, value float64) {
	second := float64(now.UnixMilli()) / 1000
	m.seconds, m.values = append(m.seconds, second), append(m.values, value)
	first := slices.IndexFunc(m.seconds, func(s float64) bool { return s <= second && second-s <= climbWindow.Seconds() })
	m.seconds, m.values = slices.Delete(m.seconds, 0, first), slices.Delete(m.values, 0, first)
}

// findRise returns what a steady climb is expected to add; 0: there is none.
func (m *climbMeter) findRise() float64 {
	last := len(m.values) - 1
	if len(m.values) < minClimbReadings {
		return 0
	}
	offset, slope := stat.LinearRegression(m.seconds, m.values, nil, false)
	climb := slope * (m.seconds[last] - m.seconds[0])
	if climb > minClimbShare*m.values[last] && stat.RSquared(m.seconds, m.values, nil, offset, slope) >= minClimbFit {
		return climbFactor * climb
	}
	return 0
}

// raiseForecast lifts a forecast to the line of a steady climb, and reports whether there is one.
func (m *climbMeter) raiseForecast(f *predict.Forecast) bool {
	rise := m.findRise()
	if rise == 0 || !f.Ready {
		return false
	}
	latest := m.values[len(m.values)-1]
	raise := func(q *predict.Quantiles, share float64) {
		for level := range q {
			q[level] = max(q[level], latest+share*rise)
		}
	}
	for i := range f.Steps {
		raise(&f.Steps[i], float64(i+1)/float64(len(f.Steps)))
	}
	raise(&f.Peak, 1)
	f.Rise = max(f.Rise, rise)
	return true
}

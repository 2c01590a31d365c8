package vms

import (
	"slices"
	"time"

	"headroom/predict"
)

// weekSteps is the number of intervals of a week.
const weekSteps = 7 * 288

// Week has the predict.PastLevel of a VM's demand in each five minutes of the last week, by Resource, for memory
// the mean. The latest is last. A Week never changes, so that other goroutines may read it.
type Week struct {
	Means [resourceCount][]float32
	// BurstVariances are as predict.AddBurst returns them.
	BurstVariances [resourceCount]float32
	// isOn says that the VM ran in the latest interval.
	isOn bool
	// isUsed marks the resources whose demand has reached leastForecast.
	isUsed [resourceCount]bool
}

// withIntervals returns the week with the intervals from one time until another. Where nothing is
// known the demand is 0. The same holds for the interval in which the VM starts, because its few
// samples are those of the boot.
func (w Week) withIntervals(demand, levels *[resourceCount]map[int64]float64, from, until time.Time) *Week {
	if oldest := until.Add(-weekSteps * farInterval); from.Before(oldest) {
		from = oldest
		_, w.isOn = demand[CPU][oldest.Add(-farInterval).Unix()]
	}
	for r := range w.Means {
		w.Means[r] = slices.Clone(w.Means[r])
	}
	for at := from; at.Before(until); at = at.Add(farInterval) {
		for r, means := range w.Means {
			x := levels[r][at.Unix()]
			if !w.isOn || !(x > 0) {
				x = 0
			}
			w.isUsed[r] = w.isUsed[r] || x >= leastForecast[r]
			if x > 0 || len(means) > 0 {
				w.Means[r] = append(means[max(0, len(means)+1-weekSteps):], float32(x))
				w.BurstVariances[r] = predict.AddBurst(w.BurstVariances[r], demand[r][at.Unix()], x, len(w.Means[r]))
			}
		}
		_, w.isOn = demand[CPU][at.Unix()]
	}
	return &w
}

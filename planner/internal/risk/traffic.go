package risk

import (
	"math"
	"slices"
)

// Disk and network traffic has many spikes that come only once. If they counted as much as those of the CPU, the history
// of an idle host would keep it from relieving a full one. So the forecasts and the single steps of the history count for
// less, and the contention that most days had counts in addition. The weights were chosen on the tuning month of
// tests/bench/replay.

const (
	trafficNearSeconds = 400
	trafficLaterShare  = 0.4

	historyDays = HistorySteps / DaySteps
)

// usualDayShares is for which share of a day the contention of a usual day counts. A disk is copied too slowly to follow its
// peaks, so its placement matters more.
var usualDayShares = [Resources]float64{Disk: 0.5, Network: 0.125}

var trafficWeights = newWeights(trafficNearSeconds, trafficLaterShare)

// FindVolatility returns by which share of its limit the load on a resource has changed from one step of the last week to
// the next, on average. Of several disks or uplinks the most volatile one counts, and missing history counts as calm.
func (h *Host) FindVolatility(r Resource) (volatility float64) {
	for b := range h.Bounds() {
		if b.Resource != r {
			continue
		}

		sum, history := 0.0, b.LoadOf(&h.Demand).History
		for step := 1; step < len(history); step++ {
			sum += math.Abs(float64(history[step] - history[step-1]))
		}
		volatility = max(volatility, sum/HistorySteps/b.Limit)
	}
	return volatility
}

// sumUsualDay returns how the contention beyond a limit changes on a usual day, if sign times more is added to there.
// Each hour of that day has the median of the seven days, so only what came at that time on four of them counts.
func sumUsualDay(limit float64, there, more []float32, sign float32) (sum float64) {
	const hourSteps = DaySteps / 24

	edge := newHinge(limit, softness)
	var before, after [24][historyDays]float32
	for day := range historyDays {
		loads, added := cutDay(there, day), cutDay(more, day)
		for step, load := range loads {
			changed := load + sign*added[step]
			if load > edge.start || changed > edge.start {
				before[step/hourSteps][day] += edge.contention(load)
				after[step/hourSteps][day] += edge.contention(changed)
			}
		}
	}

	for hour := range before {
		sum += float64(findMedian(after[hour]) - findMedian(before[hour]))
	}
	return HistoryStep.Seconds() * sum
}

func findMedian(days [historyDays]float32) float32 {
	slices.Sort(days[:])
	return days[historyDays/2]
}

// cutDay returns the steps of the day that ended some days ago. Those before the history have no demand.
func cutDay(history []float32, daysAgo int) *[DaySteps]float32 {
	end := len(history) - daysAgo*DaySteps
	switch {
	case end >= DaySteps:
		return (*[DaySteps]float32)(history[end-DaySteps : end])
	case end <= 0:
		return (*[DaySteps]float32)(noDemand[:])
	}

	var day [DaySteps]float32
	copy(day[DaySteps-end:], history[:end])
	return &day
}

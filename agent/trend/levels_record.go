package trend

import (
	"math"
	"slices"

	"headroom/agent/api"
	"headroom/predict/longterm"
)

const (
	recordedWeeks = 8
	hoursPerWeek  = week * hoursPerDay
	// leastWeekShare of a week's hours must be known for its peak.
	leastWeekShare = 0.75
)

// ListPastWeeks returns what was expected of each of the last weeks, by the five before it, and what came. The oldest
// is first. Weeks end at midnight UTC, so that the list stays the same all day.
func (h History) ListPastWeeks() (weeks []api.PastWeek) {
	cores := h.listCountedCores()
	end := len(cores) - len(cores)%hoursPerDay

	var peaks []float64 // the latest first

	for ; end >= hoursPerWeek && len(peaks) <= recordedWeeks+longterm.OlderWeekCount; end -= hoursPerWeek {
		peaks = append(peaks, h.findWeeklyPeak(cores, end))
	}

	end = len(cores) - len(cores)%hoursPerDay

	for age := range min(recordedWeeks, len(peaks)-1) {
		if !(peaks[age] >= 0 && peaks[age+1] > 0) {
			continue
		}

		expected := longterm.ExpectFromPeaks(peaks[age+1:])
		weeks = append(weeks, api.PastWeek{
			From:       (h.sum.First + Hour(end-(age+1)*hoursPerWeek)).Time(),
			UsualCores: expected.Usual,
			HighCores:  expected.High,
			Cores:      peaks[age],
		})
	}

	slices.Reverse(weeks)

	return weeks
}

// findWeeklyPeak returns NaN if too little is known of the week that ends before an hour.
func (h History) findWeeklyPeak(cores api.Values, end int) float64 {
	var known []float32

	for hour := end - hoursPerWeek; hour < end; hour++ {
		if h.sum.Allocated[hour] > 0 && !h.hasGap[hour] {
			known = append(known, float32(cores[hour]))
		}
	}

	if len(known) < leastWeekShare*hoursPerWeek {
		return math.NaN()
	}

	return longterm.FindPeak(known)
}

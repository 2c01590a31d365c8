package assessment

import (
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/analysis/usage"
	"headroom/agent/units"
)

const (
	// A trend is followed for horizonFactor times as long as it was observed, up to maxHorizonDays.
	horizonFactor  = 6
	maxHorizonDays = 365
	// maxTrendDays limits the work, which grows with the square of the days.
	maxTrendDays = 120
	// minGrowthShare of its level is the least that a series must have grown.
	minGrowthShare = 0.02
)

// trend is the steady growth of a daily series.
type trend struct {
	days   int
	latest float64
	perDay float64 // 0: no steady growth
}

// fitTrend uses the median of all pairwise slopes (Theil and Sen), which ignores outliers such as a day of
// maintenance. Each third of the time must lie clearly above the one before, so a single step is no trend.
func fitTrend(daily api.Values) (t trend) {
	daily = daily[max(0, len(daily)-maxTrendDays):]
	var known, slopes api.Values
	for day, value := range daily {
		if !usage.IsKnown(value) {
			continue
		}
		known = append(known, value)
		for earlier := range day {
			slopes = append(slopes, (value-daily[earlier])/float64(day-earlier))
		}
	}
	if t.days = len(known); t.days < minDays {
		return t
	}
	t.latest = known[t.days-1]
	var thirds [3]float64
	for i := range thirds {
		thirds[i] = usage.Quantile(known[i*t.days/3:(i+1)*t.days/3], 0.5)
	}
	growth := thirds[2] - thirds[0]
	if growth > minGrowthShare*t.latest && min(thirds[1]-thirds[0], thirds[2]-thirds[1]) > growth/5 {
		t.perDay = max(0, usage.Quantile(slopes, 0.5))
	}
	return t
}

func (t trend) horizonDays() int { return min(maxHorizonDays, horizonFactor*t.days) }

// findCrossing returns when a level will reach a limit; nil: it has already, or will not within the horizon.
func (t trend) findCrossing(now time.Time, level, limit float64) *time.Time {
	days := (limit - level) / t.perDay
	if !(days > 0 && days <= float64(t.horizonDays())) {
		return nil
	}
	return new(now.Add(time.Duration(days * float64(units.Day))).UTC())
}

// FindMemoryTrend follows the allocated memory of all hosts; nil: there is too little history.
// A day counts only once every host has begun to measure, or else the rollout of the agents would look like growth.
func FindMemoryTrend(hosts []Host, now time.Time) *api.MemoryTrend {
	var out api.MemoryTrend
	var daily api.Values
	largest, firstDay := 0.0, 0
	for _, h := range hosts {
		daily = usage.AddValues(daily, h.DailyAllocated)
		firstDay = max(firstDay, slices.IndexFunc(h.DailyAllocated, usage.IsKnown))
		out.AllocatedMiB += h.AllocatedMiB
		out.CapacityMiB += h.MemoryMiB * h.Overcommit
		largest = max(largest, h.MemoryMiB*h.Overcommit)
	}
	t := fitTrend(daily[firstDay:])
	if t.days <= minDays { // its first and last day are incomplete
		return nil
	}
	out.Days, out.MiBPerDay, out.HorizonDays = t.days-1, t.perDay, t.horizonDays()
	out.FailoverMiB = out.CapacityMiB - largest
	out.FullAt = t.findCrossing(now, out.AllocatedMiB, out.CapacityMiB)
	out.FailoverAt = t.findCrossing(now, out.AllocatedMiB, out.FailoverMiB)
	return &out
}

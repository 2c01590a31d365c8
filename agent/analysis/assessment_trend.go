package analysis

import (
	"time"

	"headroom/agent/api"
	"headroom/agent/trend"
	"headroom/internal/units"
)

// findCrossing returns when a level will reach a limit; nil: it has already, or will not within the horizon.
func findCrossing(t trend.Trend, now time.Time, level, limit float64) *time.Time {
	days := (limit - level) / t.PerDay
	if !(days > 0 && days <= float64(t.HorizonDays())) {
		return nil
	}
	return new(now.Add(time.Duration(days * float64(units.Day))).UTC())
}

// findMemoryTrend follows the daily allocated memory of the cluster, as the runway does; nil: there is too little history.
func findMemoryTrend(hosts []assessedHost, history trend.History, now time.Time) *api.MemoryTrend {
	_, t := history.FitTrends()
	if t.Days < api.MinSizeDays {
		return nil
	}
	out := api.MemoryTrend{Days: t.Days, MiBPerDay: t.PerDay, HorizonDays: t.HorizonDays()}
	largest := 0.0
	for _, h := range hosts {
		out.AllocatedMiB += h.AllocatedMiB
		out.CapacityMiB += h.findAllocatable()
		largest = max(largest, h.MemoryMiB*h.Overcommit)
	}
	out.FailoverMiB = out.CapacityMiB - largest
	out.FullAt = findCrossing(t, now, out.AllocatedMiB, out.CapacityMiB)
	out.FailoverAt = findCrossing(t, now, out.AllocatedMiB, out.FailoverMiB)
	return &out
}

package runway

import (
	"cmp"

	"headroom/agent/api"
	"headroom/agent/internal/support/growth"
	"headroom/agent/units"
)

// addPool adds the trend of a storage pool that is full or grows. Where health foresees its end, that date holds.
func (in *Input) addPool(out *api.Runway, pool api.StoragePool) {
	space := &pool.Data
	t := api.RunwayTrend{Resource: api.ResourceStorage, Pool: pool.Name, Level: float64(space.UsedBytes) / units.MiB}
	if pool.Host != "" {
		t.Pool += " on " + pool.Host
	}
	switch {
	case space.IsFull:
		t.State = api.RunwayExhausted
		t.EndsAt = in.Now.UTC()
	case space.GrowthBytesPerDay == nil || *space.GrowthBytesPerDay <= 0:
		return
	case space.FullInS > 0:
		in.followPool(&t, space, api.RunwayDays)
	case out.HistoryDays < growth.TrendDays:
		return // a few days of growth say nothing about the next months
	default:
		in.followPool(&t, space, out.HorizonDays)
	}
	out.Trends = append(out.Trends, t)
}

func (in *Input) followPool(t *api.RunwayTrend, space *api.StorageSpace, horizonDays int) {
	const leastSpread = 1.15
	rate := float64(*space.GrowthBytesPerDay)
	left := cmp.Or(rate*float64(space.FullInS)/units.Day.Seconds(), float64(space.CapacityBytes-space.UsedBytes))
	t.IsSurge = space.IsSurge
	t.PerDay = rate / units.MiB
	t.Limit = t.Level + left/units.MiB
	fastest := max(rate*leastSpread, float64(space.FastestBytesPerDay))
	slowest := min(rate/leastSpread, float64(max(1, space.SlowestBytesPerDay)))
	setDates(t, in.Now, growth.Span{Earliest: left / fastest, Expected: left / rate, Latest: left / slowest}, horizonDays)
}

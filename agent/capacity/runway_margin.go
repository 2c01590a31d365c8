package capacity

import (
	"headroom/agent/api"
	"headroom/agent/trend"
	"headroom/planner"
	"headroom/planner/packing"
)

// addMarginAlone adds the growth that fits to a runway whose history is too short for a trend.
func (f *forecast) addMarginAlone(out *api.Runway) {
	if len(f.Reports) == 0 {
		return
	}

	margin := f.findMargin(f.Cluster.HasCapacity())
	if !f.IsLate() {
		out.Margin = margin
	}
}

// findMargin returns how much more of each resource the packing takes.
func (f *forecast) findMargin(hasFailover bool) *api.GrowthMargin {
	f.has, f.needs = f.Cluster.SumCapacity()
	f.needs.CPU = max(leastCores, f.needs.CPU)
	f.overloaded = f.Cluster.CountOverloaded()
	f.usualCores = trend.FindRecentLevel(f.listDaysUntilJudgedWeek(), week)
	if !hasFailover {
		return &api.GrowthMargin{}
	}

	_, ofVMs := f.Cluster.WithoutReservations().SumCapacity() // a reservation does not grow
	mib := max(1, float64(ofVMs.Memory))
	addCores := func(share float64) packing.Scenario { return f.growCPU(share * f.findCoresPerShare()) }
	addMemory := func(share float64) packing.Scenario { return packing.Scenario{MoreMemory: planner.MiB(share * mib)} }
	margin := &api.GrowthMargin{
		CPU:    f.findLargestShare(float64(f.has.CPU/f.needs.CPU-1), f.cpu, addCores),
		Memory: f.findLargestShare(float64(f.has.Memory-f.needs.Memory)/mib, f.memory, addMemory),
	}
	margin.MemoryMiB = margin.Memory * mib
	return margin
}

// listDaysUntilJudgedWeek leaves out the CPU demand of the weeks after the one that the packing has.
func (f *forecast) listDaysUntilJudgedWeek() []float64 {
	days := f.History.Cores
	if later := week * f.Expected.UsualWeek; f.Expected.IsQuiet() && later < len(days) {
		return days[:len(days)-later]
	}
	return days
}

// findLargestShare returns the growth that the cluster takes, of at most free. Only a date needs more than api.AmpleMargin.
func (f *forecast) findLargestShare(free float64, trend trend.Trend, grow func(share float64) packing.Scenario) float64 {
	fails := max(0, free)
	if trend.PerDay == 0 && fails > api.AmpleMargin {
		if f.hasCapacityAfter(grow(api.AmpleMargin)) {
			return api.AmpleMargin
		}
		fails = api.AmpleMargin
	}

	return findShareBelow(fails, func(share float64) bool { return f.hasCapacityAfter(grow(share)) })
}

// confirmMargin lowers a margin to the growth with which a what-if finds N+1 in a cluster; nil: time is up.
func confirmMargin(margin api.GrowthMargin, cluster packing.Changed, isLate func() bool) *api.GrowthMargin {
	confirm := func(share float64, grow func(share float64) packing.Scenario) float64 {
		suffices := func(share float64) bool { return !isLate() && cluster.Apply(grow(share)).HasCapacity() }
		if share == 0 || suffices(share) {
			return share
		}

		return findShareJustBelow(share, suffices)
	}

	margin.CPU = confirm(margin.CPU, func(share float64) packing.Scenario { return packing.Scenario{CPUGrowth: share} })

	if margin.Memory > 0 {
		mib := margin.MemoryMiB / margin.Memory
		addMemory := func(share float64) packing.Scenario {
			return packing.Scenario{MoreMemory: planner.MiB(share * mib)}
		}

		margin.Memory = confirm(margin.Memory, addMemory)
		margin.MemoryMiB = margin.Memory * mib
	}

	if isLate() {
		return nil
	}

	return &margin
}

// findShareBelow returns the largest share for which the capacity suffices, given one for which it fails.
func findShareBelow(fails float64, suffices func(share float64) bool) (fits float64) {
	for range searchSteps {
		share := (fits + fails) / 2
		if suffices(share) {
			fits = share
		} else {
			fails = share
		}
	}
	return fits
}

// findShareJustBelow is findShareBelow for a result that is probably near the share that fails. It is as exact.
func findShareJustBelow(fails float64, suffices func(share float64) bool) float64 {
	const parts = 1 << searchSteps

	toShare := func(less int) float64 { return fails * float64(parts-less) / parts }
	less := findFewest(parts-1, func(less int) bool { return suffices(toShare(less)) })

	return toShare(less)
}

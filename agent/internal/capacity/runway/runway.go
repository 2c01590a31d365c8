// Package runway finds the date at which growth exhausts a cluster, and the hosts that would postpone it. It joins the
// trends of package growth with the packing. Begin at Compute. It has no clock and does no I/O.
package runway

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/support/growth"
	"headroom/agent/units"
	"headroom/planner"
	"headroom/planner/room"
)

const (
	// searchSteps halvings find the growth that the packing still takes.
	searchSteps = 7
	// limitError is the standard error of that limit, as a share of it. It depends on where new VMs will start.
	limitError = 0.025
	// An extension has at most maxNewHosts, of one of the cluster's maxModels largest sizes.
	maxNewHosts = 32
	maxModels   = 3
	week        = 7
)

// Input is what a runway is computed from.
type Input struct {
	Now time.Time
	// Cluster is as it would be after the operator's scenario, and Reports are those of its real hosts.
	Cluster room.Changed
	Reports []*room.Sheet
	// MeasuredCores is what the real VMs need, by room.Cluster.SumCapacity.
	MeasuredCores planner.Cores
	// Cores and AllocatedMiB have the level of each day, the latest last.
	Cores, AllocatedMiB api.Values
	Storage             []api.StoragePool
	// WhyUnknown is why CPU and memory cannot be judged; empty: they can.
	WhyUnknown string
	// IsLate stays true once the time limit is reached.
	IsLate func() bool
}

// Compute returns the runway of a cluster.
func Compute(in Input) *api.Runway {
	out := &api.Runway{State: api.RunwayUnknown, Reason: in.WhyUnknown, Trends: []api.RunwayTrend{}}
	if in.WhyUnknown == "" {
		out = in.judgeHosts()
	}
	for _, pool := range in.Storage {
		out.Trends = in.appendPool(out.Trends, pool)
		if pool.Metadata != nil { // a thin pool also stops when its metadata is full
			out.Trends = in.appendPool(out.Trends, api.StoragePool{Name: pool.Name + " (metadata)", Host: pool.Host, Data: *pool.Metadata})
		}
	}
	never := in.Now.Add(2 * api.RunwayDays * units.Day)
	slices.SortStableFunc(out.Trends, func(a, b api.RunwayTrend) int { return cmp.Or(a.EndsAt, never).Compare(cmp.Or(b.EndsAt, never)) })
	isGrowing := func(t api.RunwayTrend) bool { return t.PerDay > 0 }
	switch {
	case out.State == api.RunwayExhausted:
	case len(out.Trends) > 0 && out.Trends[0].State == api.RunwayEnds:
		out.State = api.RunwayEnds
	case out.State == api.RunwayNoTrend && slices.ContainsFunc(out.Trends, isGrowing):
		out.State = api.RunwayBeyondYear
	}
	return out
}

// judgeHosts returns the runway of CPU and memory. Its state is RunwayNoTrend if only the trends decide.
func (in *Input) judgeHosts() *api.Runway {
	if in.IsLate() {
		return newTimedOut()
	}
	has, needs := in.Cluster.SumCapacity()
	cpu, memory := growth.FitTrend(in.Cores), growth.FitTrend(in.AllocatedMiB)
	out := &api.Runway{State: api.RunwayNoTrend, HistoryDays: min(cpu.Days, memory.Days), Trends: []api.RunwayTrend{}}
	if out.HistoryDays < growth.TrendDays {
		out.State = api.RunwayNoHistory
		out.Reason = fmt.Sprintf("a trend needs %d days of history on all hosts, and they have %d", growth.TrendDays, out.HistoryDays)
		return out
	}
	if !in.Cluster.HasCapacity() {
		out.State = api.RunwayExhausted
	}
	// The packing has the peaks of the last week, which are taken to grow by the same share as its usual day.
	cores := findRecentLevel(in.Cores, week)
	coresPerShare := max(1e-3, cores*float64(needs.CPU/max(1e-3, in.MeasuredCores)))
	out.Trends = []api.RunwayTrend{
		in.followTrend(api.RunwayTrend{Resource: api.ResourceCPU, Daily: in.Cores, Level: cores}, cpu,
			coresPerShare*float64(has.CPU/max(1e-3, needs.CPU)-1), func(rise float64) room.Scenario { return room.Scenario{CPUGrowth: rise / coresPerShare} }),
		in.followTrend(api.RunwayTrend{Resource: api.ResourceMemory, Daily: in.AllocatedMiB, Level: findRecentLevel(in.AllocatedMiB, 1)}, memory,
			float64(has.Memory-needs.Memory), func(rise float64) room.Scenario { return room.Scenario{MoreMemory: planner.MiB(rise)} }),
	}
	if in.IsLate() {
		return newTimedOut()
	}
	if out.State == api.RunwayExhausted || out.Trends[0].State == api.RunwayEnds || out.Trends[1].State == api.RunwayEnds {
		year := room.Scenario{CPUGrowth: api.RunwayDays * cpu.PerDay / coresPerShare, MoreMemory: planner.MiB(api.RunwayDays * memory.PerDay)}
		out.Extension = in.findExtension(year)
		if in.IsLate() {
			out.Extension, out.TimedOut = nil, api.RunwayPartExtension
		}
	}
	return out
}

func newTimedOut() *api.Runway {
	return &api.Runway{State: api.RunwayUnknown, TimedOut: api.RunwayPartDates, Trends: []api.RunwayTrend{},
		Reason: "the computation has reached its time limit"}
}

// findRecentLevel returns the median of the last known days.
func findRecentLevel(daily api.Values, days int) float64 {
	known := slices.DeleteFunc(slices.Clone(daily), math.IsNaN)
	return slices.Sorted(slices.Values(known[len(known)-days:]))[days/2]
}

// followTrend completes a trend with the rise that the cluster takes, of at most free, and with the dates of that.
func (in *Input) followTrend(t api.RunwayTrend, fit growth.Trend, free float64, afterRise func(float64) room.Scenario) api.RunwayTrend {
	if fit.PerDay == 0 {
		t.State = api.RunwayNoTrend
		return t
	}
	fits, fails := 0.0, max(0, free)
	for range searchSteps {
		if rise := (fits + fails) / 2; in.hasCapacityAfter(afterRise(rise)) {
			fits = rise
		} else {
			fails = rise
		}
	}
	t.PerDay, t.Limit = fit.PerDay, t.Level+fits
	if t.Resource == api.ResourceCPU { // its level is that of the last week's middle
		fits -= fit.PerDay * week / 2
	}
	in.setDates(&t, fit.FindSpan(fits, limitError*t.Limit, api.RunwayDays))
	return t
}

// hasCapacityAfter also fails if VMs that cannot leave overload one more host.
func (in *Input) hasCapacityAfter(s room.Scenario) bool {
	if in.IsLate() {
		return false
	}
	after := in.Cluster.Apply(s)
	return after.CountOverloaded() <= in.Cluster.CountOverloaded() && after.HasCapacity()
}

func (in *Input) setDates(t *api.RunwayTrend, span growth.Span) {
	toDate := func(days float64) time.Time {
		if !(days <= api.RunwayDays) {
			return time.Time{}
		}
		return in.Now.Add(time.Duration(max(0, days) * float64(units.Day))).UTC().Truncate(time.Minute)
	}
	t.EarliestAt, t.EndsAt, t.LatestAt = toDate(span.Earliest), toDate(span.Expected), toDate(span.Latest)
	t.State = api.RunwayEnds
	if t.EndsAt.IsZero() {
		t.State = api.RunwayBeyondYear
	}
}

// appendPool adds the trend of a storage pool that grows. Where health foresees its end, that date holds.
func (in *Input) appendPool(trends []api.RunwayTrend, pool api.StoragePool) []api.RunwayTrend {
	space := &pool.Data
	if space.GrowthBytesPerDay == nil || *space.GrowthBytesPerDay <= 0 {
		return trends
	}
	rate := float64(*space.GrowthBytesPerDay)
	left := cmp.Or(rate*float64(space.FullInS)/units.Day.Seconds(), float64(space.CapacityBytes-space.UsedBytes))
	if space.FullInS == 0 && len(in.AllocatedMiB) < growth.TrendDays {
		return trends // a few days of growth say nothing about the next months
	}
	t := api.RunwayTrend{Resource: api.ResourceStorage, Pool: pool.Name, Level: float64(space.UsedBytes) / units.MiB, PerDay: rate / units.MiB}
	if pool.Host != "" {
		t.Pool += " on " + pool.Host
	}
	t.Limit = t.Level + left/units.MiB
	const leastSpread = 1.15
	fastest := max(rate*leastSpread, float64(space.FastestBytesPerDay))
	slowest := min(rate/leastSpread, float64(max(1, space.SlowestBytesPerDay)))
	in.setDates(&t, growth.Span{Earliest: left / fastest, Expected: left / rate, Latest: left / slowest})
	return append(trends, t)
}

// findExtension returns the fewest hosts with which the cluster takes some growth, and of those the smallest.
func (in *Input) findExtension(s room.Scenario) (best *api.RunwayExtension) {
	if len(in.Cluster.Unplaced) > 0 { // the cluster lacks their demand
		return nil
	}
	most := maxNewHosts
	for _, model := range listModels(in.Reports) {
		s.HostLike = model.ID
		fits := func(count int) bool {
			s.Hosts = count
			return in.hasCapacityAfter(s)
		}
		count := 1
		for count < most && !fits(count) {
			count = min(most, 2*count)
		}
		if count == most && !fits(count) {
			continue
		}
		tooFew := count / 2
		most = tooFew + 1 + sort.Search(count-tooFew-1, func(more int) bool { return fits(tooFew + 1 + more) })
		best = &api.RunwayExtension{Hosts: most, Like: model.Name, Cores: float64(model.Size().CPU), MemoryMiB: float64(model.Memory)}
	}
	return best
}

// listModels returns one host of each of the largest sizes, the largest first.
func listModels(reports []*room.Sheet) []*room.Sheet {
	const tolerance = 0.1 // for the hosts' own use
	models := slices.SortedFunc(slices.Values(reports), CompareSizes)
	models = slices.CompactFunc(models, func(a, b *room.Sheet) bool {
		return math.Abs(float64(a.Memory/b.Memory-1)) < tolerance && math.Abs(float64(a.Size().CPU/b.Size().CPU-1)) < tolerance
	})
	return models[:min(len(models), maxModels)]
}

// CompareSizes puts the host with most memory first.
func CompareSizes(a, b *room.Sheet) int {
	return cmp.Or(cmp.Compare(b.Memory, a.Memory), cmp.Compare(b.Size().CPU, a.Size().CPU), cmp.Compare(a.Name, b.Name))
}

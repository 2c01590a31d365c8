package capacity

import (
	"context"
	"time"

	"headroom/agent/api"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/predict/longterm"
)

const olderWeeksTime = 8 * time.Second

// judgeOlderWeeks returns api.Capacity.Expected for an answer with the losses of all hosts.
func (q *capacityQuery) judgeOlderWeeks(ctx context.Context, c *api.Capacity) *api.ExpectedPeaks {
	expected := q.present.ExpectCPU()
	if expected.High == 0 {
		return nil
	}

	describe := func(week int, cores float64) api.WeeklyPeak {
		return api.WeeklyPeak{
			From:  longterm.FindWeekStart(q.reports.findPresent(), week).UTC(),
			Cores: cores * (1 + q.addedShare),
		}
	}

	out := &api.ExpectedPeaks{
		LastCores: expected.Last * (1 + q.addedShare),
		Usual:     describe(expected.UsualWeek, expected.Usual),
		High:      describe(expected.HighWeek, expected.High),
		IsQuiet:   expected.IsQuiet(),
	}
	if !c.HasFailover() {
		return out
	}

	ctx, cancel := context.WithTimeout(ctx, olderWeeksTime)
	defer cancel()

	out.High.BreaksFailover = q.breaksFailoverIn(ctx, expected.HighWeek)
	if out.High.BreaksFailover && !out.IsQuiet {
		out.Usual.BreaksFailover = expected.UsualWeek == expected.HighWeek ||
			q.breaksFailoverIn(ctx, expected.UsualWeek)
	}

	if out.Usual.BreaksFailover && len(q.cordoned.ids) > 0 &&
		!q.breaksFailoverIn(ctx, expected.UsualWeek, q.cordoned.ids...) &&
		ctx.Err() == nil {
		out.Uncordons = q.cordoned.names
	}

	return out
}

// breaksFailoverIn is false for the last week, and if time runs out: hosts that were not asked count as refusing.
func (q *capacityQuery) breaksFailoverIn(ctx context.Context, week int, opened ...planner.HostID) bool {
	if week == 0 {
		return false
	}

	then := packing.Changed{Cluster: q.comparer.NewCluster(ctx).InWeek(week).WithHostsOpen(opened)}
	before := then.Cluster

	if !q.scenario.IsZero() {
		then = then.Apply(q.scenario)
	}

	return !then.ToleratesOnceSettled(before, func() bool { return ctx.Err() != nil }) && ctx.Err() == nil
}

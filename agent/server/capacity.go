package server

import (
	"context"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

// Capacity checks N+1 and the runway, and adds the verdicts.
func (s *Source) Capacity(ctx context.Context, query api.CapacityQuery) (api.Capacity, error) {
	return s.addVerdicts(s.opts.Failover.Capacity(ctx, query))
}

// CheckFailover checks N+1 and the runway anew, and leaves out the spare hosts.
func (s *Source) CheckFailover(ctx context.Context) (api.Capacity, error) {
	return s.addVerdicts(s.opts.Failover.CheckFailover(ctx))
}

func (s *Source) addVerdicts(c api.Capacity, err error) (api.Capacity, error) {
	if err != nil {
		return c, err
	}

	c.Health, c.Problems = s.summarizeHealth()
	verdict.CompleteCapacity(&c)
	return c, nil
}

// listRunways returns the time that is left of each resource that grows or is full; a year if it has no date. r may be nil.
func listRunways(r *api.Runway) map[api.Resource]time.Duration {
	left := map[api.Resource]time.Duration{}
	for i := 0; r != nil && i < len(r.Trends); i++ {
		trend := &r.Trends[i]
		if _, hasEarlier := left[trend.Resource]; hasEarlier || trend.State == api.RunwayNoTrend {
			continue
		}
		left[trend.Resource] = api.RunwayDays * units.Day
		if !trend.EndsAt.IsZero() {
			left[trend.Resource] = max(0, time.Until(trend.EndsAt))
		}
	}
	return left
}

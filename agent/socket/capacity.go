package socket

import (
	"context"
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/units"
)

// CapacityIf checks N+1 and the runway after a change to the cluster.
func (s *Source) CapacityIf(ctx context.Context, scenario api.Scenario) (api.Capacity, error) {
	if s.failover == nil {
		return api.Capacity{}, fmt.Errorf("capacity planning: %w", api.ErrNotFound)
	}
	return s.failover.CapacityIf(ctx, scenario)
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

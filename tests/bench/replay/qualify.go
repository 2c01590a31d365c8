package main

import (
	"context"
	"slices"
	"testing"

	"headroom/tests/bench/workload"
)

// No host may be full in the first calmSteps, and each pool must be on some host for minShortSteps later.
const calmSteps, minShortSteps = workload.FastSettleSeconds / workload.StepSeconds, 3

// qualify reports whether the site has a shortage that a fixed placement avoids. It looks at the recorded steps first,
// which is cheap, and then plays both placements.
func (s *resourceSite) qualify(ctx context.Context, t *testing.T) bool {
	loads := s.tabulateLoads(s.findReplayPeriod())
	for pool := range s.countPools() {
		if !becomesShort(loads.listHighest(s.start, pool)) {
			return false
		}
	}

	maxUnavoidable := scarcities[s.kind].maxUnavoidable
	s.placement = loads.searchPlacement(s.start)
	if loads.sumExcess(s.placement) > maxUnavoidable*loads.sumExcess(s.start) {
		return false
	}

	s.drawDemand()
	s.none = s.playStatic(ctx, t, s.start)
	if s.none.Lost < workload.MinLostShare*float64(len(s.vms)*s.seconds) {
		return false
	}

	s.placed = s.playStatic(ctx, t, s.placement)
	return s.placed.Lost <= maxUnavoidable*s.none.Lost
}

func becomesShort(loads []float64) bool {
	shortSteps := 0
	for _, load := range loads {
		if load > 1 {
			shortSteps++
		}
	}
	return slices.Max(loads[:calmSteps+1]) <= 1 && shortSteps >= minShortSteps
}

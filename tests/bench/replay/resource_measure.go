package main

import (
	"context"
	"fmt"
	"os"
	"testing"

	"headroom/tests/bench/workload"
)

// resourceResult is what was measured on a site of resourceRecipes.
type resourceResult struct {
	Name        string
	Kind        kind
	Role        workload.Role
	Description string
	// Timings are played with known limits.
	Timings []comparison
	// Unlearned is the first of them before agents know any limit, that of overcommit included; nil: the site has none.
	Unlearned *comparison `json:",omitempty"`
}

// comparison has the outcome of each policy in one timing.
type comparison struct {
	None, Agents, Baseline outcome
	// Hindsight is the best fixed placement for the replay, and Past that for the week before it.
	// Bound is the baseline on top of the latter.
	Hindsight, Past, Bound outcome
}

func (o *options) measureResourceSite(ctx context.Context, t *testing.T, recipe resourceRecipe) *resourceResult {
	s := o.drawResourceSite(ctx, t, recipe)
	s.isCoarse = o.isCoarse
	r := &resourceResult{Name: s.name, Kind: s.kind, Role: s.role, Description: s.formatDescription()}

	if (s.hasLimitToLearn() || s.kind == memoryKind) && o.timing == 0 {
		r.Unlearned = new(o.comparePolicies(ctx, t, s))
	}

	s.knownLimits = s.listKnownLimits()
	fromPast := *s
	fromPast.start = s.tabulateLoads(pastWeek).searchPlacement(s.start)
	for timing := range s.countTimings() {
		if o.timing > 0 && timing+1 != min(o.timing, s.countTimings()) {
			continue
		}

		s.setTiming(ctx, t, timing)
		c := o.comparePolicies(ctx, t, s)
		c.Past = s.playStatic(ctx, t, fromPast.start)
		c.Bound = fromPast.playReactive(ctx, t, chosenRules[s.kind])
		fmt.Fprintf(os.Stderr, "%s, timing %d: %+v, by cause %.0f\n", r.Name, timing+1, c, c.Agents.ByCause)
		r.Timings = append(r.Timings, c)
	}

	if o.skipsAgents {
		return nil
	}
	return r
}

func (o *options) comparePolicies(ctx context.Context, t *testing.T, s *resourceSite) comparison {
	c := comparison{None: s.none, Hindsight: s.placed, Baseline: s.playReactive(ctx, t, chosenRules[s.kind])}
	if !o.skipsAgents {
		c.Agents = o.playAgents(ctx, t, &s.modelSite)
	}

	c.Agents.ByCause, c.Baseline.ByCause = s.splitLoss(&c.Agents), s.splitLoss(&c.Baseline)
	return c
}

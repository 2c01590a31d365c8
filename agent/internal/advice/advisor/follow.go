package advisor

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/planner"
)

const (
	// A host that advises looks for a newer plan every followInterval. It computes one itself if VMs have started,
	// stopped or migrated since, or after replanInterval.
	followInterval = 5 * time.Minute
	replanInterval = 30 * time.Minute
)

// followedPlan is the plan that this host's advice follows.
type followedPlan struct {
	knownPlan
	recalledAt time.Time
	// replannedAt is when this host last computed a plan because its urgent advice was not part of it.
	replannedAt time.Time
}

// FollowPlan makes the advice of a round agree with the cluster's plan, so that no two hosts count on the same free
// capacity. Without a complete plan the advice stays as it is.
func (a *Advisor) FollowPlan(ctx context.Context, round *planner.Round, own planner.Conclusion) planner.Conclusion {
	if own.Decision.Action != planner.ActionAdvise {
		return own
	}
	plan := a.updateFollowed(ctx, &own.Decision)
	if len(plan.Moves) == 0 || plan.IsPartial || plan.hasAdvice(&own.Decision) {
		return own
	}
	moves := a.keepOwnMoves(plan.Moves)
	if len(moves) == 0 || moves[0].ForVM != "" {
		return round.ReplaceAdvice(own, nil)
	}
	first := toRehearsalMove(moves[0])
	step, refusals := a.prepareReview(ctx, first).Review(first.VM, first.To)
	if len(refusals) > 0 || step.Decision.Mode != planner.ModeAdvise { // it depends on an earlier step
		return round.ReplaceAdvice(own, nil)
	}
	return round.ReplaceAdvice(own, &step.Decision)
}

func (p *knownPlan) hasAdvice(d *planner.Decision) bool {
	return slices.ContainsFunc(p.Moves, func(m api.PlanMove) bool { return m.VMs[0].ID == string(d.VM) && m.To.ID == string(d.To) })
}

func (a *Advisor) updateFollowed(ctx context.Context, advice *planner.Decision) knownPlan {
	release, err := a.following.Acquire(ctx)
	if err != nil {
		return knownPlan{}
	}
	defer release()
	f, layout := &a.followed, a.opts.Failover.ReadLayout()
	own := a.known.findPlan("")
	isSuperseded := own.IsKnown && own.Age < time.Since(f.recalledAt)
	if isSuperseded || f.Layout != layout || time.Since(f.recalledAt) >= followInterval {
		f.knownPlan = a.recallPlan(ctx, "")
		f.recalledAt = time.Now()
	}
	isUnheard := advice.Cause != planner.CauseBalance && !f.hasAdvice(advice) && time.Since(f.replannedAt) >= followInterval
	if f.IsKnown && f.Layout == layout && f.Age < replanInterval && !isUnheard {
		return f.knownPlan
	}
	if isUnheard {
		f.replannedAt = time.Now()
	}
	f.knownPlan = knownPlan{IsKnown: true, Layout: layout}
	if _, err := a.ComputePlan(ctx); err == nil {
		f.knownPlan = a.known.findPlan("")
		f.recalledAt = time.Now()
	} else if ctx.Err() == nil {
		a.node.Logger.Warn("this host advises without the cluster's plan", "err", err)
	}
	return f.knownPlan
}

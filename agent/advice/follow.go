package advice

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/state"
	"headroom/planner"
)

const (
	// A host that advises looks for a newer plan every followInterval. It computes one itself if the newest is that
	// old and VMs have started, stopped or migrated since, or after replanInterval.
	followInterval = 5 * time.Minute
	replanInterval = 30 * time.Minute
)

// followedPlan is the plan that this host's advice follows.
type followedPlan struct {
	knownPlan
	recalledAt time.Time
	// recalledIn is the layout at that time.
	recalledIn capacity.Layout
	// triedAt is when this host last began a plan, which may have failed.
	triedAt time.Time
	// replannedAt is when this host last computed a plan because it seemed outdated.
	replannedAt time.Time
}

// hasExpired reports whether the plan is too old for a layout. Where VMs come and go, that changes all the time.
func (f *followedPlan) hasExpired(layout capacity.Layout) bool {
	return f.isOutdated(layout, time.Since(f.recalledAt)) && time.Since(f.triedAt) >= followInterval
}

// FollowPlan makes the advice of a round agree with the cluster's plan, so that no two hosts count on the same free
// capacity. Without a complete plan the advice stays as it is.
func (a *Advisor) FollowPlan(ctx context.Context, round *planner.Round, own planner.Conclusion) planner.Conclusion {
	if own.Decision.Action != planner.ActionAdvise {
		return own
	}
	followed, mayBeOutdated := a.adoptStep(ctx, round, own, a.updateFollowed(ctx, false))
	if mayBeOutdated {
		followed, _ = a.adoptStep(ctx, round, own, a.updateFollowed(ctx, true))
	}
	return followed
}

// adoptStep replaces advice that is not part of a plan by this host's first step.
func (a *Advisor) adoptStep(ctx context.Context, round *planner.Round, own planner.Conclusion, plan knownPlan) (_ planner.Conclusion, mayBeOutdated bool) {
	if plan.IsPartial || plan.hasAdvice(&own.Decision) {
		return own, false
	}
	if len(plan.Migrations) == 0 {
		return own, true
	}
	isUrgent := !own.Decision.Cause.IsOptional()
	migrations := a.keepOpenMigrations(plan.Migrations)
	if len(migrations) == 0 || migrations[0].ForVM != "" {
		return round.ReplaceAdvice(own, nil), isUrgent
	}
	first := toPlannedMigration(migrations[0])
	step, refusals := a.prepareReview(ctx, first).Review(first.VM, first.To)
	isAdvice := step.Decision.Mode == planner.ModeAdvise || !step.Decision.QuietUntil.IsZero()
	if len(refusals) > 0 || !isAdvice { // it depends on an earlier step, or is no longer valid
		return round.ReplaceAdvice(own, nil), true
	}
	return round.ReplaceAdvice(own, &step.Decision), isUrgent
}

// keepOpenMigrations returns this host's steps, without those whose VM has left or ended.
func (a *Advisor) keepOpenMigrations(migrations []api.PlanMove) []api.PlanMove {
	host := a.opts.View.Host()
	return slices.DeleteFunc(a.keepOwnMigrations(migrations), func(m api.PlanMove) bool {
		return state.FindVM(&host, planner.VMID(m.VMs[0].ID)) == nil
	})
}

func (p *knownPlan) hasAdvice(d *planner.Decision) bool {
	return slices.ContainsFunc(p.Migrations, func(m api.PlanMove) bool { return m.VMs[0].ID == string(d.VM) && m.To.ID == string(d.To) })
}

func (a *Advisor) updateFollowed(ctx context.Context, mayBeOutdated bool) knownPlan {
	release, err := a.following.Acquire(ctx)
	if err != nil {
		return knownPlan{}
	}
	defer release()
	f, layout := &a.followed, a.opts.Failover.ReadLayout()
	own := a.known.findPlan("")
	isSuperseded := own.IsKnown && own.Age < time.Since(f.recalledAt)
	if isSuperseded || f.recalledIn != layout || f.hasExpired(layout) || time.Since(f.recalledAt) >= followInterval {
		f.knownPlan = a.recallPlan(ctx, "")
		f.recalledAt, f.recalledIn = time.Now(), layout
	}
	isDue := mayBeOutdated && time.Since(f.replannedAt) >= followInterval
	if !f.hasExpired(layout) && !isDue {
		return f.knownPlan
	}
	if isDue {
		f.replannedAt = time.Now()
	}
	f.knownPlan, f.triedAt = knownPlan{}, time.Now()
	if _, _, err := a.renewPlan(ctx, a.opts.Surveyor.TakeSurvey); err == nil { // an agent that nobody asks keeps none
		f.knownPlan = a.known.findPlan("")
		f.recalledAt = time.Now()
	} else if ctx.Err() == nil {
		a.opts.Logger.Warn("this host advises without the cluster's plan", "err", err)
	}
	return f.knownPlan
}

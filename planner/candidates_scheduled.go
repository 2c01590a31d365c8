package planner

import (
	"math"
	"slices"
	"time"

	"gonum.org/v1/gonum/floats"

	"headroom/planner/internal/risk"
	"headroom/predict"
)

// A move that only foreseen contention makes worth its cost can wait. It starts when the VM and
// the host are calm, because a copy then costs least. It never waits through a time in which the host
// is above Policy.High: there any burst causes contention. A plan reserves nothing: when it is due, all
// is weighed again.

const (
	// replanInterval is how long a plan is kept.
	replanInterval = 5 * time.Minute
	// planMargin is how long before contention the last move is to end.
	planMargin = 15 * time.Minute
	// settleBetweenMigrations is the time from the end of one move to the start of the next.
	settleBetweenMigrations = time.Minute
	// startShare is the share of the contention of a day that says that it has begun.
	startShare = 0.01
	// similarCost is the factor up to which two costs count as the same.
	similarCost = 1.1
)

// PlannedMove is a move that a host will start later.
type PlannedMove struct {
	VM   VMID   `json:"vm"`
	Name string `json:"name"`
	// To accepted the VM when it was asked; empty: no host did, or none was asked yet.
	// Another host can be chosen when the move starts.
	To      HostID    `json:"to,omitempty"`
	StartAt time.Time `json:"start_at"`
	// ContentionAt is when the contention would begin that the move avoids, and
	// Probability that of demand exceeding capacity.
	ContentionAt time.Time     `json:"contention_at"`
	Resource     string        `json:"resource,omitempty"`
	Probability  float64       `json:"probability"`
	Gain         CoreSeconds   `json:"gain_core_s"`
	Cost         CoreSeconds   `json:"cost_core_s"`
	CopyTime     time.Duration `json:"copy_time_ns"`
}

// planAhead notes in the decision to move a candidate which contention the far forecasts foresee,
// and makes it a plan if there is time. It returns the planned moves.
func (r *Round) planAhead(d *Decision, c *candidate, e *Evaluation) []PlannedMove {
	if d.Cause != CauseContention || r.isShortSoon() || CoreSeconds(c.saved.Soon) > e.Cost.Total || !isShortLater(&r.host) {
		return nil
	}
	far, ok := r.h.withFarForecasts()
	if !ok {
		return nil
	}
	day := far.resourceLoadsAfterMigrations()
	outlook := day.firstContention(r.p.ContentionProbability)
	if outlook.Resource == "" {
		return nil
	}
	begins := day.earliestContention()
	d.Foreseen, d.ContentionAt, d.Resource, e.ContentionAt = true, begins, outlook.Resource, begins
	d.Inputs.setForecast(&far, &day)
	d.PredictedContentionDrop = predictDrop(day, &far.VMs[far.indexOfVM(c.VM)], e.Cost.CopyTime)

	if r.isAttended {
		return nil
	}
	plans, lasts := r.listMigrationsNeeded(c, e), time.Duration(0)
	for i := range plans {
		lasts += plans[i].CopyTime + r.h.Learned.SetupTime + settleBetweenMigrations
	}
	start := r.calmestStart(c, e, lasts, min(begins, timeBelow(&r.host, r.p.High))-planMargin-lasts)
	for i := range plans {
		m := &plans[i]
		m.StartAt, m.ContentionAt, m.Probability = r.now.Add(start), r.now.Add(begins), outlook.Probability
		m.Resource = outlook.Resource
		start += m.CopyTime + r.h.Learned.SetupTime + settleBetweenMigrations
	}
	if m := &plans[0]; m.StartAt.After(r.now) {
		d.setAction(ActionPlan, "%s is scheduled to leave at %s, before contention at %s (probability %.2f): that avoids %.0f core-seconds and costs %.2f",
			c.vms[0].displayName(), m.StartAt.Format("15:04"), m.ContentionAt.Format("15:04 MST"), m.Probability, m.Gain, m.Cost)
	}
	return plans
}

// timeBelow is for how long the far forecast has the host use at most a share of its limits.
func timeBelow(h *risk.Host, share float64) time.Duration {
	step := 0
	for step < risk.FarSteps && h.Share(risk.FirstFar+step, &risk.Demand{}) <= share {
		step++
	}
	return time.Duration(step) * predict.NextDayStep
}

// isShortLater says whether the host lacks something in a step of the far forecast.
func isShortLater(h *risk.Host) bool { return timeBelow(h, 1) < risk.FarSteps*predict.NextDayStep }

// listMigrationsNeeded returns the move of a candidate, and those that must follow until the host is
// not short of anything within the next day.
func (r *Round) listMigrationsNeeded(first *candidate, e *Evaluation) []PlannedMove {
	plans := []PlannedMove{{VM: first.VM, Name: first.Name, To: e.To, Gain: e.Gain, Cost: e.Cost.Total, CopyTime: e.Cost.CopyTime}}
	rest := r.host.Without(&first.demand)
	for i := range r.candidates {
		c := &r.candidates[i]
		gain, cost := CoreSeconds(rest.Removed(&c.demand).Total), &c.Evaluation.Cost
		if c != first && isShortLater(&rest) && gain > cost.Total {
			plans = append(plans, PlannedMove{VM: c.VM, Name: c.Name, Gain: gain, Cost: cost.Total, CopyTime: cost.CopyTime})
			rest = rest.Without(&c.demand)
		}
	}
	return plans
}

// earliestContention is when the expected contention begins to matter, from now.
func (s *resourceLoads) earliestContention() time.Duration {
	steps, _ := s.expectedContention()
	left := startShare * floats.SumCompensated(steps)
	return s.grid.step * time.Duration(max(0, slices.IndexFunc(steps, func(v float64) bool {
		left -= v
		return left <= 0
	})))
}

// calmestStart returns when the move costs least, from now until latest. If several times
// cost about the same, it is the last one, because more is known by then. The moves that follow it
// last for some time, in which no quiet hour may begin.
func (r *Round) calmestStart(c *candidate, e *Evaluation, lasts, latest time.Duration) (best time.Duration) {
	plan := planCopy(c.vms[0], r.h.Learned.Link(e.To, *r.p), &r.h.Learned, r.p)
	lowest := math.Inf(1)
	for step := range risk.FarSteps {
		at, scenario := time.Duration(step)*predict.NextDayStep, risk.FirstFar+step
		if at > latest || r.p.hasQuietWithin(r.now.Add(at), lasts) {
			continue
		}
		if cost := displacedCores(&r.host, scenario, plan.cores) + plan.slowdown*c.demand.At(risk.CPU, scenario); cost <= similarCost*lowest {
			best, lowest = at, min(lowest, cost)
		}
	}
	return best
}

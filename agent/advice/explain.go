package advice

import (
	"context"
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/blocker"
	"headroom/planner"
)

// explainTime is short, because a peer may be waiting for the explanation.
const explainTime = time.Second

// ExplainVM says what the newest plan does with a VM of this host; nil: no current plan covers it.
// Peers may ask for that, so it computes no plan.
func (a *Advisor) ExplainVM(ctx context.Context, vm *planner.VM) *api.PlannedVM {
	plan := a.askForPlan(ctx, recallRequest{WhyOf: vm.ID}, explainTime)
	i := plan.findStep(vm.ID)
	if plan.isOutdated(a.opts.Failover.ReadLayout(), 0) || i < 0 && plan.IsPartial {
		return nil
	}
	out := &api.PlannedVM{ID: api.PlanID(plan.Migrations), Summary: "The cluster's plan does not migrate " + vm.Name + "."}
	out.IsCurrent = plan.Revisions != 0 && plan.Revisions == plan.Present
	if i < 0 {
		return out
	}
	m := &plan.Migrations[i]
	if m.From.ID != string(a.opts.ID) { // it has migrated since
		return nil
	}
	out.Step = i + 1
	out.To = cluster.CleanText(m.To.Name, cluster.MaxName)
	because := ""
	if plan.Why != "" {
		because = ", because " + cluster.CleanText(plan.Why, cluster.MaxText)
	}
	out.Summary = fmt.Sprintf("Step %d of %d in plan %s: migrate %s to %s%s.", out.Step, len(plan.Migrations), out.ID, vm.Name, out.To, because)
	out.Summary += a.describeQuietWait(m)
	return out
}

// describeQuietWait returns a further sentence if this host's present quiet hours hold back a step.
func (a *Advisor) describeQuietWait(m *api.PlanMove) string {
	now, policy := time.Now(), a.opts.View.Policy()
	until := planner.Cause(m.Purpose).QuietUntil(now, 0, policy.FindQuietPeriods(now))
	if until.IsZero() || m.Repair != "" || m.CopiesDisks {
		return ""
	}
	return " Without an approval, " + blocker.DescribeQuietWait(until.Format(blocker.TimeFormat)) + "."
}

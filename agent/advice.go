package agent

import (
	"context"
	"fmt"
	"time"

	"headroom/agent/internal/support/decisiontext"
	"headroom/agent/records"
	"headroom/planner"
)

// findStandingAdvice returns the advice that an operator follows by migrating a VM to a host.
func (a *Agent) findStandingAdvice(vm *planner.VM, to planner.HostID) (planner.Decision, bool) {
	r, ok := a.decisions.FindAnswerable(string(vm.ID))
	isCurrent := time.Since(r.LastAt) < a.config().Planner.ApprovalExpires.Duration && r.LastAt.After(vm.History.LastMoved)
	isSame := r.Decision.Action == planner.ActionAdvise && r.Decision.To == to && vm.Method == planner.MethodLive
	return r.Decision, ok && isCurrent && isSame
}

// applyAdvice starts an advised migration for an operator. It keeps the cause of the advice, and is judged and
// reported like a migration in mode auto.
func (a *Agent) applyAdvice(ctx context.Context, vm planner.VM, to []planner.HostID, advice planner.Decision) error {
	d := advice
	d.At = time.Now()
	d.ID = fmt.Sprintf("%s-%d", d.Host, d.At.UnixNano())
	d.Action, d.DecidingFactor = planner.ActionMove, nil
	d.Reason = "an operator applied the advice: " + decisiontext.OfCause(&d)
	if err := a.startMigration(ctx, vm, to, d, operatorName); err != nil {
		return err
	}
	a.decisions.SetAnswer(advice.ID, records.Approved)
	a.decisions.Add(d)
	select {
	case a.appliedAdvice <- d:
	default:
		a.log.Warn("the loop is too slow, and the effect of a migration is not measured", "vm", vm.Name)
	}
	return nil
}

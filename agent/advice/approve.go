package advice

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
)

// ApproveStep starts a migration of this host if it is still allowed and worth its cost. It never chooses other VMs
// or another destination.
func (a *Advisor) ApproveStep(ctx context.Context, m api.PlanMove) (api.StepResult, error) {
	if isMalformed(m) || m.From.ID != string(a.opts.ID) {
		return api.StepResult{}, fmt.Errorf("%w: a step needs its VMs and its destination, and must be sent to its source", api.ErrInvalid)
	}

	result, err := a.startIfValid(ctx, toPlannedMigration(m), listVMIDs(m))
	if err == nil && result.State == api.StepDropped {
		a.opts.Logger.Info("an approved step of the plan was dropped", "vm", m.VMs[0].Name, "to", m.To.Name, "reason", result.Reason)
	}
	return result, err
}

// ApproveAdvice is ApproveStep for a decision, which stands for the whole affinity group of its VM.
func (a *Advisor) ApproveAdvice(ctx context.Context, d *planner.Decision) (api.StepResult, error) {
	return a.startIfValid(ctx, plannedMigration{VM: d.VM, To: d.To, CopiesDisks: d.CopiesDisks, Repair: d.Repair}, nil)
}

func (a *Advisor) startIfValid(ctx context.Context, m plannedMigration, approved []planner.VMID) (api.StepResult, error) {
	result := api.StepResult{State: api.StepDropped, At: time.Now().UTC()}
	release, err := a.approving.Acquire(ctx)
	if err != nil {
		return result, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, capacity.CompareTime)
	defer cancel()
	round := a.prepareReview(ctx, m)
	if obstacle := a.addUnmetNeed(ctx, round, m); obstacle != "" {
		result.Reason = "the VM for which it frees capacity could not follow: " + cluster.CleanText(obstacle, cluster.MaxText)
		return result, nil
	}
	if m.Repair == planner.RepairFailover {
		if result.Reason = a.opts.Failover.WhyNoRepair(ctx, m.To); result.Reason != "" {
			return result, nil
		}
	}
	round.CheckFailover = a.opts.Failover.NewUncachedCheck(ctx, m.To)
	decided, refusals := round.Review(m.VM, m.To)
	if len(refusals) > 0 {
		result.Reason = records.JoinRefusals(refusals)
		if slices.ContainsFunc(refusals, passesSoon) {
			result.State = api.StepBusy
		}
		return result, nil
	}
	if decided.Decision.CopiesDisks && !m.CopiesDisks {
		result.Reason = "it would copy local disks, which the approved step does not say"
		return result, nil
	}
	if result.Reason = a.whyNotStarted(&round.Host, decided.ListVMs(), approved); result.Reason != "" {
		return result, nil
	}
	if err := a.opts.Start(ctx, *state.FindVM(&round.Host, decided.Decision.VM), decided); err != nil {
		result.Reason = err.Error()
		return result, nil
	}
	result.State = api.StepStarted
	return result, nil
}

// passesSoon reports whether a refusal may just be the aftermath of the previous step.
func passesSoon(r planner.Refusal) bool {
	return r.Kind == planner.RefuseConcurrency || r.Kind == planner.RefuseBusy
}

// whyNotStarted has the checks beyond those of the planner.
func (a *Advisor) whyNotStarted(h *planner.Host, group, approved []planner.VMID) string {
	for _, id := range group {
		vm := state.FindVM(h, id)
		if approved != nil && !slices.Contains(approved, id) {
			return vm.Name + " would have to migrate too, and is not part of the step"
		}
		if forbidden := findForbidden(vm); forbidden != "" {
			return vm.Name + " cannot be migrated by headroom: " + forbidden
		}
	}
	if len(group) < len(approved) {
		return "its affinity group has changed"
	}
	return a.opts.Cluster.WhyPaused() // since the review began
}

// findForbidden says why an operator cannot apply a step that the planner advises; empty: one can.
func findForbidden(vm *planner.VM) string {
	stopsOnlyOperators := func(b blocker.Blocker) bool { return b.Stops&blocker.Optional == 0 }
	return vm.FindBlockers(blocker.Manual).Keep(stopsOnlyOperators).FormatFirst()
}

// prepareReview returns the round that checks a step against the real hosts.
func (a *Advisor) prepareReview(ctx context.Context, m plannedMigration) *planner.Attended {
	round := &planner.Attended{Now: time.Now(), Host: a.opts.Host(), Peers: a.opts.Cluster.List(), State: a.opts.View.State(), Policy: a.opts.View.Policy()}
	round.Probe = func(need planner.Need, ids []planner.HostID) []planner.Offer {
		return a.opts.Cluster.Probe(ctx, need, ids)
	}
	round.Repair = m.Repair
	refreshDestination(round, m)
	return round
}

// addUnmetNeed adds the need of the VM for which a step frees capacity, if there is one.
func (a *Advisor) addUnmetNeed(ctx context.Context, round *planner.Attended, m plannedMigration) (obstacle string) {
	round.Host.UnmetNeeds = nil
	if m.ForVM == "" {
		return ""
	}
	asking, err := a.opts.Surveyor.FetchPlanning(ctx, m.ForHost)
	if err != nil {
		return err.Error()
	}
	if vm := state.FindVM(&asking.Host, m.ForVM); vm != nil && findForbidden(vm) != "" {
		return findForbidden(vm)
	}
	round.Host.UnmetNeeds, obstacle = asking.AskForCapacity(round.Now, m.ForVM, &round.Host, round.Policy)
	return obstacle
}

// refreshDestination replaces the gossip about the destination, which may not show the previous step yet.
func refreshDestination(round *planner.Attended, m plannedMigration) {
	vm := state.FindVM(&round.Host, m.VM)
	i := slices.IndexFunc(round.Peers, func(p planner.Peer) bool { return p.ID == m.To })
	if vm == nil || i < 0 || len(round.Host.Outgoing) > 0 {
		return
	}
	need := planner.NeedOf(*vm, round.Host)
	need.Tentative = true
	for _, offer := range round.Probe(need, []planner.HostID{m.To}) {
		round.Peers[i].Use = offer.Use
	}
}

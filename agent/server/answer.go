package server

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/records"
	"headroom/internal/shell"
	"headroom/planner"
)

// answerTimeout leaves the client of an answer time to get the reply.
const answerTimeout = time.Minute

// Answer approves or rejects a decision, given by ID or VM, or a VM's step of the cluster's plan. Advice and
// steps start at once if they are still valid. A decision in mode approve is made again by the next round.
func (s *Source) Answer(id string, approve bool) (api.AnswerReply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), answerTimeout)
	defer cancel()
	r, ok := s.opts.Decisions.FindAnswerable(s.resolveVM(id))
	if migration, isPlanned := s.findStep(ctx, id); isPlanned && !(ok && s.decidesStep(&r, migration, approve)) {
		return s.answerStep(ctx, migration, approve)
	}
	if !ok {
		if vm, err := s.findVM(id); err == nil {
			return api.AnswerReply{}, fmt.Errorf("advice or approval request for %s: %w; `headroom migrate` migrates a VM without one",
				vm.Domain.Name, api.ErrNotFound)
		}
		var err error
		if r, err = s.findDecision(id); err != nil {
			return api.AnswerReply{}, err
		}
	}
	d, now := &r.Decision, time.Now()
	out := api.AnswerReply{Decision: records.ShortID(d.ID), VM: string(d.VM), VMName: d.VMName, Approved: approve}
	if d.Action != planner.ActionApprove && d.Action != planner.ActionAdvise {
		return out, fmt.Errorf("decision %s: %w: it does not wait for an answer, its action is %q", out.Decision, api.ErrConflict, d.Action)
	}
	if at := s.expiresAt(&r); !now.Before(at) {
		return out, fmt.Errorf("decision %s: %w: it expired at %s; `headroom plan` shows what is needed now",
			out.Decision, api.ErrConflict, at.Format(time.RFC3339))
	}
	if why := s.WhyProposalEnded(&r); why != "" && d.Action == planner.ActionApprove {
		return out, fmt.Errorf("decision %s: %w: %s; `headroom plan` shows what is needed now", out.Decision, api.ErrConflict, why)
	}
	if approve && d.Action == planner.ActionAdvise {
		return s.applyAdvice(ctx, d, out)
	}
	valid := s.opts.Config().Planner.RejectionHolds.Duration
	if approve {
		valid = s.opts.Config().Planner.ApprovalExpires.Duration
	} else if d.Foreseen { // until after the contention, or the host would ask again and again
		valid += max(0, d.ContentionAt)
	}
	return s.saveAnswer(r, out, now.Add(valid))
}

// saveAnswer keeps the answer to a decision until the given time.
func (s *Source) saveAnswer(r records.Decision, out api.AnswerReply, until time.Time) (api.AnswerReply, error) {
	d, answer := &r.Decision, records.Rejected
	if out.Approved {
		answer = records.Approved
	}
	out.Until = until.UTC()
	if err := s.opts.Commands.AddAnswer(time.Now(), planner.Answer{VM: d.VM, Approve: out.Approved, Until: out.Until}); err != nil {
		return out, err
	}
	s.opts.Decisions.SetAnswer(d.ID, answer)
	s.opts.Logger.Info("an operator answered a decision", "decision", out.Decision, "vm", d.VMName, "answer", answer)
	s.publish("answer", string(d.VM), fmt.Sprintf("decision %s on %s is %s", out.Decision, d.VMName, answer))
	return out, nil
}

// applyAdvice starts the migration that a decision recommends.
func (s *Source) applyAdvice(ctx context.Context, d *planner.Decision, out api.AnswerReply) (api.AnswerReply, error) {
	out.To, out.Until = s.hostName(d.To), time.Now().UTC()
	result, err := s.opts.Advisor.ApproveAdvice(ctx, d)
	return out, cmp.Or(err, checkStarted(d.VMName, result))
}

func checkStarted(vm string, result api.StepResult) error {
	switch result.State {
	case api.StepStarted:
		return nil
	case api.StepBusy:
		return fmt.Errorf("%w: %s was not migrated: %s; try again shortly", api.ErrConflict, vm, result.Reason)
	}
	return fmt.Errorf("%w: %s was not migrated: %s; `headroom plan` shows what is needed now", api.ErrConflict, vm, result.Reason)
}

func (s *Source) findStep(ctx context.Context, name string) (api.PlanMove, bool) {
	vm, err := s.findVM(name)
	if err != nil {
		return api.PlanMove{}, false
	}
	return s.opts.Advisor.FindOwnMigration(ctx, planner.VMID(vm.Domain.ID))
}

// decidesStep reports whether an answer about a VM goes to its decision rather than to its step of the plan.
func (s *Source) decidesStep(r *records.Decision, migration api.PlanMove, approve bool) bool {
	d := &r.Decision
	isSameAdvice := d.Action == planner.ActionAdvise && string(d.To) == migration.To.ID
	return time.Now().Before(s.expiresAt(r)) && (!approve || d.Mode == planner.ModeApprove || isSameAdvice)
}

func (s *Source) answerStep(ctx context.Context, migration api.PlanMove, approve bool) (api.AnswerReply, error) {
	vm, now := migration.VMs[0], time.Now().UTC()
	out := api.AnswerReply{VM: vm.ID, VMName: vm.Name, Approved: approve, Until: now}
	if !approve {
		out.Until = now.Add(s.opts.Config().Planner.RejectionHolds.Duration)
		return out, s.opts.Commands.AddAnswer(now, planner.Answer{VM: planner.VMID(vm.ID), Until: out.Until})
	}
	if migration.ForVM != "" {
		return out, fmt.Errorf("%w: migrating %s only frees capacity for the next step; approve both with `headroom approve --plan ID %s`",
			api.ErrConflict, vm.Name, shell.QuoteGuest(vm.Name, vm.ID))
	}
	out.To = s.hostName(planner.HostID(migration.To.ID))
	result, err := s.opts.Advisor.ApproveStep(ctx, migration)
	return out, cmp.Or(err, checkStarted(vm.Name, result))
}

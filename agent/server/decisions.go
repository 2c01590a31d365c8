package server

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/planner"
)

// Decisions returns the decisions that q asks for.
func (s *Source) Decisions(q api.Query) (api.List[api.Decision], error) {
	list, err := s.opts.Decisions.List(q)
	return api.List[api.Decision]{Items: s.newDecisions(list.Items), Next: list.Next}, err
}

func (s *Source) newDecisions(list []records.Decision) []api.Decision {
	out := make([]api.Decision, len(list))
	for i := range list {
		out[i] = s.newDecision(&list[i])
	}
	return out
}

// Decision returns one decision with its whole record.
func (s *Source) Decision(id string) (api.Decision, error) {
	d, err := s.findDecision(id)
	if err != nil {
		return api.Decision{}, err
	}
	return s.newFullDecision(&d), nil
}

func (s *Source) findDecision(id string) (records.Decision, error) {
	d, ok := s.opts.Decisions.Find(id)
	if !ok {
		return d, fmt.Errorf("decision %q: %w; `headroom decisions` lists them", id, api.ErrNotFound)
	}
	return d, nil
}

func (s *Source) newDecision(r *records.Decision) api.Decision {
	d := &r.Decision
	out := api.Decision{
		ID: records.ShortID(d.ID), At: d.At.UTC(), LastAt: r.LastAt.UTC(), Repeats: r.Repeats, Action: string(d.Action),
		VM: string(d.VM), VMName: d.VMName, From: s.opts.Name, Reason: d.Reason, Counterfactual: d.Counterfactual, Considered: []api.Considered{},
		Answer: r.Answer, Purpose: api.Purpose(d.MigrationCause()), CopiesDisks: d.CopiesDisks, QuietUntil: d.QuietUntil.UTC(),
	}
	if d.To != "" {
		out.To = s.hostName(d.To)
	}
	out.Summary = records.DescribeDecision(d, out.To)
	if d.Action == planner.ActionStuck {
		out.Reason += summarizeRefusals(d)
	}
	if d.ContentionAt >= 0 {
		at := r.LastAt.Add(d.ContentionAt).UTC() // a repeated decision has the figures of its last round
		out.ContentionAt, out.Resource = &at, d.Resource
	}
	out.Relieves = api.Resource(d.RelievedResource)
	if e := d.Evaluation; e != nil {
		out.GainCS, out.CostCS = api.KnownOrNil(float64(e.Gain)), api.KnownOrNil(float64(e.Cost.Total))
	}
	if r.Outcome != nil {
		out.Outcome = r.Outcome.Text
	}
	out.Ended = s.WhyProposalEnded(r)
	if d.Action == planner.ActionApprove && out.Ended == "" {
		at := s.expiresAt(r)
		out.ExpiresAt = &at
	}
	return out
}

// newFullDecision adds what was considered, and the record as it was saved.
func (s *Source) newFullDecision(r *records.Decision) api.Decision {
	out := s.newDecision(r)
	out.Considered, out.Record = s.listConsidered(&r.Decision), r
	return out
}

// expiresAt returns until when a decision that waits for approval may be answered. The
// time begins with the last round that repeated it.
func (s *Source) expiresAt(r *records.Decision) time.Time {
	return r.LastAt.Add(s.opts.Config().Planner.ApprovalExpires.Duration).UTC()
}

// WhyProposalEnded says why advice or a request for approval needs no answer any more. It is empty while one is
// needed, until the decision expires, and for other decisions.
func (s *Source) WhyProposalEnded(r *records.Decision) string {
	d := &r.Decision
	if d.Action != planner.ActionApprove && d.Action != planner.ActionAdvise {
		return ""
	}

	h, mode := s.opts.View().Host, s.opts.Policy().Mode
	asksForApproval := func(vm planner.VM) bool { return cmp.Or(vm.Policy.Mode, mode) == planner.ModeApprove }

	switch vm := state.FindVM(&h, r.Decision.VM); {
	case len(h.Missing) > 0: // the list of VMs may not be there yet
		return ""
	case vm == nil:
		return "its VM no longer runs on this host"
	case slices.Contains(h.Outgoing, vm.ID) || vm.History.LastMoved.After(r.LastAt):
		return "its VM has migrated, or is migrating"
	case d.Action == planner.ActionApprove && mode != planner.ModeApprove && !slices.ContainsFunc(h.VMs, asksForApproval):
		return "the mode is " + string(mode) + " now"
	case d.MigrationCause() == planner.CauseRule && !planner.HasBrokenRule(time.Now(), &h):
		return "no rule is violated on this host any more"
	case d.MigrationCause() == planner.CauseDrain && !h.Draining:
		return "the drain has ended"
	}
	return ""
}

// summarizeRefusals counts the hosts that were refused, by kind of refusal.
func summarizeRefusals(d *planner.Decision) string {
	var parts []string
	for _, kind := range planner.RefusalKinds() {
		if n := d.RefusedKinds[kind]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d for %s", n, kind))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return " (hosts refused: " + strings.Join(parts, ", ") + ")"
}

// listConsidered lists the VMs and hosts that a decision considered.
func (s *Source) listConsidered(d *planner.Decision) []api.Considered {
	out := []api.Considered{}
	for i := range d.Considered {
		vm := &d.Considered[i]
		c := newConsidered(&vm.Evaluation, vm.Refusals)
		c.VM, c.Chosen = vm.Name, vm.VM == d.VM && d.VM != ""
		out = append(out, c)
	}
	if d.Evaluation != nil {
		c := newConsidered(d.Evaluation, nil)
		c.VM, c.Host, c.Chosen = d.VMName, s.hostName(d.To), true
		out = append(out, c)
	}
	for _, r := range d.Refused {
		c := api.Considered{VM: d.VMName, Host: r.Name, Reason: records.JoinRefusals(r.Refusals), Terms: []api.CostTerm{}}
		if len(r.Refusals) > 0 {
			c.Kind = string(r.Refusals[0].Kind)
		}
		if c.Host == "" {
			c.Host = s.hostName(r.Host)
		}
		out = append(out, c)
	}
	return out
}

func newConsidered(e *planner.Evaluation, refusals []planner.Refusal) api.Considered {
	c := api.Considered{Reason: "allowed", GainCS: api.KnownOrNil(float64(e.Gain)), CostCS: api.KnownOrNil(float64(e.Cost.Total)), Terms: []api.CostTerm{}}
	if len(refusals) > 0 {
		c.Kind, c.Reason = string(refusals[0].Kind), records.JoinRefusals(refusals)
	}
	for _, t := range e.Cost.Terms {
		c.Terms = append(c.Terms, api.CostTerm{Name: t.Group + "/" + t.Name, CoreSeconds: float64(t.Value), Detail: t.Text})
	}
	return c
}

// Plan makes a planning round as the agent would make it now, with a real probe of
// other hosts, and starts nothing.
func (s *Source) Plan(ctx context.Context) (api.Plan, error) {
	now := time.Now()
	v, p := s.opts.View(), s.opts.Policy()
	v.Planner.Answers = s.opts.Commands.Answers(now)
	v.Planner.Rest = nil // search anew
	round := planner.BeginRound(now, v.Host, s.opts.Cluster.List(), v.Planner, p, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	round.CheckFailover = s.opts.Failover.NewFailoverCheck(ctx, round.Decision.Candidates)
	c := round.Finish(func(need planner.Need, hosts []planner.HostID) []planner.Offer {
		need.Tentative = true // a question makes no host move a VM
		return s.opts.Cluster.Probe(ctx, need, hosts)
	})
	c = s.opts.Advisor.FollowPlan(ctx, round, c)
	d := c.Decision
	return api.Plan{At: now.UTC(), Text: d.Explain(s.hostName), Learned: s.newLearned(v.Host.Learned),
		Decision: s.newFullDecision(&records.Decision{Decision: d, LastAt: d.At})}, ctx.Err()
}

// findPlannerVM returns a VM of this host by name or UUID.
func findPlannerVM(h *planner.Host, name string) (planner.VM, bool) {
	for _, vm := range h.VMs {
		if vm.Name == name || string(vm.ID) == name {
			return vm, true
		}
	}
	return planner.VM{}, false
}

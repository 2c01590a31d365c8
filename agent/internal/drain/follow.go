package drain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/internal/survey"
	"headroom/agent/orders"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

// While this host is drained, one goroutine keeps its plan true and has the destinations hold its room. The
// planner's rounds then move one VM after the other by that plan.

const (
	// A plan is checked again after replanRounds planning rounds or replanTime, whichever is less.
	replanRounds = 3
	replanTime   = 30 * time.Second
	// previewTime is for how long a drain keeps to what a dry run has shown.
	previewTime = 15 * time.Minute
)

// followedPlan is what the drain under way keeps to. It never changes.
type followedPlan struct {
	order orders.Drain
	// plan is nil if none could be made. The VMs then go to the hosts that take them, the largest first.
	plan  *room.DrainPlan
	steps []planner.DrainStep
	// situation is a result of describeSituation from before it was made.
	situation string
	at        time.Time
}

// describeDrain returns what the planner needs to know of the drain that is under way on a host.
func (s *Drainer) describeDrain(h *planner.Host, order orders.Drain) planner.DrainOrder {
	out := newPlannerOrder(order)
	f := s.following.Load()
	if f == nil || f.order != order {
		out.AwaitsPlan = true
		return out
	}
	out.Steps = f.steps
	for i := 0; f.plan != nil && i < len(h.VMs); i++ {
		id := h.VMs[i].ID
		if !slices.ContainsFunc(f.steps, func(s planner.DrainStep) bool { return s.VM == id }) {
			out.AwaitsPlan = true
		}
	}
	return out
}

// describeSituation returns all of this host that makes a new plan necessary when it changes.
func (s *Drainer) describeSituation() string {
	h := s.node.Host()
	text := fmt.Sprint(h.Outgoing, len(h.Missing), len(h.Leases), len(h.Learned.Recent), len(s.node.State().Backoffs))
	for i := range h.VMs {
		text += fmt.Sprint(" ", h.VMs[i].ID, h.VMs[i].Busy != "")
	}
	return text
}

// FollowOrder has the room for a new drain held, or that of an ended one freed, so that the operator's next question
// finds it so. What takes more than a few seconds is left to tendDrain.
func (s *Drainer) FollowOrder() {
	ctx, cancel := context.WithTimeout(context.Background(), warnTime)
	defer cancel()
	s.followDrain(ctx)
}

// followDrain makes a new plan if one is needed.
func (s *Drainer) followDrain(ctx context.Context) {
	done, err := s.replanning.Acquire(ctx)
	if err != nil {
		return
	}
	defer done()
	order, isDraining := s.node.Orders.Draining()
	earlier := s.following.Load()
	if !isDraining {
		if earlier != nil {
			s.following.Store(nil)
			s.holdRoomFor(ctx, nil)
		}
		return
	}
	next := &followedPlan{order: order, situation: s.describeSituation(), at: time.Now()}
	isFresh := earlier != nil && time.Since(earlier.at) < min(replanTime, replanRounds*s.node.Round)
	if isFresh && earlier.order == order && earlier.situation == next.situation {
		return
	}
	planCtx, cancel := context.WithTimeout(ctx, survey.CompareTime)
	defer cancel()
	plan, err := s.renewPlan(planCtx, order, earlier)
	if ctx.Err() != nil {
		return // hosts would count as silent that had too little time
	}
	if err != nil {
		s.node.Logger.Debug("the drain goes on without a plan", "err", err)
	} else {
		next.plan, next.steps = &plan.DrainPlan, plan.listSteps()
	}
	s.holdRoomFor(planCtx, plan)
	s.following.Store(next)
}

// renewPlan makes a plan that keeps to the last one, or to a recent dry run. earlier may be nil.
func (s *Drainer) renewPlan(ctx context.Context, order orders.Drain, earlier *followedPlan) (*madePlan, error) {
	r := room.DrainRequest{Lasts: room.DefaultAbsence, OrderedAt: cmp.Or(order.OrderedAt, order.At)}
	if ends := order.EndsAt(); ends.After(time.Now()) {
		r.Lasts = time.Until(ends)
	}
	if earlier != nil && earlier.order == order && earlier.plan != nil {
		// While the plan holds, only its destinations need to be asked.
		r.Earlier = earlier.plan
		isNoDestination := func(m mesh.Member) bool {
			return !slices.ContainsFunc(earlier.steps, func(s planner.DrainStep) bool { return s.To == planner.HostID(m.ID) })
		}
		plan, err := s.makePlan(ctx, order, r, slices.DeleteFunc(s.node.Hosts.ListPeers(), isNoDestination))
		if err != nil || plan.keepsTo(earlier.steps) {
			return plan, err
		}
	} else if shown := s.lastPreview.Load(); shown != nil && shown.isFor(order) {
		r.Earlier = &shown.DrainPlan
	} else if earlier != nil {
		r.Earlier = earlier.plan
	}
	return s.makePlan(ctx, order, r, s.node.Hosts.ListPeers())
}

func (p *datedPlan) isFor(order orders.Drain) bool {
	return time.Since(p.order.OrderedAt) < previewTime && p.order.Force == order.Force && p.order.WithDisks == order.WithDisks
}

// keepsTo says whether each VM that may leave goes where some steps send it.
func (p *madePlan) keepsTo(steps []planner.DrainStep) bool {
	return !slices.ContainsFunc(p.Moves, func(m room.Move) bool {
		if vm := p.drain.findVM(m.VM); vm != nil && m.To == "" {
			lasting, _ := splitRefusals(p.drain.check.WhyStays(vm))
			return lasting == ""
		}
		return m.To == "" || !slices.Contains(steps, planner.DrainStep{VM: m.VM, To: m.To})
	})
}

// listSteps returns a step for each VM that the host had when the plan was made.
func (p *madePlan) listSteps() (steps []planner.DrainStep) {
	for _, m := range p.Moves {
		step := planner.DrainStep{VM: m.VM, To: m.To}
		if m.To == "" && !p.HasTooOld { // else a host that has told nothing may take it
			step.Why = m.Why + survey.DescribeUnreachable(p.Unreachable)
		}
		steps = append(steps, step)
	}
	for _, vm := range p.drain.check.Host().VMs {
		if !slices.ContainsFunc(steps, func(s planner.DrainStep) bool { return s.VM == vm.ID }) {
			steps = append(steps, planner.DrainStep{VM: vm.ID, Why: cmp.Or(vm.Busy, "another host has a lease for it")})
		}
	}
	return steps
}

// KeepToPlan lets the drain that is ordered next follow a plan, as it does after a dry run.
func (s *Drainer) KeepToPlan(plan room.DrainPlan) {
	s.lastPreview.Store(&datedPlan{plan, orders.Drain{OrderedAt: time.Now()}})
}

// holdRoomFor tells the destinations of a plan what to expect, and those of the last plan that they need not any
// more. plan may be nil.
func (s *Drainer) holdRoomFor(ctx context.Context, plan *madePlan) {
	requests := map[planner.HostID][]room.Hold{}
	for _, id := range s.expecting {
		requests[id] = nil
	}
	s.expecting = nil
	if plan != nil {
		own := plan.Sheets[slices.IndexFunc(plan.Sheets, s.node.IsOwn)]
		for _, m := range plan.Moves {
			if i := slices.IndexFunc(own.VMs, func(vm room.VM) bool { return vm.Need.VM == m.VM }); i >= 0 && m.To != "" {
				requests[m.To] = append(requests[m.To], own.VMs[i].NewDrainHold())
			}
		}
	}
	for id, holds := range requests {
		if len(holds) > 0 {
			s.expecting = append(s.expecting, id)
		}
	}
	s.holds.AskToExpect(ctx, requests)
}

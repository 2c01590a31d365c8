package rooms

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/records"
	"headroom/planner"
	"headroom/planner/room"
)

const (
	week = 7 * 24 * time.Hour
	// planTime is how long the hosts are asked whether they take the VMs.
	planTime = 40 * time.Second
	// A planned drain begins so many times as long before its time as it is expected to take, and
	// drainMargin more: a copy may be slower, or fail once.
	drainFactor = 2
	drainMargin = 5 * time.Minute
)

// PlanDrain says what a drain of this host would do. Each destination is asked about its VM as before
// a migration.
func (s *Service) PlanDrain(ctx context.Context, lasts time.Duration, withDisks bool) (api.DrainPlan, error) {
	if lasts <= 0 || lasts > week {
		return api.DrainPlan{}, fmt.Errorf("%w: give a time without this host of at most a week", api.ErrInvalid)
	}
	ctx, cancel := context.WithTimeout(ctx, planTime)
	defer cancel()
	done, err := takeTurn(ctx, s.checking)
	if err != nil {
		return api.DrainPlan{}, err
	}
	defer done()
	g, err := s.gatherSheets(ctx, s.listPeers(), room.Query{})
	if err != nil {
		return api.DrainPlan{}, err
	}
	own := slices.IndexFunc(g.sheets, s.isOwn)
	if own < 0 {
		return api.DrainPlan{}, fmt.Errorf("%w: data of this host is missing; `headroom status` says which", api.ErrConflict)
	}
	h, _ := s.hostWithHolds(time.Now())
	h, p := asDrained(h, withDisks), s.opts.Policy()
	for i := range g.sheets[own].VMs {
		if vm := &g.sheets[own].VMs[i]; !vm.Arrives {
			vm.Stays = whyStays(findVM(&h, vm.Need.VM), &h, &p)
		}
	}
	plan := s.newCluster(&g).PlanDrain(s.opts.ID, lasts, func(vm planner.VMID, to planner.HostID) string {
		return s.probeMove(ctx, findVM(&h, vm), &h, to)
	})
	out := api.DrainPlan{Fits: true, Moves: []api.DrainMove{}, Frozen: append([]string{}, planner.WhyFrozen(time.Now(), h, p)...),
		ForS: lasts.Seconds(), Now: newWindow(plan.Now), Best: newWindow(plan.Best), Silent: g.silent}
	for _, m := range plan.Moves {
		move := api.DrainMove{VM: string(m.VM), Name: m.Name, To: m.HostName, Reason: m.Why}
		if m.To != "" {
			copying := planner.PredictCopy(*findVM(&h, m.VM), h.Learned, m.To, p).CopyTime
			move.CopyS, out.TakesS = api.Seconds(copying), out.TakesS+(copying+s.opts.Round).Seconds()
		}
		out.Moves, out.Fits = append(out.Moves, move), out.Fits && m.To != ""
	}
	return out, nil
}

func newWindow(w room.Window) api.DrainWindow {
	return api.DrainWindow{From: w.From.UTC(), ContentionCS: float64(w.Contention), PeakShare: w.PeakShare}
}

// asDrained returns the host as the planner sees it in a drain.
func asDrained(h planner.Host, withDisks bool) planner.Host {
	h = h.WithAssumedDemand()
	h.Draining, h.VMs = true, slices.Clone(h.VMs)
	for i := range h.VMs {
		h.VMs[i].MovesDisks = h.VMs[i].MovesDisks || withDisks
	}
	return h
}

// whyStays says what keeps a VM on its host, whichever destination is asked; empty: nothing.
func whyStays(vm *planner.VM, h *planner.Host, p *planner.Policy) string {
	if vm == nil {
		return "it has just left"
	}
	refusals := vm.MigrationRefusals()
	switch {
	case len(refusals) > 0:
		return refusals[0].Text
	case vm.Policy.Pin == planner.PinHere:
		return "is pinned to this host"
	case !planner.PredictCopy(*vm, h.Learned, "", *p).Converges:
		return "changes its memory faster than it can be copied"
	}
	return ""
}

// probeMove says why a host does not take a VM; empty: it does. That it is busy with another one is no reason.
func (s *Service) probeMove(ctx context.Context, vm *planner.VM, h *planner.Host, to planner.HostID) string {
	need := planner.NeedOf(*vm, *h)
	need.Operator, need.Tentative, need.SourceLoad, need.SourceDiskLoad, need.SourceNetworkLoad = true, true, anyLoad, anyLoad, anyLoad
	offers := s.opts.Cluster.Probe(ctx, need, []planner.HostID{to})
	if len(offers) == 0 {
		return "it could not be asked"
	}
	refusals := slices.DeleteFunc(offers[0].Refusals, func(r planner.Refusal) bool { return r.Kind == planner.RefuseConcurrency })
	return cutText(records.JoinRefusals(refusals), maxProblem)
}

// anyLoad lets a probe ignore the load, which the plan has weighed with the VMs that come before.
const anyLoad = 1e6

// WhenDrainBegins returns when a drain must begin so that this host is empty by a time.
func (s *Service) WhenDrainBegins(emptyBy time.Time) time.Time {
	h, p, takes := s.opts.Host(), s.opts.Policy(), time.Duration(0)
	for i := range h.VMs {
		takes += min(week, planner.PredictCopy(h.VMs[i], h.Learned, "", p).CopyTime) + s.opts.Round
	}
	return emptyBy.Add(-drainFactor*takes - drainMargin)
}

// beginDueDrain begins the planned drain when it is time.
func (s *Service) beginDueDrain() {
	planned, ok := s.opts.Orders.PlannedDrain()
	if !ok || time.Now().Before(s.WhenDrainBegins(planned.At)) {
		return
	}
	if begun, err := s.opts.Orders.BeginPlannedDrain(time.Now(), planned); err != nil {
		s.opts.Logger.Error("the planned drain has not begun", "err", err)
	} else if begun {
		s.publishEvent("drain", s.opts.Name+" is being drained, to be empty by "+planned.At.Format(time.RFC3339))
	}
}

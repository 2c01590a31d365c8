package maintenance

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"headroom/agent/api"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/packing"
)

// readEvacuation returns nil if no HA manager would move a guest of this host.
func (s *Drainer) readEvacuation(ctx context.Context) (*packing.Evacuation, error) {
	if s.opts.Evacuator == nil {
		return nil, nil
	}
	evacuation, err := s.opts.Evacuator.DescribeEvacuation(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the state of HA: %w", err)
	}
	if evacuation != nil {
		holdRefills(evacuation, new(s.opts.View.Host()))
	}
	return evacuation, nil
}

// holdRefills leaves the guests to HA's maintenance mode that its balancer has sent here during the drain.
func holdRefills(evacuation *packing.Evacuation, h *planner.Host) {
	for i := range evacuation.Guests {
		e := &evacuation.Guests[i]
		vm := state.FindVM(h, e.VM)
		if vm == nil {
			continue
		}

		refill, _ := vm.FindBlockers(blocker.Drain).Find(blocker.Balancer)
		e.Hold = cmp.Or(e.Hold, refill.Text)
	}
}

// whyStaysWithoutHold returns what else than HA's own rule keeps a guest here.
func (d *ownDrain) whyStaysWithoutHold(e *packing.Evacuee) (lasting, passing string) {
	found := d.findVM(e.VM)
	if found == nil {
		return "headroom does not list it as running yet", ""
	}
	if found.IsContainer() && !d.request.RestartContainers {
		return "that restarts the container, which needs --restart-containers", ""
	}
	vm := *found
	if e.Hold != "" {
		vm.Blockers = vm.Blockers.Without(blocker.HARule, blocker.Balancer)
	}
	return splitRefusals(d.check.WhyStays(&vm))
}

// describeHandover completes a dry run with what HA's maintenance mode would do afterwards.
func (p *madePlan) describeHandover(out *api.DrainPlan, evacuation *packing.Evacuation) {
	if evacuation == nil {
		return
	}
	out.HA = &api.Handover{Guests: []api.HandoverGuest{}, Obstacles: []string{}, HasBegun: evacuation.HasBegun}
	if evacuation.HasBegun {
		out.HA.Fits = out.Fits
		return
	}
	for _, e := range evacuation.Guests {
		if !slices.Contains(p.drain.check.Host().Outgoing, e.VM) {
			p.describeEvacuee(out, &e)
		}
	}
	stays := func(m api.DrainMove) bool { return m.To == "" && !out.HA.Moves(m.VM) }
	hasOthers := out.Others != nil && len(out.Others.Running) > 0
	out.HA.Fits = len(out.HA.Obstacles) == 0 && !hasOthers && !slices.ContainsFunc(out.Moves, stays) && p.drain.check.Host().Paused == ""
}

func (p *madePlan) describeEvacuee(out *api.DrainPlan, e *packing.Evacuee) {
	i := slices.IndexFunc(p.Moves, func(m packing.Move) bool { return m.VM == e.VM })
	lasting, passing := p.drain.whyStaysWithoutHold(e)
	landing, isHeld := p.Landings[e.VM]
	var obstacle string
	switch {
	case i >= 0 && p.Moves[i].To != "":
	case lasting != "":
		obstacle = fmt.Sprintf("HA would move %s unchecked (%s); change that, or stop the guest first", e.Name, lasting)
	case !isHeld:
		obstacle = fmt.Sprintf("HA would move %s although no host can take it; free capacity, or stop the guest first", e.Name)
	case landing.Refusal != "":
		obstacle = fmt.Sprintf("HA may send %s to a host that cannot take it (%s); give another node a higher priority in its HA rule",
			e.Name, landing.Refusal)
	case passing != "":
		out.Moves[i].Reason, out.Moves[i].Note = passing, "then HA can move it"
	default:
		guest := api.HandoverGuest{VM: string(e.VM), Name: e.Name, To: landing.Hosts}
		for _, host := range guest.To {
			guest.BackupLoss = cmp.Or(guest.BackupLoss, p.drain.findVM(e.VM).Backup.DescribeLoss(host))
		}
		out.HA.Guests = append(out.HA.Guests, guest)
	}
	if obstacle != "" {
		out.HA.Obstacles = append(out.HA.Obstacles, obstacle)
		out.HA.Hindering = append(out.HA.Hindering, string(e.VM))
	}
}

package drain

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/planner"
	"headroom/planner/room"
)

const repairSearchTime = 5 * time.Second

// findRepair returns migrations among the other hosts that would unblock a drain; nil: none were found.
func (s *Drainer) findRepair(ctx context.Context, plan *madePlan, r room.DrainRequest) (steps []api.PlanMove) {
	lacksCapacity := func(m room.Move) bool { return m.To == "" && !m.IsBound }
	const leastHosts = 3
	if len(plan.Received) < leastHosts || !slices.ContainsFunc(plan.Moves, lacksCapacity) {
		return nil
	}
	reports, err := s.opts.Surveyor.Gather(ctx, s.opts.Hosts.ListLivePeers(), room.Query{Profiles: true, Devices: true})
	if err != nil || !slices.ContainsFunc(reports.Received, s.opts.Surveyor.IsOwn) {
		return nil
	}
	reports, _ = s.withGuestsToPack(reports, plan.drain)
	r.Host, r.Forced, r.PlacesWaiting = s.opts.ID, plan.drain.request.Force, plan.drain.placesWaiting
	r.Overcommit = plan.drain.request.Overcommit
	began := time.Now()
	limits := room.RepairLimits{IsLate: func() bool { return ctx.Err() != nil || time.Since(began) > repairSearchTime }}
	for _, relocation := range s.opts.Surveyor.NewComparer(&reports, plan.drain).NewCluster(ctx).FindDrainRepair(r, limits) {
		step := api.PlanMove{Purpose: api.Purpose(planner.CauseMakeRoom), Repair: string(planner.RepairDrain)}
		step.From = hostcall.NewPlanName(relocation.From.ID, relocation.From.Name)
		step.To = hostcall.NewPlanName(relocation.To.ID, relocation.To.Name)
		for _, vm := range relocation.VMs {
			step.VMs = append(step.VMs, hostcall.NewPlanName(vm.Need.VM, vm.Need.Name))
		}
		steps = append(steps, step)
	}
	return steps
}

package survey

import (
	"context"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/planner"
	"headroom/planner/room"
)

const repairSearchTime = 5 * time.Second

// LimitRepair returns the limits of a search that begins now, and for which an operator waits.
func LimitRepair(ctx context.Context) room.RepairLimits {
	began := time.Now()
	return room.RepairLimits{IsLate: func() bool { return ctx.Err() != nil || time.Since(began) > repairSearchTime }}
}

// DescribeRepair returns relocations as steps that an operator can approve.
func DescribeRepair(relocations []room.Relocation, repair planner.Repair) (steps []api.PlanMove) {
	for _, relocation := range relocations {
		step := api.PlanMove{Purpose: api.Purpose(planner.CauseMakeRoom), Repair: string(repair)}
		step.From = hostcall.NewPlanName(relocation.From.ID, relocation.From.Name)
		step.To = hostcall.NewPlanName(relocation.To.ID, relocation.To.Name)
		for _, vm := range relocation.VMs {
			step.VMs = append(step.VMs, hostcall.NewPlanName(vm.Need.VM, vm.Need.Name))
		}
		steps = append(steps, step)
	}
	return steps
}

package advice

import (
	"slices"

	"headroom/agent/state"
	"headroom/planner"
	"headroom/planner/packing"
)

// plannedCluster is the cluster with the steps that have led to it.
type plannedCluster struct {
	*packing.Preview
	steps []plannedStep
}

// withStep returns the cluster after the migration that a round has decided on.
func (c plannedCluster) withStep(decided *planner.Conclusion) plannedCluster {
	d := &decided.Decision
	source := c.Hosts[d.Host]

	step := plannedStep{Decision: *d, Source: &source.Host}
	step.plannedMigration = plannedMigration{
		VM:          d.VM,
		From:        d.Host,
		To:          d.To,
		Cause:       d.Cause,
		CopiesDisks: d.CopiesDisks,
		Repair:      d.Repair,
	}

	if d.Cause == planner.CauseMakeRoom {
		step.ForVM, step.ForHost = d.Need.MakesRoomFor, d.Need.SwapsWith
	}

	for _, id := range decided.ListVMs() {
		vm := *state.FindVM(&source.Host, id)
		step.VMs = append(step.VMs, vm)
		step.Copies = append(step.Copies, planner.PredictCopy(vm, source.Host.Learned, d.To, source.Policy))
	}

	return plannedCluster{Preview: c.After(decided), steps: append(slices.Clip(c.steps), step)}
}

package capacity

import (
	"slices"

	"headroom/agent/api"
	"headroom/planner"
	"headroom/planner/packing"
)

// describeRepair returns the migrations that an operator would make. Only a repair that needs none of these names
// the VMs that a what-if has made up.
func (q *capacityQuery) describeRepair(repair []packing.Relocation) []api.PlanMove {
	if traced := q.present.TraceRelocations(repair); !q.scenario.IsZero() && len(traced) > 0 {
		repair = traced
	}

	return DescribeRepair(repair, planner.RepairFailover)
}

// listAssumedMigrations returns api.Capacity.Assumed. The remedy has the last word on its own VMs.
func (q *capacityQuery) listAssumedMigrations() []api.PlanMove {
	if q.scenario.IsZero() {
		return nil
	}

	isOfRemedy := func(assumed packing.Relocation) bool {
		return slices.ContainsFunc(q.repair, func(r packing.Relocation) bool {
			return slices.Contains(r.ListIDs(), assumed.VMs[0].Need.VM)
		})
	}

	return DescribeRepair(slices.DeleteFunc(q.cluster.ListMigrationsSince(q.present), isOfRemedy), "")
}

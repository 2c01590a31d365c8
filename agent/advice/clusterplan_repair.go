package advice

import (
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/packing"
)

// maxRepairs is how many results of the search are tried. The packing does not know all that a source can object to.
const maxRepairs = 4

// addRepair adds migrations that restore N+1, if all of them are allowed.
func (p *computation) addRepair() {
	check := p.current.Check
	for _, h := range p.current.Hosts {
		if h.Policy.WaivesFailover || h.Host.Draining {
			return
		}
	}
	isRefused := map[route]bool{}
	limits := packing.RepairLimits{IsLate: p.isOver, MayMove: func(vm planner.VMID, from, to planner.HostID) bool {
		source := p.current.Hosts[from]
		return source != nil && p.current.Hosts[to] != nil && maySend(source, vm) && !isRefused[route{vm, to}]
	}}
	limits.NoteCutOff = func() { p.isRepairCutOff = true }
	for range maxRepairs {
		repaired, refused := p.reviewRepair(check.FindFailoverRepair(limits))
		if refused == nil {
			p.current = repaired
			return
		}
		isRefused[*refused] = true
	}
	p.isRepairCutOff = true
}

// reviewRepair returns the cluster after some migrations, or the first one that is not allowed.
func (p *computation) reviewRepair(relocations []packing.Relocation) (_ plannedCluster, refused *route) {
	attempt := p.current
	for _, r := range relocations {
		m := plannedMigration{VM: r.ListIDs()[0], From: r.From.ID, To: r.To.ID, Repair: planner.RepairFailover}
		var isValid bool
		if attempt, isValid = p.reviewStep(attempt, m); !isValid {
			return p.current, &route{m.VM, m.To}
		}
	}
	return attempt, nil
}

// maySend reports whether nothing known keeps a VM on the host.
func maySend(h *packing.PlannedHost, id planner.VMID) bool {
	for _, answer := range h.State.Answers {
		if answer.VM == id && !answer.Approve {
			return false
		}
	}
	for i := range h.Host.VMs {
		if vm := &h.Host.VMs[i]; vm.ID == id {
			return h.Frozen == "" && len(vm.FindBlockers(blocker.Optional)) == 0
		}
	}
	return false
}

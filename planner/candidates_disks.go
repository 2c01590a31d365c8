package planner

import (
	"fmt"
	"slices"
	"time"

	"headroom/planner/internal/risk"
)

// DiskAdvice is a migration that would relieve a saturated disk, and only lacks the consent to copy local disks.
type DiskAdvice struct {
	VM       VMID          `json:"vm"`
	Name     string        `json:"name"`
	Bytes    uint64        `json:"bytes"`
	CopyTime time.Duration `json:"copy_time_ns"`
}

// String describes the migration with its cost.
func (a *DiskAdvice) String() string {
	return fmt.Sprintf("migrating %s with its local disks would relieve the disk, and copies %.1f GiB in about %s",
		a.Name, float64(a.Bytes)/(1024*mib), roundDuration(a.CopyTime))
}

// findDiskAdvice returns nil unless the disk is short, and a migration would pay on an idle host like this one.
func (r *Round) findDiskAdvice(all []candidate) (advice *DiskAdvice) {
	limit := r.host.Limits[risk.Disk]
	if limit == 0 || r.host.Demand.At(risk.Disk, risk.Present) < limit {
		return nil
	}
	if !slices.ContainsFunc(r.peers, func(p Peer) bool { return p.ID != r.h.ID && p.Alive && !p.Draining }) {
		return nil
	}
	empty, best := r.h.emptyRiskHost(), CoreSeconds(0)
	for i := range all {
		c := &all[i]
		vm, cost := c.vms[0], &c.Evaluation.Cost
		lacksOnlyConsent := len(c.vms) == 1 && vm.LocalDisks != "" && !vm.MovesDisks && len(c.Refusals) == 1
		if !lacksOnlyConsent {
			continue
		}
		if net := CoreSeconds(c.saved.NonCPU-empty.Added(&c.arriving).Total) - cost.Total; net > best {
			advice, best = &DiskAdvice{VM: vm.ID, Name: vm.displayName(), Bytes: cost.Bytes, CopyTime: cost.CopyTime}, net
		}
	}
	return advice
}

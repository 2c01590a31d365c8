package agent

import (
	"slices"

	"headroom/internal/blocker"
	"headroom/planner"
)

// releaseStalled lets other VMs migrate while an aborted migration cannot end. Its VM counts as staying, and as busy.
// A VM that is not listed remains outgoing, so that the host never seems empty while a migration is open.
func releaseStalled(host *planner.Host, stalled []planner.VMID) {
	for _, id := range stalled {
		i := slices.IndexFunc(host.VMs, func(vm planner.VM) bool { return vm.ID == id })
		if i < 0 {
			continue
		}
		host.VMs = slices.Clone(host.VMs) // others may read both lists
		host.VMs[i].AddBlocker(blocker.New(blocker.Stalled, "its aborted migration still waits for its storage or its destination"))
		host.Outgoing = slices.DeleteFunc(slices.Clone(host.Outgoing), func(other planner.VMID) bool { return other == id })
	}
}

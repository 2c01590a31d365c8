package story

import (
	"cmp"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// ListHosts returns the hosts to show: all but those that have left.
func ListHosts(c *api.Cluster, now time.Time) []words.Host {
	return slices.DeleteFunc(words.DescribeHosts(c, now), func(h words.Host) bool { return h.Status == "left" })
}

// CountVMs returns how many VMs a cluster has, and whether they are simulated.
func CountVMs(c *api.Cluster) (vms int, simulated bool) {
	ids := map[string]bool{}
	for _, h := range c.Hosts {
		if h.Overview == nil {
			continue
		}
		vms += h.Overview.VMCount - len(h.Overview.VMs)
		for _, vm := range h.Overview.VMs {
			ids[vm.ID] = true // while it moves, two hosts have it
		}
		simulated = simulated || h.Overview.Simulated
	}
	return vms + len(ids), simulated
}

// BusyPercent returns the share of its virtual CPUs that a VM needs; 0 if that is not known.
func BusyPercent(vm *api.OverviewVM) float64 {
	if vm.DemandCores == nil || vm.VCPUs <= 0 {
		return 0
	}
	return min(100, 100**vm.DemandCores/float64(vm.VCPUs))
}

// DescribePause returns a sentence on the cluster's pause, or "" if there is none.
func DescribePause(p api.Pause, now time.Time) string {
	if !p.Paused {
		return ""
	}
	text := "Migrations are paused"
	if p.Until != nil {
		text += " until " + words.Clock(*p.Until, now)
	}
	if p.Reason != "" {
		text += ": " + p.Reason
	}
	return text + "."
}

// TitleOf says in a few words what was decided.
func TitleOf(d *api.Decision) string {
	move := d.VMName + " to " + d.To
	switch d.Action {
	case "move":
		return "Move " + move
	case "advise":
		return "Advice: move " + move
	case "wait-approval":
		return "Shall " + d.VMName + " move to " + d.To + "?"
	case "plan":
		return "Plan: move " + d.VMName + " later"
	case "stuck":
		return "No host can take " + cmp.Or(d.VMName, "a VM")
	case "frozen":
		return "Nothing is planned now"
	}
	return "All VMs stay"
}

package clustertext

import (
	"cmp"
	"fmt"
	"slices"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/display"
)

// noticeableLoss is the share of lost time from which a VM counts as slowed.
const noticeableLoss = 0.05

// IsSlowed reports whether a VM loses a noticeable share of its time to contention. loss may be nil.
func IsSlowed(loss *api.LostTime) bool { return loss != nil && loss.Total >= noticeableLoss }

// ListSlowed returns the VMs that are slowed by contention, the worst first.
func ListSlowed(c *api.Cluster) []PlacedVM {
	slowed := slices.DeleteFunc(ListVMs(c), func(vm PlacedVM) bool { return !IsSlowed(vm.Loss) })
	slices.SortStableFunc(slowed, func(a, b PlacedVM) int { return cmp.Compare(b.Loss.Total, a.Loss.Total) })
	return slowed
}

// NameScarcest names the resource to which a VM loses most time.
func NameScarcest(loss *api.LostTime) string {
	scarcest, most := api.ResourceCPU, 0.0
	for resource, share := range loss.Parts() {
		if share > most {
			scarcest, most = resource, share
		}
	}
	return nameResource(string(scarcest))
}

// tellSlowed tells of contention that no planner acts on, and that has not lasted long enough to be a problem.
func tellSlowed(worst PlacedVM) Headline {
	return Headline{Trouble: fmt.Sprintf("%s on %s is short of %s.", worst.Name, worst.Host, NameScarcest(worst.Loss)),
		Detail: "It has recently lost " + display.Percent(worst.Loss.Total) + " of its time. No migration is planned."}
}

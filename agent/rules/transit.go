package rules

import (
	"slices"

	"headroom/agent/api"
)

// transitRanks say which copy of a migrating VM counts: that of the source, until the other one has arrived.
var transitRanks = map[api.Transit]int{api.TransitArriving: 1, api.TransitLeaving: 2, "": 3}

// dropSecondCopies returns the hosts with each migrating VM on only one of them. A VM that runs twice stays on both.
func dropSecondCopies(hosts []Host) []Host {
	best := map[string]int{}

	for _, h := range hosts {
		for _, vm := range h.VMs {
			best[vm.VM] = max(best[vm.VM], transitRanks[vm.Transit])
		}
	}

	hosts = slices.Clone(hosts)
	for i := range hosts {
		hosts[i].VMs = slices.DeleteFunc(slices.Clone(hosts[i].VMs), func(vm api.VMRules) bool {
			return transitRanks[vm.Transit] < best[vm.VM]
		})
	}

	return hosts
}

package planner

import (
	"cmp"
	"slices"
)

// compatibilityRefusals checks the CPU model, storage pools and networks of a host. If
// strict is false, what the host does not gossip is not checked.
func compatibilityRefusals(model, hostModel string, pools, hostPools, nets, hostNets []string, strict bool) []Refusal {
	var out []Refusal
	if model != "" && model != hostModel && (strict || hostModel != "") {
		out = append(out, refuse(RefuseCPUModel, "needs CPU model %s, the host has %s", model, cmp.Or(hostModel, "an unknown one")))
	}
	for _, pool := range pools {
		if !slices.Contains(hostPools, pool) && (strict || len(hostPools) > 0) {
			out = append(out, refuse(RefusePool, "needs storage pool %s, which the host does not have", pool))
		}
	}
	for _, net := range nets {
		if !slices.Contains(hostNets, net) && (strict || len(hostNets) > 0) {
			out = append(out, refuse(RefuseNetwork, "needs network %s, which the host does not have", net))
		}
	}
	return out
}

// problemRefusals returns a refusal for each problem that the destination has found. After a
// time-out their kind is not a lasting one, so that the source asks again soon.
func (n *Need) problemRefusals(kind RefusalKind, problems []string) []Refusal {
	if n.CompareTimedOut {
		kind = RefuseUnhealthy
	}
	var out []Refusal
	for _, problem := range problems {
		out = append(out, refuse(kind, "%s", problem))
	}
	return out
}

package planner

import (
	"fmt"
	"slices"
	"strings"

	"headroom/planner/internal/risk"
)

// ListCrowdedCPUs lists sets of CPUs that are too few for the VMs that are pinned to them,
// although the host as a whole may have cores to spare. Nobody moves because of it: the VMs
// would be pinned to the same CPUs elsewhere, and their owner can pin them better.
func ListCrowdedCPUs(h Host, p Policy) []string {
	return new(h.WithAssumedDemand()).listCrowdedCPUs(&p)
}

func (h *Host) listCrowdedCPUs(p *Policy) []string {
	out := []string{}
	g := h.forecastGrid()
	known := map[string]bool{}
	for i := range h.VMs {
		set := h.VMs[i].Placement.CPUs
		name := formatRanges(set)
		if len(set) == 0 || known[name] {
			continue
		}
		known[name] = true
		loads := newResourceLoads(g, risk.Limits{risk.CPU: float64(len(set))})
		l := loads.loads[risk.CPU]
		var vms []string
		for j := range h.VMs {
			vm := &h.VMs[j]
			if len(vm.Placement.CPUs) > 0 && isSubset(vm.Placement.CPUs, set) && !vm.Suspended {
				l.add(new(vm.cpuDemand()))
				vms = append(vms, vm.displayName())
			}
		}
		if len(vms) > 1 && loads.firstContention(p.ContentionProbability).Resource != "" {
			out = append(out, fmt.Sprintf("%s are pinned to CPU %s and need up to %.2f cores there", joinSome(vms), name, p90(l.Peak())))
		}
	}
	slices.Sort(out)
	return out
}

// pinningRefusals refuses a pinned VM that would compete with other pinned VMs for its CPUs. The demand of each
// is taken to be spread evenly over the CPUs to which it is pinned.
func (h *Host) pinningRefusals(need *Need) []Refusal {
	cpus := need.Placement.CPUs
	if len(cpus) == 0 {
		return nil
	}
	taken := 0.0
	addPinned := func(pinned []int, demand Demand) {
		if shared := len(pinned) - len(differenceOf(pinned, cpus)); shared > 0 {
			taken += p90(demand.Peak) * float64(shared) / float64(len(pinned))
		}
	}
	for i := range h.VMs {
		if vm := &h.VMs[i]; !h.isArriving(vm.ID) {
			addPinned(vm.Placement.CPUs, vm.cpuDemand())
		}
	}
	for _, other := range h.pendingNeeds() {
		addPinned(other.Placement.CPUs, other.CPU)
	}
	if taken < calmCores || taken+p90(need.CPU.Peak) <= float64(len(cpus)) {
		return nil
	}
	return []Refusal{refuse(RefuseNUMA, "is pinned to CPU %s, of which other pinned VMs use %.1f cores there", formatRanges(cpus), taken)}
}

// joinSome joins names, and counts those after the first few.
func joinSome(names []string) string {
	const most = 4
	if more := len(names) - most; more > 0 {
		return fmt.Sprintf("%s and %d more VMs", strings.Join(names[:most], ", "), more)
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

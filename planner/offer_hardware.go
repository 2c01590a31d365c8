package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/internal/units"
	"headroom/planner/risk"
)

// NUMANode is one NUMA node of a host.
type NUMANode struct {
	ID     int   `json:"id"`
	Memory MiB   `json:"memory_mib"`
	CPUs   []int `json:"cpus,omitempty"` // the online ones
	// HugePages are part of Memory.
	HugePages []HugePages `json:"huge_pages,omitempty"`
	// FreeIsolated are its isolated CPUs to which no VM is pinned. They are not part of the host's capacity.
	FreeIsolated []int `json:"free_isolated,omitempty"`
}

// memoryIn returns the node's memory in pages of one size; 0 stands for ordinary ones.
func (n *NUMANode) memoryIn(pageKiB int) MiB {
	ordinary := n.Memory
	for _, pages := range n.HugePages {
		if pages.SizeKiB == pageKiB {
			return pages.Memory
		}
		ordinary -= pages.Memory
	}
	if pageKiB > 0 {
		return 0
	}
	return ordinary
}

// IsolatedCoresFor returns the capacity that the host gains with some VMs, because they are pinned to its free
// isolated CPUs.
func (h *Host) IsolatedCoresFor(needs ...*Need) (cores Cores) {
	for i := range h.NUMANodes {
		for _, cpu := range h.NUMANodes[i].FreeIsolated {
			if slices.ContainsFunc(needs, func(n *Need) bool { return slices.Contains(n.Placement.CPUs, cpu) }) {
				cores++
			}
		}
	}
	return cores
}

// pendingIsolatedCores is IsolatedCoresFor the VMs that the host expects.
func (h *Host) pendingIsolatedCores() Cores {
	for i := range h.NUMANodes {
		if len(h.NUMANodes[i].FreeIsolated) > 0 {
			return h.IsolatedCoresFor(h.pendingNeeds()...)
		}
	}
	return 0
}

// NUMABinding is memory of a VM that must come from the given NUMA nodes. If Memory is
// 0, the nodes must exist but may be full.
type NUMABinding struct {
	Nodes  []int `json:"nodes"` // ascending
	Memory MiB   `json:"memory_mib,omitempty"`
}

// Placement ties a VM to NUMA nodes and CPUs of its host. The hypervisor requires the
// same of the destination, and cannot start the copy without them.
type Placement struct {
	Bindings []NUMABinding `json:"bindings,omitempty"`
	CPUs     []int         `json:"cpus,omitempty"` // host CPUs that a thread is pinned to; ascending
}

// numaRefusals lists the parts of the need's placement that the host cannot provide. The
// memory of a node is free unless it is bound to VMs. Where the kernel puts the memory
// of other VMs is not known.
func (h *Host) numaRefusals(need *Need) []Refusal {
	if len(need.Placement.CPUs)+len(need.Placement.Bindings) == 0 {
		return nil
	}
	var out refusalList
	cpus, nodes := need.Placement.CPUs, []int(nil)
	for _, b := range need.Placement.Bindings {
		nodes = append(nodes, b.Nodes...)
	}
	for _, n := range h.NUMANodes {
		cpus, nodes = differenceOf(cpus, n.CPUs), differenceOf(nodes, []int{n.ID})
	}
	out.addIf(len(cpus) > 0, RefuseNUMA, "is pinned to CPU %s, which the host does not have", formatRanges(cpus))
	out.addIf(len(nodes) > 0, RefuseNUMA, "is bound to NUMA node %s, which the host does not have", formatRanges(sortedSet(nodes)))
	if len(out) > 0 {
		return out
	}
	return h.bindingRefusals(need.Placement.Bindings, need.HugePageKiB)
}

// maxNodeSets limits the sets of nodes that bindingRefusals checks.
const maxNodeSets = 256

// bindingRefusals checks whether the nodes have enough memory for the present bindings
// and extra together. By Hall's theorem they do if and only if no set of nodes has less
// memory than is bound to nodes of that set alone. It is enough to check the unions of
// overlapping bindings, and only those that extra adds to. Each page size is a pool of its own.
func (h *Host) bindingRefusals(extra []NUMABinding, pageKiB int) []Refusal {
	extra = slices.DeleteFunc(slices.Clone(extra), func(b NUMABinding) bool { return b.Memory <= 0 })
	if len(extra) == 0 {
		return nil
	}
	bound := append(h.allBindings(pageKiB), extra...)
	if !slices.ContainsFunc(h.NUMANodes, func(n NUMANode) bool { return len(n.HugePages) > 0 }) {
		pageKiB = 0 // only the size of each node is known
	}
	for _, set := range nodeSetUnions(bound) {
		if !slices.ContainsFunc(extra, func(b NUMABinding) bool { return isSubset(b.Nodes, set) }) {
			continue
		}
		var has, needed MiB
		for _, n := range h.NUMANodes {
			if slices.Contains(set, n.ID) {
				has += n.memoryIn(pageKiB)
			}
		}
		for _, b := range bound {
			if isSubset(b.Nodes, set) {
				needed += b.Memory
			}
		}
		// The negation refuses a NaN too.
		if !(needed <= has) {
			neededText, hasText := units.FormatSizes(needed, has)
			return []Refusal{refuse(RefuseNUMA, "%s would be bound to NUMA node %s, which has %s", neededText, formatRanges(set), hasText)}
		}
	}
	return nil
}

// allBindings are those of the host's VMs, leases and incoming VMs with one page size.
func (h *Host) allBindings(pageKiB int) []NUMABinding {
	var out []NUMABinding
	for i := range h.VMs {
		if h.VMs[i].HugePageKiB == pageKiB {
			out = append(out, h.VMs[i].Placement.Bindings...)
		}
	}
	for _, n := range h.pendingNeeds() {
		if n.HugePageKiB == pageKiB {
			out = append(out, n.Placement.Bindings...)
		}
	}
	return out
}

// nodeSetUnions returns the node sets of the bindings and all unions of overlapping ones.
func nodeSetUnions(bindings []NUMABinding) [][]int {
	var out [][]int
	known := map[string]bool{}
	keep := func(set []int) {
		if key := formatRanges(set); !known[key] && len(out) < maxNodeSets {
			known[key] = true
			out = append(out, set)
		}
	}
	for _, b := range bindings {
		keep(b.Nodes)
	}
	for i := 0; i < len(out); i++ {
		for _, b := range bindings {
			if slices.ContainsFunc(b.Nodes, func(id int) bool { return slices.Contains(out[i], id) }) {
				keep(sortedSet(slices.Concat(out[i], b.Nodes)))
			}
		}
	}
	return out
}

func sortedSet(ids []int) []int { return slices.Compact(slices.Sorted(slices.Values(ids))) }

func differenceOf(a, b []int) []int {
	return slices.DeleteFunc(slices.Clone(a), func(id int) bool { return slices.Contains(b, id) })
}

// isSubset says whether set contains all of part.
func isSubset(part, set []int) bool {
	return !slices.ContainsFunc(part, func(id int) bool { return !slices.Contains(set, id) })
}

// formatRanges formats ascending numbers as the kernel does: 0-3,8.
func formatRanges(ids []int) string {
	var b strings.Builder
	for i := 0; i < len(ids); {
		j := i
		for j+1 < len(ids) && ids[j+1] == ids[j]+1 {
			j++
		}
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprint(&b, ids[i])
		if j > i {
			fmt.Fprintf(&b, "-%d", ids[j])
		}
		i = j + 1
	}
	return b.String()
}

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
		loads := newResourceLoads(g, risk.Limits{units.CPU: float64(len(set))})
		l := loads.loads[units.CPU]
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
		if vm := &h.VMs[i]; !h.IsArriving(vm.ID) {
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

// HugePages are pages of one size that a host has set aside. A VM that consists of them
// takes nothing from the host's other memory, and no other VM can use them.
type HugePages struct {
	SizeKiB int `json:"size_kib"`
	Memory  MiB `json:"memory_mib"` // that VMs can use
}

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

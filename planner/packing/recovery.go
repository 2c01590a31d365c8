package packing

import (
	"maps"
	"slices"

	"headroom/internal/ha"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// A packing shows that the guests of a failed host have places. This file asks whether the platform's HA manager finds them.

// StartCheck asks the hosts whether they could start some VMs, whatever their rules and the free capacity.
// It returns the refusals for each VM.
type StartCheck func(vms []*VM) []map[planner.HostID]ha.Refusal

// WithStartCheck returns the cluster with a way to ask the hosts. Without one, only what a VM's own host knows counts.
func (c *Cluster) WithStartCheck(check StartCheck) *Cluster {
	out := *c
	out.checkStarts = check
	return &out
}

// CheckRecovery says what can go wrong when HA recovers the guests of a host.
// Only the hosts that have told their VMs' devices are checked for those.
func (c *Cluster) CheckRecovery() (recovery ha.Recovery) {
	for _, managed := range c.listHAClusters() {
		recovery.Add(managed.CheckRecovery())
	}
	return recovery
}

// AdviseOnRecovery is CheckRecovery with the breaches, the cures of the crowdings, and the commands that prevent the rest.
func (c *Cluster) AdviseOnRecovery() (recovery ha.Recovery, commands []string) {
	for _, managed := range c.listHAClustersWithRelatives() {
		found := managed.CheckRecovery()
		found.Breaches = managed.ListBreaches()
		managed.AddCures(&found)
		recovery.Add(found)
		commands = append(commands, managed.ListCommands(found)...)
	}
	return recovery, commands
}

// whyRecoveryWorse says what HA would do wrong in this cluster, and not in an earlier one; empty: nothing.
func (c *Cluster) whyRecoveryWorse(before *Cluster) string {
	after := c.CheckRecovery()
	if len(after.Hazards)+len(after.Crowdings) == 0 {
		return ""
	}
	return after.WhyWorseThan(before.CheckRecovery())
}

func (c *Cluster) listHAClusters() (clusters []ha.Cluster) {
	settled := c.withoutExpected(isAnyHold).withArrivalsComplete()

	for _, hosts := range settled.groupHostsByHAManager() {
		clusters = append(clusters, settled.newHACluster(hosts))
	}

	return clusters
}

// listHAClustersWithRelatives also finds each guest's rivals and companions, which only the breaches need.
func (c *Cluster) listHAClustersWithRelatives() (clusters []ha.Cluster) {
	settled := c.withoutExpected(isAnyHold).withArrivalsComplete()

	for _, hosts := range settled.groupHostsByHAManager() {
		cluster := settled.newHACluster(hosts)
		newRelatives(hosts).addToCluster(cluster)
		clusters = append(clusters, cluster)
	}

	return clusters
}

func (c *Cluster) groupHostsByHAManager() (groups [][]*host) {
	byPlatform := map[string][]*host{}
	for _, h := range c.hosts {
		if h.HA != nil {
			byPlatform[h.Platform] = append(byPlatform[h.Platform], h)
		}
	}

	for _, platform := range slices.Sorted(maps.Keys(byPlatform)) {
		groups = append(groups, byPlatform[platform])
	}

	return groups
}

// newHACluster takes the guests' nodes from the hosts, on which a question may have moved them.
func (c *Cluster) newHACluster(hosts []*host) (cluster ha.Cluster) {
	var resources []*VM
	nodes := map[ha.ID]string{}
	for _, h := range hosts {
		for i := range h.VMs {
			if vm := &h.VMs[i]; vm.HA != nil {
				resources, nodes[vm.HA.ID] = append(resources, vm), h.HA.Node
			}
		}
	}

	refusals := make([]map[planner.HostID]ha.Refusal, len(resources))
	if c.checkStarts != nil && len(resources) > 0 {
		refusals = c.checkStarts(resources)
	}

	for _, h := range hosts {
		node := c.newHANode(h)
		for i := range h.VMs {
			if vm := &h.VMs[i]; vm.HA != nil {
				node.Guests = append(node.Guests, c.newHAGuest(vm, hosts, refusals[0], nodes))
				refusals = refusals[1:]
			} else {
				node.Others = append(node.Others, vm.findConfiguredSize())
			}
		}
		node.Others = append(node.Others, make([]ha.Load, len(h.Containers))...) // their sizes are not known
		cluster = append(cluster, node)
	}
	return cluster
}

// newHANode returns a host without its guests. The nodes that a question has switched off are not open.
func (c *Cluster) newHANode(h *host) *ha.Node {
	memory := h.SumMemory()
	node := &ha.Node{
		Manager:   *h.HA,
		Host:      h.Name,
		MemoryMiB: h.Machine.MemoryMiB,
		FreeMiB:   float64(memory.Usable-memory.Needed-h.kept) + h.HA.CountedTwiceMiB,
		CPUs:      float64(h.Machine.Threads),
		Use:       h.findPresentUse(),
	}

	node.Open = slices.DeleteFunc(slices.Clone(node.Open), func(name string) bool {
		id, hasReported := c.haNodes[name]
		return hasReported && c.findHost(id) == nil
	})
	return node
}

// MeasureOwnMemory returns ha.Manager.OwnMiB. It needs Machine, and a report that no question has changed.
func (s *HostReport) MeasureOwnMemory() float64 {
	return s.Machine.MemoryMiB*s.Machine.MemoryUse - float64(s.SumMemory().Used)
}

// findPresentUse follows the guests that a question has moved.
func (h *host) findPresentUse() ha.Load {
	ownMiB := h.MeasureOwnMemory()
	if h.HA.OwnMiB != nil {
		ownMiB = *h.HA.OwnMiB
	}

	return ha.Load{
		CPUs: h.Demand.Demand().At(units.CPU, risk.Present),
		MiB:  max(0, ownMiB+float64(h.SumMemory().Used)),
	}
}

// findConfiguredSize returns ha.Guest.Configured. Without a report of it, only a VM's need tells it.
func (vm *VM) findConfiguredSize() ha.Load {
	if vm.Configured != (ha.Load{}) || vm.Need.Method == planner.MethodRestart {
		return vm.Configured
	}
	return ha.Load{CPUs: float64(max(1, vm.Need.VCPUs)), MiB: float64(vm.Need.Memory)}
}

func (c *Cluster) newHAGuest(vm *VM, hosts []*host, refusals map[planner.HostID]ha.Refusal, nodes map[ha.ID]string) ha.Guest {
	g := ha.Guest{Resource: *vm.HA, VM: string(vm.Need.VM), Name: vm.Need.Name, IsTied: vm.Stays != "", Refusals: map[string]ha.Refusal{}}
	g.Configured = vm.findConfiguredSize()
	if vm.Need.HugePageKiB == 0 {
		g.SizeMiB, g.NeedMiB = float64(vm.Need.Memory), float64(vm.Need.OccupiedMemory())
	}

	g.Apart = maps.Clone(g.Apart)
	for id := range g.Apart {
		if node, isReported := nodes[id]; isReported {
			g.Apart[id] = node
		}
	}

	for _, h := range hosts {
		if refusal := refusals[h.ID]; refusal.Text != "" {
			g.Refusals[h.HA.Node] = refusal
		}
		if h.isForbiddenByTags(&vm.Need, &c.policy) {
			g.Unwanted = append(g.Unwanted, h.HA.Node)
		}
	}
	return g
}

// isForbiddenByTags ignores a pin to the present host, which only forbids migrations.
func (h *host) isForbiddenByTags(n *planner.Need, p *planner.Policy) bool {
	rules := planner.Rules{Hosts: n.Hosts}
	if n.Pin != planner.PinHere {
		rules.Pin = n.Pin
	}

	return len(rules.Hosts)+len(rules.Pin) > 0 && len(h.rules.Refusals(&planner.Need{VM: n.VM, Rules: rules}, *p)) > 0
}

// indexHANodes returns the hosts by their names in HA.
func indexHANodes(reports []*HostReport) map[string]planner.HostID {
	nodes := map[string]planner.HostID{}
	for _, s := range reports {
		if s.HA != nil {
			nodes[s.HA.Node] = s.ID
		}
	}
	return nodes
}

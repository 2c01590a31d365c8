package proxmox

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// nodeAffinity is a group of version 8, or a rule of version 9.
type nodeAffinity struct {
	nodes                 string // such as "h0:2,h1"
	isStrict, hasFailback bool
}

func isSet(o object, key string) bool { return fmt.Sprint(o[key]) == "1" }

// listMembers returns the resources of a rule that is in force.
func listMembers(rule object) []string {
	if isSet(rule, "disable") {
		return nil
	}
	return strings.Split(fmt.Sprint(rule["resources"]), ",")
}

// findAffinity takes failback from the group in version 8, and from the resource in version 9.
func (c *Cluster) findAffinity(g *guest) nodeAffinity {
	if c.version < 9 {
		for _, group := range c.groups {
			if group["group"] == g.group {
				return nodeAffinity{fmt.Sprint(group["nodes"]), isSet(group, "restricted"), !isSet(group, "nofailback")}
			}
		}
		return nodeAffinity{hasFailback: true}
	}
	for _, rule := range c.rules {
		if rule["type"] == "node-affinity" && slices.Contains(listMembers(rule), g.serviceID()) {
			return nodeAffinity{fmt.Sprint(rule["nodes"]), isSet(rule, "strict"), g.failback != 0}
		}
	}
	return nodeAffinity{hasFailback: g.failback != 0}
}

// findPriority returns -1 for a node that is not listed.
func (a nodeAffinity) findPriority(node string) int {
	for entry := range strings.SplitSeq(a.nodes, ",") {
		if name, text, _ := strings.Cut(entry, ":"); name == node {
			priority, _ := strconv.Atoi(text) // 0 if none is given
			return priority
		}
	}
	return -1
}

// listBound returns the other guests in a guest's rules of resource affinity.
func (c *Cluster) listBound(g *guest, affinity string) (bound []*guest) {
	for _, rule := range c.rules {
		if rule["type"] != "resource-affinity" || rule["affinity"] != affinity || !slices.Contains(listMembers(rule), g.serviceID()) {
			continue
		}
		for _, other := range c.listAll() {
			if other != g && slices.Contains(listMembers(rule), other.serviceID()) {
				bound = append(bound, other)
			}
		}
	}
	return bound
}

// occupies counts a guest that HA is migrating on both nodes.
func (g *guest) occupies(node string) bool { return g.node == node || g.haTarget == node }

func (c *Cluster) isOpen(node string) bool {
	return !c.offline[node] && c.modes[node] != maintenanceMode
}

// chooseNode follows select_service_node (pve-ha-manager 4.0.7 and 5.2.0, PVE/HA/Manager.pm). It knows nothing of free memory,
// storage or replicas. A guest without failback stays on any allowed node, so it does not return after maintenance.
func (c *Cluster) chooseNode(g *guest) string {
	if !c.findAffinity(g).hasFailback && slices.Contains(c.applyResourceAffinity(g, c.listAllowedNodes(g)), g.node) {
		return g.node
	}

	nodes := c.listBestNodes(g)
	switch {
	case slices.Contains(nodes, g.evacuatedFrom):
		return g.evacuatedFrom
	case len(nodes) == 0 || slices.Contains(nodes, g.node):
		return g.node
	}
	return c.rankNodes(g, nodes)[0]
}

func (c *Cluster) listAllowedNodes(g *guest) []string {
	affinity := c.findAffinity(g)
	return slices.DeleteFunc(c.nodeNames(), func(node string) bool {
		return !c.isOpen(node) || affinity.isStrict && affinity.findPriority(node) < 0
	})
}

// listBestNodes returns the allowed nodes of the highest priority, less those that resource affinity excludes.
func (c *Cluster) listBestNodes(g *guest) []string {
	affinity, nodes := c.findAffinity(g), c.listAllowedNodes(g)
	highest := -1
	for _, node := range nodes {
		highest = max(highest, affinity.findPriority(node))
	}

	nodes = slices.DeleteFunc(nodes, func(node string) bool { return affinity.findPriority(node) < highest })
	return c.applyResourceAffinity(g, nodes)
}

// rankNodes sorts nodes by the scheduler's score, and then by name.
func (c *Cluster) rankNodes(g *guest, nodes []string) []string {
	scores := c.scoreNodes(g)
	scores[c.favoured] = math.Inf(-1)
	slices.SortFunc(nodes, func(a, b string) int { return cmp.Or(cmp.Compare(scores[a], scores[b]), cmp.Compare(a, b)) })
	return nodes
}

// applyResourceAffinity simplifies PVE/HA/Rules/ResourceAffinity.pm (pve-ha-manager 5.2.0): the first partner decides,
// instead of the majority.
func (c *Cluster) applyResourceAffinity(g *guest, nodes []string) []string {
	nodes = slices.Clone(nodes)
	for _, other := range c.listBound(g, "negative") {
		nodes = slices.DeleteFunc(nodes, other.occupies)
	}
	for _, partner := range c.listBound(g, "positive") {
		if node := cmp.Or(partner.haTarget, partner.node); slices.Contains(nodes, node) {
			return []string{node}
		}
	}
	return nodes
}

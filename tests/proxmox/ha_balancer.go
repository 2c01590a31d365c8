package proxmox

import (
	"math"
	"slices"

	"headroom/tests/proxmox/judge"
)

// The defaults of the options ha-auto-rebalance-* (pve-cluster, PVE/DataCenterConfig.pm). The method is "bruteforce".
const (
	imbalanceThreshold = 0.3
	imbalanceRounds    = 3
	imbalanceMargin    = 0.1
)

// balanceLoad follows load_balance (PVE/HA/Manager.pm). It knows nothing of storage, replicas, tags or drains.
func (c *Cluster) balanceLoad() {
	isMoving := func(g *guest) bool { return g.haTarget != "" }
	if !c.rebalances || c.findScheduler() == judge.Basic || slices.ContainsFunc(c.listServices(), isMoving) {
		return
	}

	before := c.calculateImbalance(nil, "")
	if before <= imbalanceThreshold {
		c.ha.imbalancedRounds = 0
		return
	}

	c.ha.imbalancedRounds++
	if c.ha.imbalancedRounds < imbalanceRounds {
		return
	}
	c.ha.imbalancedRounds = 0

	bundle, to, after := c.findBestRebalancing()
	if (before-after)/before < imbalanceMargin {
		return
	}

	for _, g := range bundle {
		c.ha.rebalancings++
		c.startHAMigration(g, to, g.findMotionState())
	}
}

// findBestRebalancing follows get_resource_migration_candidates. Without a candidate, the imbalance is infinite.
func (c *Cluster) findBestRebalancing() (best []*guest, to string, imbalance float64) {
	imbalance = math.Inf(1)
	for _, leader := range c.listServicesByID() {
		bundle := c.findMovableBundle(leader)
		if bundle == nil {
			continue
		}

		for _, node := range c.listBalancingTargets(leader) {
			after := c.calculateImbalance(bundle, node)
			if after < imbalance {
				best, to, imbalance = bundle, node, after
			}
		}
	}
	return best, to, imbalance
}

// findMovableBundle returns a guest with its running partners, or nil. As in the tests of
// get_active_stationary_movable_resource_bundles, which is newer than 5.2.0, one member without auto-rebalance holds them all.
func (c *Cluster) findMovableBundle(leader *guest) []*guest {
	if leader.haState != "started" || !c.isOpen(leader.node) {
		return nil
	}

	bundle := append(c.listBound(leader, "positive"), leader)
	bundle = slices.DeleteFunc(bundle, func(g *guest) bool { return g.haState != "started" })
	if slices.ContainsFunc(bundle, func(g *guest) bool { return g.lacksAutoRebalance || g.node != leader.node }) {
		return nil
	}
	return bundle
}

// listBalancingTargets returns the other nodes of the highest priority that negative affinity allows.
func (c *Cluster) listBalancingTargets(g *guest) []string {
	affinity, nodes := c.findAffinity(g), c.listAllowedNodes(g)
	highest := -1
	for _, node := range nodes {
		highest = max(highest, affinity.findPriority(node))
	}

	return slices.DeleteFunc(nodes, func(node string) bool {
		hasRival := slices.ContainsFunc(c.listBound(g, "negative"), func(other *guest) bool { return other.occupies(node) })
		return node == g.node || hasRival || affinity.findPriority(node) < highest
	})
}

// calculateImbalance returns the spread of the open nodes' loads after some guests have moved: 0 if they are equal, and 1
// if one node has all. A load is the mean of the shares of CPU and memory (proxmox-resource-scheduling, scheduler.rs).
func (c *Cluster) calculateImbalance(moved []*guest, to string) float64 {
	used := map[string]usage{}
	for _, node := range c.nodes {
		used[node] = c.limitToGranted(node, c.measureNode(node))
	}
	for _, g := range moved {
		own := c.limitToGranted(g.node, c.measureGuest(g))
		used[g.node] = used[g.node].add(usage{-own.cores, -own.memoryMiB})
		used[to] = used[to].add(own)
	}

	var count, sum, squares float64
	for _, node := range c.nodes {
		if size := c.hardware[node]; c.isOpen(node) {
			load := (used[node].cores/float64(size.threads) + used[node].memoryMiB/float64(size.memoryMiB)) / 2
			count, sum, squares = count+1, sum+load, squares+load*load
		}
	}
	if count < 2 || sum == 0 {
		return 0
	}

	mean := sum / count
	deviation := math.Sqrt(max(0, squares/count-mean*mean))
	return deviation / mean / math.Sqrt(count-1)
}

// limitToGranted reduces a demand on an overloaded node, because the scheduler "dynamic" only sees the CPU time in use.
func (c *Cluster) limitToGranted(node string, demand usage) usage {
	total, threads := c.measureNode(node).cores, float64(c.hardware[node].threads)
	if c.findScheduler() == judge.Dynamic && total > threads {
		demand.cores *= threads / total
	}
	return demand
}

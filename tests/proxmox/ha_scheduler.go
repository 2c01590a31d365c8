package proxmox

import (
	"cmp"
	"math"
	"slices"

	"headroom/tests/proxmox/judge"
)

// findScheduler returns the option "ha" of the datacenter's "crs". The balancer needs a scheduler that knows the load.
func (c *Cluster) findScheduler() judge.Scheduler {
	if c.rebalances {
		return cmp.Or(c.scheduler, judge.Dynamic)
	}
	return cmp.Or(c.scheduler, judge.Basic)
}

// isScheduled reports whether HA counts a guest on a node. Version 5.2.0 also counts running guests without HA
// (recompute_online_node_usage in PVE/HA/Manager.pm), and 4.0.7 does not.
func (c *Cluster) isScheduled(g *guest, node string) bool {
	isCounted := g.haState != "" && g.haState != "stopped" || c.version >= 9 && g.process != nil
	return isCounted && g.occupies(node)
}

// usage is an amount of CPU and memory.
type usage struct{ cores, memoryMiB float64 }

func (u usage) add(other usage) usage {
	return usage{u.cores + other.cores, u.memoryMiB + other.memoryMiB}
}

func (g *guest) findFullSize() usage { return usage{float64(g.cores), float64(g.memoryMiB)} }

// measureGuest follows PVE/HA/Usage/Static.pm and Dynamic.pm. The latter counts a starting guest with its full size,
// and nothing for one that is recovered only to stay stopped.
func (c *Cluster) measureGuest(g *guest) usage {
	switch {
	case c.findScheduler() == judge.Static:
		return g.findFullSize()
	case g.process == nil && g.requestedState() == "stopped":
		return usage{}
	case g.process == nil:
		return g.findFullSize()
	}
	return usage{g.meanCPU * float64(g.cores), float64(g.usedMiB)}
}

// measureNode returns the usage of a node for the schedulers "static" and "dynamic".
func (c *Cluster) measureNode(node string) (sum usage) {
	if c.findScheduler() == judge.Dynamic {
		sum.memoryMiB = float64(judge.OwnMiB + c.hardware[node].zfsCacheMiB)
	}
	for _, g := range c.listAll() {
		if c.isScheduled(g, node) {
			sum = sum.add(c.measureGuest(g))
		}
	}
	return sum
}

// scoreNodes rates each open node for the start of a guest. The lowest score wins.
func (c *Cluster) scoreNodes(g *guest) map[string]float64 {
	nodes := slices.DeleteFunc(c.nodeNames(), func(node string) bool { return !c.isOpen(node) })
	scores := map[string]float64{}
	if c.findScheduler() == judge.Basic {
		for _, node := range nodes {
			for _, other := range c.listAll() {
				scores[node] += float64(toNumber(c.isScheduled(other, node)))
			}
		}
		return scores
	}

	var alternatives []criteria
	for _, node := range nodes {
		alternatives = append(alternatives, c.rateStart(g, node, nodes))
	}
	for i, closeness := range rankByTOPSIS(alternatives) {
		scores[nodes[i]] = -closeness
	}
	return scores
}

// criteria are the mean and the highest CPU load of the nodes, and then the same for memory. Lower is better.
type criteria [4]float64

var criteriaWeights = criteria{1, 2, 5, 10}

// rateStart follows score_nodes_to_start_resource (proxmox-resource-scheduling, scheduler.rs).
func (c *Cluster) rateStart(g *guest, target string, nodes []string) criteria {
	var squares, highest usage
	for _, node := range nodes {
		used := c.measureNode(node)
		if node == target {
			used = used.add(g.findFullSize())
		}

		size := c.hardware[node]
		cpu, memory := used.cores/float64(size.threads), used.memoryMiB/float64(size.memoryMiB)
		squares = squares.add(usage{cpu * cpu, memory * memory})
		highest = usage{max(highest.cores, cpu), max(highest.memoryMiB, memory)}
	}

	count := float64(len(nodes))
	return criteria{1 + math.Sqrt(squares.cores/count), 1 + highest.cores, 1 + math.Sqrt(squares.memoryMiB/count), 1 + highest.memoryMiB}
}

// rankByTOPSIS returns each alternative's closeness to the best value of all criteria, from 0 to 1.
func rankByTOPSIS(alternatives []criteria) []float64 {
	toBest, toWorst := make([]float64, len(alternatives)), make([]float64, len(alternatives))
	for k, weight := range criteriaWeights {
		norm, best, worst := 0.0, math.Inf(1), 0.0
		for _, a := range alternatives {
			norm, best, worst = math.Hypot(norm, a[k]), min(best, a[k]), max(worst, a[k])
		}
		for i, a := range alternatives {
			toBest[i] = math.Hypot(toBest[i], weight*(a[k]-best)/norm)
			toWorst[i] = math.Hypot(toWorst[i], weight*(a[k]-worst)/norm)
		}
	}

	closeness := make([]float64, len(alternatives))
	for i := range closeness {
		if sum := toBest[i] + toWorst[i]; sum > 0 {
			closeness[i] = toWorst[i] / sum
		}
	}
	return closeness
}

package ha

import (
	"cmp"
	"fmt"
	"slices"
)

// arrivals has the guests that each node gets, by its name.
type arrivals map[string][]*Guest

// choice narrows the nodes that a guest's rules allow.
type choice func(g *Guest, allowed []string) []string

// listSurvivors returns the nodes that HA ranks, or else the name of one that has not reported.
func (c Cluster) listSurvivors(failed *Node) (survivors []*Node, unreported string) {
	for _, name := range failed.Open {
		switch n := c.findNode(name); n {
		case nil:
			return nil, name
		case failed:
		default:
			survivors = append(survivors, n)
		}
	}
	return survivors, ""
}

// predictArrivals returns one outcome for each way in which a scheduler may choose, or else why that is not known.
func (c Cluster) predictArrivals(failed *Node) (outcomes []arrivals, whyUnknown string) {
	scheduler := failed.Scheduler
	survivors, unreported := c.listSurvivors(failed)
	countings := slices.Concat(failed.Countings, failed.LoadCountings)

	switch {
	case unreported != "":
		return nil, "no agent has reported on " + unreported
	case scheduler == "" || len(countings) == 0:
		return nil, "no agent has reported HA's scheduler"
	case !slices.Contains([]Scheduler{Basic, Static, Dynamic}, scheduler):
		return nil, fmt.Sprintf("headroom does not know HA's scheduler %q", scheduler)
	}

	for _, counting := range countings {
		if scheduler == Basic {
			outcomes = append(outcomes, c.placeByCount(failed, counting))
			continue
		}

		// HA sorts equal scores by name, but its rounding errors can favour any of the equal nodes.
		for _, prefersLast := range []bool{false, true} {
			s := scorer{scheduler: scheduler, prefersLast: prefersLast, byGroup: c.locateGroups(failed)}
			if incomplete := s.addNodes(failed, survivors, counting); incomplete != nil {
				return nil, incomplete.Host + " has not reported the sizes of all its guests"
			}
			outcomes = append(outcomes, collectArrivals(failed, s.placeGuest))
		}
	}
	return outcomes, ""
}

func (c Cluster) placeByCount(failed *Node, counting Counting) arrivals {
	counts := map[string]int{}
	for _, n := range c {
		counts[n.Node] = len(n.Guests)
		if counting == CountsAll {
			counts[n.Node] += len(n.Others)
		}
	}

	counter := NewCounter(counts)
	counter.byGroup = c.locateGroups(failed)
	return collectArrivals(failed, func(g *Guest, allowed []string) []string {
		return []string{counter.Place(g.Group, allowed)}
	})
}

// scorer chooses nodes as the schedulers "static" and "dynamic" do.
type scorer struct {
	scheduler   Scheduler
	prefersLast bool
	nodes       []scoredNode
	byGroup     map[ID]string
}

// addNodes returns a node of which a figure is missing; nil: all are known.
func (s *scorer) addNodes(failed *Node, survivors []*Node, counting Counting) (incomplete *Node) {
	sizes := failed.listSizes(CountsResources)
	for i := range failed.Stopped {
		if s.scheduler == Static {
			sizes = append(sizes, failed.Stopped[i].Configured)
		}
	}
	if slices.Contains(sizes, Load{}) {
		return failed
	}

	for _, n := range survivors {
		if n.CPUs == 0 || n.MemoryMiB == 0 {
			return n
		}

		node := scoredNode{name: n.Node, capacity: Load{CPUs: n.CPUs, MiB: n.MemoryMiB}}
		if s.scheduler == Dynamic {
			node.load = n.Use
			s.nodes = append(s.nodes, node)
			continue
		}

		for _, size := range n.listSizes(counting) {
			if size == (Load{}) {
				return n
			}
			node = node.withGuest(size)
		}
		s.nodes = append(s.nodes, node)
	}
	return nil
}

// listSizes returns the configured sizes of the running guests that HA counts.
func (n *Node) listSizes(counting Counting) (sizes []Load) {
	for i := range n.Guests {
		sizes = append(sizes, n.Guests[i].Configured)
	}
	if counting == CountsAll {
		sizes = append(sizes, n.Others...)
	}
	return sizes
}

func (s *scorer) placeGuest(g *Guest, allowed []string) []string {
	if partnerNode := s.byGroup[g.Group]; slices.Contains(allowed, partnerNode) {
		allowed = []string{partnerNode}
	}

	scores := scoreNodes(s.nodes, g.Configured)
	best := -1
	for i, n := range s.nodes {
		isBetter := best < 0 || scores[i] > scores[best] || s.prefersLast && scores[i] == scores[best]
		if isBetter && slices.Contains(allowed, n.name) {
			best = i
		}
	}

	chosen := &s.nodes[best]
	if g.Group != "" {
		s.byGroup[g.Group] = chosen.name
	}
	if s.scheduler == Static || !g.isStopped { // "dynamic" adds only the guests that are starting to the measured use
		*chosen = chosen.withGuest(g.Configured)
	}
	return []string{chosen.name}
}

// locateGroups returns the surviving nodes on which partners run. HA sends the other partners there.
func (c Cluster) locateGroups(failed *Node) map[ID]string {
	nodes := map[ID]string{}
	for _, n := range c {
		for i := range n.Guests {
			if group := n.Guests[i].Group; group != "" && n != failed {
				nodes[group] = n.Node
			}
		}
	}
	return nodes
}

func keepSingleChoice(_ *Guest, allowed []string) []string {
	if len(allowed) > 1 {
		return nil
	}
	return allowed
}

func keepAllChoices(_ *Guest, allowed []string) []string { return allowed }

// collectArrivals places the resources of a failed node in HA's order.
func collectArrivals(failed *Node, choose choice) arrivals {
	guests := make([]*Guest, len(failed.Guests))
	for i := range guests {
		guests[i] = &failed.Guests[i]
	}
	for _, stopped := range failed.Stopped {
		guests = append(guests, &Guest{Resource: stopped.Resource, Configured: stopped.Configured, isStopped: true})
	}
	slices.SortFunc(guests, func(a, b *Guest) int { return cmp.Compare(a.ID, b.ID) })

	out := arrivals{}
	for _, g := range guests {
		allowed := g.ListChoices(failed.Open, failed.Node)
		if len(allowed) == 0 {
			continue
		}
		for _, name := range choose(g, allowed) {
			if !g.isStopped {
				out[name] = append(out[name], g)
			}
		}
	}
	return out
}

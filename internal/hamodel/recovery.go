package hamodel

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"headroom/internal/measure"
)

// Cluster has the nodes of one HA manager that have reported their capacity.
type Cluster []*Node

// Node is a host with its running guests.
type Node struct {
	Manager
	// Host is its name in headroom.
	Host string
	// MemoryMiB is all that the machine has; 0: not known. FreeMiB is what its guests do not need.
	MemoryMiB, FreeMiB float64
	// Guests are those under HA. Others counts the rest.
	Guests []Guest
	Others int
}

// Guest is a resource with what the other nodes say about it.
type Guest struct {
	Resource
	VM, Name string
	// SizeMiB is the memory that it may take when it boots, and NeedMiB what it usually needs.
	SizeMiB, NeedMiB float64
	// IsTied is true if it is known that no other node can run it.
	IsTied bool
	// Refusals are by node. Unwanted are the nodes that headroom's own rules forbid, which HA does not know.
	Refusals map[string]Refusal
	Unwanted []string

	isStopped bool
}

// Refusal is why a guest could not start on a node. The zero value means that it could.
type Refusal struct {
	Text string
	// IsUnchecked means that Text only says why this is not known.
	IsUnchecked bool
}

// Hazard is a guest that may stay down after the failure of its node, although another node could run it.
type Hazard struct {
	Guest *Guest
	From  *Node
	// To is a node that HA may choose, and Refusal is that node's. To is empty if HA has no choice.
	To string
	Refusal
}

// Crowding is a node that may run out of memory after the failure of another.
type Crowding struct {
	From, To *Node
	// IsCertain means that HA's choice is known, and that the guests' usual needs exceed the free memory by ShortMiB.
	IsCertain bool
	ShortMiB  float64
}

// Recovery is what can go wrong when HA recovers the guests of one failed node.
type Recovery struct {
	Hazards   []Hazard
	Crowdings []Crowding // at most one for each failed node
}

func (c Cluster) findNode(name string) *Node {
	if i := slices.IndexFunc(c, func(n *Node) bool { return n.Node == name }); i >= 0 {
		return c[i]
	}
	return nil
}

// CheckRecovery fails each node in turn.
func (c Cluster) CheckRecovery() (r Recovery) {
	for _, failed := range c {
		for i := range failed.Guests {
			if hazard, isFound := c.findHazard(&failed.Guests[i], failed); isFound {
				r.Hazards = append(r.Hazards, hazard)
			}
		}

		if crowding, isFound := c.findCrowding(failed); isFound {
			r.Crowdings = append(r.Crowdings, crowding)
		}
	}
	return r
}

// checkStart says why a guest could not start on a node, whatever else runs there.
func (c Cluster) checkStart(g *Guest, name string) Refusal {
	node := c.findNode(name)
	switch {
	case g.Lacks[name] != "":
		return Refusal{Text: g.Lacks[name]}
	case node == nil:
		return Refusal{Text: "no agent has reported on it", IsUnchecked: true}
	case node.MemoryMiB > 0 && g.SizeMiB > node.MemoryMiB:
		needed, total := measure.Sizes(g.SizeMiB, node.MemoryMiB)
		return Refusal{Text: fmt.Sprintf("it needs %s of memory, and that node has %s in all", needed, total)}
	}
	return g.Refusals[name]
}

// listSafeNodes returns the other open nodes on which a guest is known to start.
func (c Cluster) listSafeNodes(g *Guest, from *Node) []string {
	return slices.DeleteFunc(slices.Clone(from.Open), func(name string) bool {
		return name == from.Node || c.checkStart(g, name).Text != ""
	})
}

// findHazard considers every choice, since each start or migration of a guest can change which one HA makes.
// It leaves a guest that can run nowhere else to the check of the capacity.
func (c Cluster) findHazard(g *Guest, from *Node) (found Hazard, isFound bool) {
	choices := g.ListChoices(from.Open, from.Node)
	found = Hazard{Guest: g, From: from}
	if len(choices) == 0 {
		found.Text = "its HA rules leave no node"
	}

	for _, name := range choices {
		refusal := c.checkStart(g, name)
		if refusal.Text != "" && (found.Text == "" || found.IsUnchecked && !refusal.IsUnchecked) {
			found.To, found.Refusal = name, refusal
		}
	}
	if found.Text == "" || g.IsTied {
		return Hazard{}, false
	}

	hasAlternative := slices.ContainsFunc(c.listSafeNodes(g, from), func(name string) bool { return !g.isKeptFrom(name) })
	return found, hasAlternative
}

// arrivals has the guests that each node gets, by its name.
type arrivals map[string][]*Guest

// predictArrivals returns one outcome for each way in which HA may choose, and whether these are complete. If they are not,
// the single outcome has only the guests that have one choice.
func (c Cluster) predictArrivals(failed *Node) (outcomes []arrivals, isComplete bool) {
	isReported := func(name string) bool { return c.findNode(name) != nil }
	if len(failed.Countings) == 0 || slices.ContainsFunc(failed.Open, func(name string) bool { return !isReported(name) }) {
		return []arrivals{collectArrivals(failed, keepSingleChoice)}, false
	}

	for _, counting := range failed.Countings {
		counter := NewCounter(c.countGuests(counting))
		counter.byGroup = c.locateGroups(failed)
		outcomes = append(outcomes, collectArrivals(failed, func(g *Guest, choices []string) []string {
			return []string{counter.Place(g.Group, choices)}
		}))
	}
	return outcomes, true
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

func keepSingleChoice(_ *Guest, choices []string) []string {
	if len(choices) > 1 {
		return nil
	}
	return choices
}

func keepAllChoices(_ *Guest, choices []string) []string { return choices }

func collectArrivals(failed *Node, choose func(g *Guest, choices []string) []string) arrivals {
	guests := make([]*Guest, len(failed.Guests))
	for i := range guests {
		guests[i] = &failed.Guests[i]
	}
	for _, r := range failed.Stopped {
		guests = append(guests, &Guest{Resource: r, isStopped: true})
	}
	slices.SortFunc(guests, func(a, b *Guest) int { return cmp.Compare(a.ID, b.ID) })

	out := arrivals{}
	for _, g := range guests {
		choices := g.ListChoices(failed.Open, failed.Node)
		if len(choices) == 0 {
			continue
		}
		for _, name := range choose(g, choices) {
			if !g.isStopped {
				out[name] = append(out[name], g)
			}
		}
	}
	return out
}

func (c Cluster) countGuests(counting Counting) map[string]int {
	counts := map[string]int{}
	for _, n := range c {
		counts[n.Node] = len(n.Guests)
		if counting == CountsAll {
			counts[n.Node] += n.Others
		}
	}
	return counts
}

// findFullest returns the node that lacks the most memory for its arrivals; nil: none lacks any.
func (c Cluster) findFullest(a arrivals, sizeOf func(*Guest) float64) (fullest *Node, shortMiB float64) {
	for _, name := range slices.Sorted(maps.Keys(a)) {
		node := c.findNode(name)
		if node == nil {
			continue
		}

		short := -node.FreeMiB
		for _, g := range a[name] {
			short += sizeOf(g)
		}
		if short > shortMiB {
			fullest, shortMiB = node, short
		}
	}
	return fullest, shortMiB
}

// findCrowding is certain only if each outcome overfills a node with the guests' usual needs.
func (c Cluster) findCrowding(failed *Node) (Crowding, bool) {
	outcomes, isComplete := c.predictArrivals(failed)

	certain := Crowding{From: failed, IsCertain: true}
	for _, outcome := range outcomes {
		certain.To, certain.ShortMiB = c.findFullest(outcome, func(g *Guest) float64 { return g.NeedMiB })
		if certain.To == nil {
			break
		}
	}
	if certain.To != nil {
		return certain, true
	}

	if !isComplete {
		outcomes = []arrivals{collectArrivals(failed, keepAllChoices)}
	}
	for _, outcome := range outcomes {
		if to, _ := c.findFullest(outcome, func(g *Guest) float64 { return g.SizeMiB }); to != nil {
			return Crowding{From: failed, To: to}, true
		}
	}
	return Crowding{}, false
}

// WhyWorseThan names a certain fault that an earlier result does not have; empty: there is none.
func (r Recovery) WhyWorseThan(before Recovery) string {
	for _, h := range r.Hazards {
		wasKnown := slices.ContainsFunc(before.Hazards, func(b Hazard) bool { return b.Guest.VM == h.Guest.VM && !b.IsUnchecked })
		if !h.IsUnchecked && !wasKnown {
			return fmt.Sprintf("after the failure of %s, HA might leave %s down", h.From.Host, h.Guest.Name)
		}
	}

	for _, c := range r.Crowdings {
		wasKnown := slices.ContainsFunc(before.Crowdings, func(b Crowding) bool { return b.From.Host == c.From.Host && b.IsCertain })
		if c.IsCertain && !wasKnown {
			return fmt.Sprintf("after the failure of %s, HA would overfill the memory of %s", c.From.Host, c.To.Host)
		}
	}
	return ""
}

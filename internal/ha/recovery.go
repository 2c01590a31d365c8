package ha

import (
	"fmt"
	"slices"

	"headroom/internal/units"
)

// Cluster has the nodes of one HA manager that have reported their capacity.
type Cluster []*Node

// Node is a host with its running guests.
type Node struct {
	Manager
	// Host is its name in headroom.
	Host string
	// MemoryMiB is all that the machine has; 0: not known. FreeMiB is what its guests do not need, nor those that
	// are off in their usual hours.
	MemoryMiB, FreeMiB float64
	// CPUs counts its threads; 0: not known. Use is what the whole machine uses now.
	CPUs float64
	Use  Load
	// Guests are those under HA. Others has Guest.Configured of each other one.
	Guests []Guest
	Others []Load
}

// Guest is a resource with what the other nodes say about it.
type Guest struct {
	Resource
	VM, Name string
	// SizeMiB is the memory that it may take when it boots, and NeedMiB what it usually needs.
	SizeMiB, NeedMiB float64
	// Configured is its size for HA's scheduler. The zero value means that it is not known.
	Configured Load
	// IsTied is true if it is known that no other node can run it.
	IsTied bool
	// Refusals are by node. Unwanted are the nodes that headroom's own rules forbid, which HA does not know.
	Refusals map[string]Refusal
	Unwanted []string
	// Rivals and Companions are the running guests from which, and with which, those rules keep it.
	Rivals, Companions []Relative

	isStopped bool
}

// Refusal is why a guest could not start on a node. The zero value means that it could.
type Refusal struct {
	Text string
	// IsUnchecked means that Text only says why this is not known.
	IsUnchecked bool
	// LacksAgent is one such cause.
	LacksAgent bool
}

// Hazard is a guest that may stay down after the failure of its node, although another node could run it.
type Hazard struct {
	Guest *Guest
	From  *Node
	// To is a node that HA may choose, and Refusal is that node's. To is empty if HA has no choice.
	To string
	Refusal
}

// Recovery is what can go wrong when HA recovers the guests of one failed node.
type Recovery struct {
	Hazards   []Hazard
	Crowdings []Crowding // at most one for each failed node
	// Breaches are only set on request: see ListBreaches.
	Breaches []Breach
}

// Add appends the findings of another cluster.
func (r *Recovery) Add(other Recovery) {
	r.Hazards = append(r.Hazards, other.Hazards...)
	r.Crowdings = append(r.Crowdings, other.Crowdings...)
	r.Breaches = append(r.Breaches, other.Breaches...)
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
		return Refusal{Text: "no agent has reported on it", IsUnchecked: true, LacksAgent: true}
	case node.MemoryMiB > 0 && g.SizeMiB > node.MemoryMiB:
		needed, total := units.FormatSizes(g.SizeMiB, node.MemoryMiB)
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

// WhyWorseThan names a certain fault that an earlier result does not have; empty: there is none.
func (r Recovery) WhyWorseThan(before Recovery) string {
	for _, h := range r.Hazards {
		wasKnown := slices.ContainsFunc(before.Hazards, func(b Hazard) bool { return b.Guest.VM == h.Guest.VM && !b.IsUnchecked })
		if !h.IsUnchecked && !wasKnown {
			return fmt.Sprintf("after the failure of %s, HA might leave %s down", h.From.Host, h.Guest.Name)
		}
	}

	for _, c := range r.Crowdings {
		wasKnown := slices.ContainsFunc(before.Crowdings, func(b Crowding) bool { return b.From.Host == c.From.Host && b.WhyUnknown == "" })
		if c.WhyUnknown == "" && !wasKnown {
			return fmt.Sprintf("after the failure of %s, HA would overfill the memory of %s", c.From.Host, c.To.Host)
		}
	}
	return ""
}

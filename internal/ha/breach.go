package ha

import "slices"

// HA does not know headroom's rules. This file finds the mandatory ones that it may break after a failure.

// Relative is a running guest that a mandatory rule binds to another one.
type Relative struct {
	Name string
	// ID is empty unless it is under HA.
	ID ID
	// Nodes are those that a rival closes: its own, or those of its zone.
	Nodes []string
}

// Breach is a mandatory rule that HA may break after the failure of a guest's node.
type Breach struct {
	Guest *Guest
	From  *Node
	// To is a node that HA may choose.
	To   string
	Kind BreachKind
	// Other names the rival or companion.
	Other string
}

// BreachKind says which rule would be broken.
type BreachKind int

// The kinds.
const (
	OnForbiddenNode BreachKind = iota
	BesideRival
	WithoutCompanion
)

// ListBreaches returns at most one of each kind for a guest. Like findHazard, it considers every choice of HA.
func (c Cluster) ListBreaches() (breaches []Breach) {
	for _, failed := range c {
		for i := range failed.Guests {
			breaches = append(breaches, c.findBreaches(&failed.Guests[i], failed)...)
		}
	}

	return breaches
}

func (c Cluster) findBreaches(g *Guest, from *Node) (breaches []Breach) {
	if len(g.Unwanted)+len(g.Rivals)+len(g.Companions) == 0 {
		return nil
	}

	add := func(kind BreachKind, to, other string) {
		if !slices.ContainsFunc(breaches, func(b Breach) bool { return b.Kind == kind }) {
			breaches = append(breaches, Breach{Guest: g, From: from, To: to, Kind: kind, Other: other})
		}
	}

	for _, to := range c.listStarts(g, from) {
		if slices.Contains(g.Unwanted, to) {
			add(OnForbiddenNode, to, "")
		}

		for _, rival := range g.Rivals {
			if slices.Contains(rival.Nodes, to) {
				add(BesideRival, to, rival.Name)
			}
		}

		for _, companion := range g.Companions {
			if c.mayLeaveBehind(g, from, to, companion.ID) {
				add(WithoutCompanion, to, companion.Name)
			}
		}
	}

	return breaches
}

// listStarts returns HA's choices without those on which the guest is known not to start.
func (c Cluster) listStarts(g *Guest, from *Node) []string {
	return slices.DeleteFunc(g.ListChoices(from.Open, from.Node), func(name string) bool {
		refusal := c.checkStart(g, name)
		return refusal.Text != "" && !refusal.IsUnchecked
	})
}

// mayLeaveBehind reports whether HA may restart a companion from the same node elsewhere. Only the first of the two counts.
func (c Cluster) mayLeaveBehind(g *Guest, from *Node, to string, companion ID) bool {
	other, node := c.findGuest(companion)
	if node != from || other.ID < g.ID || g.Group != "" && g.Group == other.Group {
		return false
	}

	return slices.ContainsFunc(c.listStarts(other, from), func(name string) bool { return name != to })
}

func (c Cluster) findGuest(id ID) (*Guest, *Node) {
	for _, n := range c {
		if i := slices.IndexFunc(n.Guests, func(g Guest) bool { return g.ID == id }); i >= 0 {
			return &n.Guests[i], n
		}
	}

	return nil, nil
}

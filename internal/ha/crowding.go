package ha

import (
	"maps"
	"slices"
)

// Crowding is a node that runs out of memory after the failure of another.
type Crowding struct {
	From, To *Node
	// ShortMiB is by how much the arriving guests exceed its free memory.
	ShortMiB float64
	// FitsAtMeasuredUse is true if they exceed it only if they boot at their full size.
	FitsAtMeasuredUse bool
	// WhyUnknown says why HA's choice cannot be predicted. The crowding is then only the worst case.
	WhyUnknown string
	// Cure is set by AddCures. The zero value means that no change helps.
	Cure Cure
}

// Cure is a change of HA's settings.
type Cure struct {
	// UsesStatic changes the scheduler to Static.
	UsesStatic bool
	// LevelsPriorities gives all nodes the same priority in the rules of the failed node's guests.
	LevelsPriorities bool
}

// cures are in the order of their preference.
var cures = []Cure{
	{UsesStatic: true},
	{LevelsPriorities: true},
	{UsesStatic: true, LevelsPriorities: true},
}

// findFullest returns the node that lacks the most memory in any outcome; nil: none lacks any.
func (c Cluster) findFullest(outcomes []arrivals, sizeOf func(*Guest) float64) (fullest *Node, shortMiB float64) {
	for _, outcome := range outcomes {
		for _, name := range slices.Sorted(maps.Keys(outcome)) {
			node := c.findNode(name)
			if node == nil {
				continue
			}

			short := -node.FreeMiB
			for _, g := range outcome[name] {
				short += sizeOf(g)
			}
			if short > shortMiB {
				fullest, shortMiB = node, short
			}
		}
	}
	return fullest, shortMiB
}

// measureCrowding counts the arriving guests as N+1 does without HA: they may boot at their full size.
func (c Cluster) measureCrowding(failed *Node, outcomes ...arrivals) (Crowding, bool) {
	found := Crowding{From: failed}
	found.To, found.ShortMiB = c.findFullest(outcomes, func(g *Guest) float64 { return g.NeedMiB })
	if found.To == nil {
		found.To, found.ShortMiB = c.findFullest(outcomes, func(g *Guest) float64 { return g.SizeMiB })
		found.FitsAtMeasuredUse = true
	}
	return found, found.To != nil
}

// findCrowding needs no prediction if every choice fits, or if the guests that have only one do not.
func (c Cluster) findCrowding(failed *Node) (Crowding, bool) {
	worstCase, isPossible := c.measureCrowding(failed, collectArrivals(failed, keepAllChoices))
	if !isPossible {
		return Crowding{}, false
	}

	outcomes, whyUnknown := c.predictArrivals(failed)
	if whyUnknown == "" {
		return c.measureCrowding(failed, outcomes...)
	}

	if forced, isFound := c.measureCrowding(failed, collectArrivals(failed, keepSingleChoice)); isFound {
		return forced, true
	}
	worstCase.WhyUnknown = whyUnknown
	return worstCase, true
}

// AddCures sets for each predicted crowding the first change that ends it, and that makes no other failure worse.
func (c Cluster) AddCures(r *Recovery) {
	for i := range r.Crowdings {
		crowding := &r.Crowdings[i]
		helps := func(cure Cure) bool { return c.isCuredBy(cure, crowding.From, r) }
		if crowding.WhyUnknown != "" {
			continue
		}

		if k := slices.IndexFunc(cures, helps); k >= 0 {
			crowding.Cure = cures[k]
		}
	}
}

func (c Cluster) isCuredBy(cure Cure, failed *Node, before *Recovery) bool {
	changed := c.applyCure(cure, failed)
	if _, isLeft := changed.findCrowding(changed.findNode(failed.Node)); isLeft {
		return false
	}

	after := changed.CheckRecovery()
	hasUnknown := slices.ContainsFunc(after.Crowdings, func(c Crowding) bool { return c.WhyUnknown != "" })
	return !hasUnknown && after.WhyWorseThan(*before) == ""
}

// applyCure returns a changed copy. A rule also changes for its guests on other nodes.
func (c Cluster) applyCure(cure Cure, failed *Node) (changed Cluster) {
	levelled := map[string]bool{}
	for i := range failed.Guests {
		levelled[failed.Guests[i].Rule.Name] = cure.LevelsPriorities
	}

	for _, original := range c {
		n := *original
		if cure.UsesStatic {
			n.Scheduler = Static
			n.LoadCountings = slices.Concat(n.Countings, n.LoadCountings)
			n.Countings = nil
		}

		n.Guests = slices.Clone(n.Guests)
		for i := range n.Guests {
			n.Guests[i].Rule.levelIf(levelled)
		}
		n.Stopped = slices.Clone(n.Stopped)
		for i := range n.Stopped {
			n.Stopped[i].Rule.levelIf(levelled)
		}
		changed = append(changed, &n)
	}
	return changed
}

// levelIf gives the rule's nodes the same priority if its name is among some. It leaves the old map as it is.
func (r *Rule) levelIf(names map[string]bool) {
	if !names[r.Name] {
		return
	}

	priorities := map[string]int{}
	for node := range r.Priorities {
		priorities[node] = 0
	}
	r.Priorities = priorities
}

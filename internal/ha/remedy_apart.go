package ha

import (
	"maps"
	"slices"

	"headroom/internal/shell"
)

// This file turns headroom's anti-affinity into HA's negative resource affinity.

// withRestrictions returns a copy of the cluster in which the guests have their new rules.
func (c Cluster) withRestrictions(restrictions []*restriction) (changed Cluster) {
	for _, n := range c {
		node := *n
		node.Guests = slices.Clone(n.Guests)
		changed = append(changed, &node)
	}

	for _, r := range restrictions {
		for _, id := range r.resources {
			if g, _ := changed.findGuest(id); g != nil {
				g.Rule = r.rule
			}
		}
	}

	return changed
}

// formatSeparations returns the rules for each set of rivals that HA can keep apart.
func (c Cluster) formatSeparations(isTaken map[string]bool) (commands []string) {
	isHandled := map[ID]bool{}

	for _, b := range c.ListBreaches() {
		if b.Kind != BesideRival || isHandled[b.Guest.ID] {
			continue
		}

		members, pairs := c.collectRivals(b.Guest)
		for _, id := range members {
			isHandled[id] = true
		}

		if len(pairs) == 0 || !c.maySeparate(members, pairs) {
			continue
		}

		if len(pairs) == len(members)*(len(members)-1)/2 {
			pairs = [][]ID{members}
		}

		for _, resources := range pairs {
			name := chooseName("apart-"+string(slices.Min(resources)), isTaken)
			commands = append(commands, shell.Join("ha-manager", "rules", "add", "resource-affinity", name,
				"--resources", formatIDs(resources), "--affinity", "negative"))
		}
	}

	return commands
}

// collectRivals returns the resources that a chain of rules links with a guest, and the pairs that HA does not keep apart yet.
func (c Cluster) collectRivals(first *Guest) (members []ID, pairs [][]ID) {
	members = []ID{first.ID}

	for i := 0; i < len(members); i++ {
		g, _ := c.findGuest(members[i])

		for _, rival := range g.Rivals {
			if _, isKnown := g.Apart[rival.ID]; isKnown || rival.ID == "" {
				continue
			}

			if !slices.Contains(members, rival.ID) {
				members = append(members, rival.ID)
			}

			if g.ID < rival.ID {
				pairs = append(pairs, []ID{g.ID, rival.ID})
			}
		}
	}

	return members, pairs
}

// maySeparate reports whether HA accepts the rules, and then has a safe choice for each guest and no forbidden one.
// Rivals run on different nodes, so the rules move nothing.
func (c Cluster) maySeparate(members []ID, pairs [][]ID) bool {
	changed := c.withRestrictions(nil)

	for _, pair := range pairs {
		changed.keepApart(pair[0], pair[1])
		changed.keepApart(pair[1], pair[0])
	}

	return !slices.ContainsFunc(members, func(id ID) bool {
		g, from := changed.findGuest(id)
		isBesideRival := func(b Breach) bool { return b.Kind == BesideRival }

		// HA would extend the rules to positive partners, and refuses them beside several priorities.
		return g.Group != "" || g.Rule.hasPriorities() ||
			len(changed.listStarts(g, from)) == 0 || slices.ContainsFunc(changed.findBreaches(g, from), isBesideRival)
	})
}

func (c Cluster) keepApart(id, from ID) {
	g, _ := c.findGuest(id)
	_, node := c.findGuest(from)

	apart := map[ID]string{from: node.Node}
	maps.Copy(apart, g.Apart)
	g.Apart = apart
}

func (r *Rule) hasPriorities() bool {
	return len(slices.Compact(slices.Sorted(maps.Values(r.Priorities)))) > 1
}

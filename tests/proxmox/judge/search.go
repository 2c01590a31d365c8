package judge

import (
	"fmt"
	"slices"
)

// reserveMiB is what a drain must leave free on each node: the documented default of planner.reserve_memory_mib.
const reserveMiB = gib

// Consent is what an operator has allowed.
type Consent struct{ CopiesDisks, RestartsContainers bool }

// layout has the guests of each node, and the memory that they may use.
type layout struct {
	guests    map[string][]*Guest
	usableMiB map[string]int
}

func (s *Site) newLayout(keptFreeMiB int) layout {
	l := layout{map[string][]*Guest{}, map[string]int{}}
	for _, n := range s.Nodes {
		l.guests[n.Name], l.usableMiB[n.Name] = s.ListGuests(n.Name), n.MemoryMiB-OwnMiB-keptFreeMiB
	}
	return l
}

// checkArrival applies the hard rules and the memory limit.
func (l layout) checkArrival(g *Guest, node string) error {
	free := l.usableMiB[node]
	for _, other := range l.guests[node] {
		if g.Apart != "" && g.Apart == other.Apart {
			return fmt.Errorf("it must keep apart from %s", other.Name)
		}
		free -= other.UsedMiB
	}
	if !g.isAllowedOn(node) {
		return fmt.Errorf("a rule forbids %s", node)
	}
	if g.UsedMiB > free {
		return fmt.Errorf("it needs %d MiB, and %d are free", g.UsedMiB, free)
	}
	return nil
}

// canPlace tries every assignment of some guests to some nodes.
func (l layout) canPlace(guests []*Guest, nodes []string, mayGo func(*Guest, string) bool) bool {
	if len(guests) == 0 {
		return true
	}
	return slices.ContainsFunc(nodes, func(node string) bool {
		if !mayGo(guests[0], node) || l.checkArrival(guests[0], node) != nil {
			return false
		}
		before := l.guests[node]
		l.guests[node] = append(before, guests[0])
		fits := l.canPlace(guests[1:], nodes, mayGo)
		l.guests[node] = before
		return fits
	})
}

// CanRestart reports whether all guests of a failed node have a place on the others.
func (s *Site) CanRestart(node string) bool {
	return s.newLayout(0).canPlace(s.ListGuests(node), s.listNodesBut(node), s.hasDisks)
}

// canMigrate reports whether a migration is permitted and would succeed. It runs the job to its destination.
func (s *Site) canMigrate(g *Guest, to string, consent Consent) bool {
	if g.HasBindMount || g.IsContainer && !consent.RestartsContainers {
		return false
	}
	return s.hasDisks(g, to) || consent.CopiesDisks && (len(g.Replicas) == 0 || g.Replicas[to] == Disabled)
}

// wouldStayOn reports whether HA leaves a guest on a node while all nodes are available.
func (s *Site) wouldStayOn(g *Guest, node string) bool {
	return !g.HA.HasFailback || slices.Contains(g.HA.listPreferred(s.listNodesBut("")), node)
}

// isHeldByHA reports whether a guest can only leave through HA's maintenance mode.
func (s *Site) isHeldByHA(g *Guest) bool {
	return !slices.ContainsFunc(s.listNodesBut(g.Node), func(node string) bool { return s.wouldStayOn(g, node) })
}

// CanDrain reports whether a node can be emptied safely, without moving the guests of other nodes. With maintenance mode,
// a guest that HA holds must be safe on each node that HA could choose.
func (s *Site) CanDrain(node string, consent Consent, usesMaintenanceMode bool) bool {
	l, others := s.newLayout(reserveMiB), s.listNodesBut(node)
	var free []*Guest
	for _, g := range s.ListGuests(node) {
		if !usesMaintenanceMode || !s.isHeldByHA(g) {
			free = append(free, g)
			continue
		}
		for _, to := range g.HA.listPreferred(others) {
			if !s.canMigrate(g, to, consent) || l.checkArrival(g, to) != nil {
				return false
			}
			l.guests[to] = append(l.guests[to], g)
		}
	}
	return l.canPlace(free, others, func(g *Guest, to string) bool { return s.canMigrate(g, to, consent) && s.wouldStayOn(g, to) })
}

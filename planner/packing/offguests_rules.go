package packing

import (
	"cmp"
	"slices"
	"strings"

	"headroom/planner"
)

// The rules of a guest that is off rank the hosts for a drain, a restart or a new VM. They bind an optional migration,
// and N+1, which must also hold in the hours in which that guest runs.

// listWeeklyUnits returns all guests of a host as they need another one within a week after its loss.
func (c *Cluster) listWeeklyUnits(h *host) []*unit {
	units := c.listLostUnits(h)
	if len(h.OffGuests) > 0 {
		units = joinByAffinity(append(units, c.listOffUnits(h)...))
	}

	for _, u := range units {
		u.meetsOffGuests = true
	}

	return units
}

// findRival says which guest's anti-affinity forbids a host for a VM of a unit; empty: none does.
func (p *packing) findRival(u *unit, n *planner.Need, h *host) string {
	why := p.findAntiAffineVM(n, u.from, h)
	if why == "" && u.meetsOffGuests {
		return p.findOffRival(n, u.from, h)
	}

	return why
}

// findOffRival is findAntiAffineVM for the guests that are off.
func (p *packing) findOffRival(n *planner.Need, from, h *host) string {
	why := n.DescribeOffConflict(h.OffGuests)
	if why != "" || !planner.NewZoneRule(n.VM, n.AntiAffinity).Applies(from.findZone(), h.Zone) {
		return why
	}

	for _, mate := range slices.Concat(p.hosts, p.closed) {
		if rival := n.FindOffZoneRival(mate.OffGuests); rival != "" && strings.EqualFold(mate.Zone, h.Zone) {
			return n.DescribeOffZoneRival(rival)
		}
	}

	return ""
}

// findOffConflict says which rule would be broken once the guests that are off run, if a unit went to a host;
// empty: none.
func (p *packing) findOffConflict(u *unit, h *host) string {
	for _, n := range u.needs {
		if why := cmp.Or(p.findOffRival(n, u.from, h), p.findLostCompanion(u, n, h)); why != "" {
			return why
		}
	}

	return ""
}

// findLostCompanion says which guest that is off would start on another host than a VM that must stay with it. That
// cannot be helped if the VM has to leave.
func (p *packing) findLostCompanion(u *unit, n *planner.Need, h *host) string {
	if u.from != nil && u.isOptional {
		return n.DescribeOffCompanion(u.from.OffGuests)
	}

	if u.from != nil || n.DescribeOffCompanion(h.OffGuests) != "" {
		return ""
	}

	for _, other := range p.hosts {
		if why := n.DescribeOffCompanion(other.OffGuests); why != "" {
			return why + " on " + other.Name
		}
	}

	return ""
}

// takeTurns reports whether one of two guests is off, and never runs together with the other.
func takeTurns(a, b *planner.Need) bool {
	return (isOff(a) || isOff(b)) && !a.UsualHours.Overlaps(b.UsualHours)
}

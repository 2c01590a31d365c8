package planner

import (
	"slices"
	"strings"

	"headroom/planner/hostname"
)

// location is a host as rules can name it.
type location struct {
	id         HostID
	name, zone string
}

func (h *Host) location() location  { return location{h.ID, h.Name, h.Zone} }
func (p *Peer) location() location  { return location{p.ID, p.Name, p.Zone} }
func (o *Offer) location() location { return location{o.Host, o.Name, o.Zone} }

// isNamed says whether the word of a host rule stands for the host or its zone.
func (l location) isNamed(word string) bool {
	return namesHost(word, l.id, l.name) || hostname.NamesZone(word, l.zone)
}

// ZoneGroups returns the rules of an anti-affinity that keep VMs in different zones.
func ZoneGroups(antiAffinity []string) (out []string) {
	for _, rule := range antiAffinity {
		if hostname.IsZoneGroup(rule) {
			out = append(out, strings.ToLower(rule))
		}
	}
	return out
}

// SharesZoneGroup says whether an anti-affinity has one of some results of ZoneGroups.
func SharesZoneGroup(antiAffinity, groups []string) bool {
	return slices.ContainsFunc(groups, func(g string) bool { return containsFold(antiAffinity, g) })
}

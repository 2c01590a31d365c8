package cephstate

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// MonitorMap is the reply to `mon dump`.
type MonitorMap struct {
	IsStretched flag           `json:"stretch_mode"`
	Tiebreaker  string         `json:"tiebreaker_mon"`
	Members     []monitorEntry `json:"mons"`
}

type monitorEntry struct {
	Name     string   `json:"name"`
	Location location `json:"crush_location"`
}

// location has the names of CRUSH buckets by their type.
type location map[string]string

// UnmarshalJSON reads "{room=east,rack=r1}", as Ceph 16 writes it, and [{"key": "room", "val": "east"}], as Ceph 20 does.
// Another form leaves the location empty. Only stretch mode needs it, and checkUnknownSites then takes over.
func (l *location) UnmarshalJSON(data []byte) error {
	*l = location{}

	var text string
	if json.Unmarshal(data, &text) == nil {
		for pair := range strings.SplitSeq(strings.Trim(text, "{}"), ",") {
			kind, name, _ := strings.Cut(pair, "=")
			l.add(kind, name)
		}
		return nil
	}

	var pairs []struct {
		Kind string `json:"key"`
		Name string `json:"val"`
	}
	if json.Unmarshal(data, &pairs) == nil {
		for _, pair := range pairs {
			l.add(pair.Kind, pair.Name)
		}
	}
	return nil
}

func (l location) add(kind, name string) {
	if kind != "" && name != "" {
		l[kind] = name
	}
}

// listSites returns the monitors of the two sites that have data; nil: the map is not stretched, or not understood.
// The map does not name the type of bucket that divides the sites. It is the one by which the tiebreaker is at a third place.
func (m *MonitorMap) listSites() map[string][]string {
	i := slices.IndexFunc(m.Members, func(e monitorEntry) bool { return e.Name == m.Tiebreaker })
	if !m.IsStretched || i < 0 {
		return nil
	}

	third := m.Members[i].Location
	for _, kind := range slices.Sorted(maps.Keys(third)) {
		sites := map[string][]string{}
		for _, member := range m.Members {
			if site := member.Location[kind]; site != third[kind] {
				sites[site] = append(sites[site], member.Name)
			}
		}
		if len(sites) == 2 && sites[""] == nil {
			return sites
		}
	}
	return nil
}

// usualStretchMonitors are two at each site, and the tiebreaker.
const usualStretchMonitors = 5

// checkUnknownSites replaces checkSiteMonitors if the monitors' sites are not known. Any two monitors may then be
// all that a site has. In a smaller cluster than usual, one may be.
func (s *stop) checkUnknownSites() []Harm {
	monitors := &s.status.Monitors
	isAtDataSite := func(d Daemon) bool { return d.ID != monitors.Tiebreaker }
	ownMonitors := filter(selectService(s.own, Monitor), isAtDataSite)
	if len(ownMonitors)+len(selectService(s.own, OSD)) == 0 {
		return nil
	}

	offline := listIDs(filter(s.listOffline(Monitor), isAtDataSite))
	for _, member := range monitors.Members {
		isMissing := member.Name != monitors.Tiebreaker && !slices.Contains(s.status.Quorum, member.Name)
		if isMissing && !slices.Contains(offline, member.Name) {
			offline = append(offline, member.Name)
		}
	}

	hasSpare := len(monitors.Members) >= usualStretchMonitors
	if len(offline) == 0 || len(offline) == 1 && hasSpare {
		return nil
	}

	harm := Harm{
		Service:    Monitor,
		Reason:     "in stretch mode, each site needs a monitor, and the monitors' sites are not known",
		IsInherent: len(offline) == len(ownMonitors),
		IsUnproven: true,
		IsStretch:  true,
	}
	if len(ownMonitors) == 0 {
		harm.Service = OSD
	}
	return []Harm{harm}
}

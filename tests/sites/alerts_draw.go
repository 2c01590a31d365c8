package sites

import (
	"math/rand/v2"
	"slices"
)

// OutageKind is what fails in an AlertIncident.
type OutageKind string

// The kinds.
const (
	HostCrash     OutageKind = "crash"
	Partition     OutageKind = "partition"            // both sides reach the target
	LostLink      OutageKind = "lost link"            // the host reaches neither its peers nor the target
	SwitchDown    OutageKind = "switch"               // that for all hosts
	MeshDown      OutageKind = "cluster network down" // the hosts reach only the target
	LibvirtDown   OutageKind = "libvirt down"
	NoTarget      OutageKind = "hosts without a target"
	TargetBlocked OutageKind = "target blocked for some hosts"
	TargetDown    OutageKind = "target down"
)

var (
	// hostOutages must be reported, and targetOutages are in the way.
	hostOutages   = []OutageKind{HostCrash, Partition, LostLink, SwitchDown, MeshDown, LibvirtDown}
	targetOutages = []OutageKind{NoTarget, TargetBlocked, TargetDown}
	// OutageKinds has all.
	OutageKinds = slices.Concat(hostOutages, targetOutages)
)

// Outage is one failure. Its times are minutes since the incident began.
type Outage struct {
	Kind OutageKind
	// Hosts are indexes. The lowest has the lowest ID. nil: all.
	Hosts []int
	// Until is 0 if it is not repaired.
	From, Until int
}

// AlertIncident is a site with overlapping outages.
type AlertIncident struct {
	Hosts int
	// LargeHosts have a VM that fits on no other host, so N+1 is never met.
	LargeHosts []int
	Outages    []Outage
}

// hasOutage reports whether one of some kinds affects a host in a minute.
func (inc *AlertIncident) hasOutage(host, minute int, kinds ...OutageKind) bool {
	return slices.ContainsFunc(inc.Outages, func(o Outage) bool {
		isActive := minute >= o.From && (o.Until == 0 || minute < o.Until)
		return isActive && slices.Contains(kinds, o.Kind) && (o.Hosts == nil || slices.Contains(o.Hosts, host))
	})
}

// DrawAlertIncident returns one to three outages of hosts, and up to three of the target. In the end, some host can deliver.
func DrawAlertIncident(seed uint64) AlertIncident {
	random := rand.New(rand.NewPCG(seed, 1))
	inc := AlertIncident{Hosts: 3 + random.IntN(6)}
	switch {
	case seed%25 == 0:
		inc.Hosts = 32
	case seed%10 == 0:
		inc.Hosts = 9 + random.IntN(12)
	}
	if random.IntN(3) == 0 {
		inc.LargeHosts = []int{random.IntN(inc.Hosts)}
	}

	survivor := 1 + random.IntN(inc.Hosts-1)
	drawHosts := func(most int) []int {
		order := slices.DeleteFunc(random.Perm(inc.Hosts), func(i int) bool { return i == survivor })
		if random.IntN(2) == 0 { // the reporter and its successors
			slices.Sort(order)
		}
		return order[:1+random.IntN(most)]
	}
	mostHosts := map[OutageKind]int{HostCrash: 2, LostLink: 1, Partition: inc.Hosts / 2, LibvirtDown: inc.Hosts - 1}

	for range 1 + random.IntN(3) {
		o := Outage{Kind: hostOutages[random.IntN(len(hostOutages))], From: random.IntN(7)}
		o.Until = o.From + noticeMinutes + random.IntN(6)
		if mostHosts[o.Kind] > 0 {
			o.Hosts = drawHosts(mostHosts[o.Kind])
		}
		if o.Kind == HostCrash && random.IntN(2) == 0 {
			o.Until = 0
		}
		inc.Outages = append(inc.Outages, o)
	}

	for _, kind := range targetOutages {
		switch {
		case random.IntN(3) > 0:
		case kind == TargetDown:
			inc.Outages = append(inc.Outages, Outage{Kind: kind, Until: 4 + random.IntN(14)})
		default:
			inc.Outages = append(inc.Outages, Outage{Kind: kind, Hosts: drawHosts(inc.Hosts - 1)})
		}
	}
	return inc
}

// The fixed incidents last five minutes, on eight hosts.
var (
	SwitchIncident   = AlertIncident{Hosts: 8, Outages: []Outage{{Kind: SwitchDown, Until: 5}}}
	LostLinkIncident = AlertIncident{Hosts: 8, Outages: []Outage{{Kind: LostLink, Hosts: []int{4}, Until: 5}}}
)

// countMinutes includes the time for the last retries.
func (inc *AlertIncident) countMinutes() (minutes int) {
	const aftermath = 14
	for _, o := range inc.Outages {
		minutes = max(minutes, o.From, o.Until)
	}
	return minutes + aftermath
}

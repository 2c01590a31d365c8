package packing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// A guest that is off counts as allocated in its usual hours. Whatever goes to its host must fit beside it, and if its
// host is lost, it needs a place on another one.

// period is a time that counts from now. The zero value is the coming week.
type period struct{ beginsIn, lasts time.Duration }

// describeOffGuests returns Sheet.OffGuests.
func describeOffGuests(h *planner.Host) longterm.OffGuests {
	guests := slices.Clone(h.OffGuests)
	for i := range guests {
		guests[i].Load = guests[i].Load.KeepLastWeek()
	}
	return guests
}

// dropStandbys returns the sheets without the places of guests that run on another host.
func dropStandbys(reports []*HostReport) []*HostReport {
	if !slices.ContainsFunc(reports, func(s *HostReport) bool { return len(s.OffGuests) > 0 }) {
		return reports
	}

	isRunning := map[string]bool{}
	for _, s := range reports {
		for i := range s.VMs {
			if n := &s.VMs[i].Need; n.Method != planner.MethodOffline {
				isRunning[string(n.VM)] = true
			}
		}
	}

	reports = slices.Clone(reports)
	isStandby := func(g longterm.OffGuest) bool { return isRunning[g.ID] }
	for i, s := range reports {
		if slices.ContainsFunc(s.OffGuests, isStandby) {
			reports[i] = new(*s)
			reports[i].OffGuests = slices.DeleteFunc(slices.Clone(s.OffGuests), isStandby)
		}
	}
	return reports
}

// addGuests counts the hours in which running guests are off, and those in which guests that are off run.
func addGuests(growth *longterm.Growth, needs []*planner.Need) {
	for _, n := range needs {
		switch {
		case isOff(n):
			growth.AddExpected(n.UsualHours, float64(n.UsualMemory))
		case n.HugePageKiB == 0:
			growth.AddRunning(n.UsualHours, float64(n.Memory))
		}
	}
}

func isOff(n *planner.Need) bool { return n.UsualMemory > 0 }

// addPlaces completes a new host.
func (h *host) addPlaces(now time.Time) {
	if len(h.OffGuests) > 0 {
		h.growth = sumGrowth([]*host{h})
		h.kept = planner.MiB(h.growth.FindKept(now, longterm.Week).MemoryMiB)
	}
}

// listOffUnits returns the guests that are off as they need another host after the loss of theirs. Only their memory and their
// rules about other guests count.
func (c *Cluster) listOffUnits(h *host) (all []*unit) {
	for i := range h.OffGuests {
		guest := &h.OffGuests[i]
		if guest.MemoryMiB == 0 {
			continue
		}

		need := planner.Need{
			VM:          planner.VMID(guest.ID),
			Name:        guest.Name,
			Rules:       planner.FindRulesWhileOff(guest),
			UsualHours:  &guest.Hours,
			UsualMemory: planner.MiB(guest.MemoryMiB),
			Profile:     planner.NewProfile(c.now, risk.Demand{units.CPU: constantSeries(0)}),
		}
		u := h.newUnit(&VM{Need: need})
		u.stays = guest.Stays
		u.boots = true
		if c.hasUnneededMemory {
			c.basis.applyTo(u)
		}
		all = append(all, u)
	}
	return all
}

// findKept returns the memory that must stay free beside a unit on a host, for the guests that are off.
func (u *unit) findKept(h *host, now time.Time) longterm.Kept {
	hasOffGuests := h.growth != nil || slices.ContainsFunc(u.needs, isOff) || slices.ContainsFunc(h.added, isOff)
	if !hasOffGuests {
		return longterm.Kept{}
	}

	var growth longterm.Growth
	if h.growth == nil {
		addGuests(&growth, h.residents)
	} else {
		growth = *h.growth
		addGuests(&growth, h.added)
	}

	addGuests(&growth, u.needs)
	if own := slices.IndexFunc(h.OffGuests, u.standsFor); own >= 0 {
		growth.AddExpected(&h.OffGuests[own].Hours, -h.OffGuests[own].MemoryMiB)
	}

	return growth.FindKeptIn(u.findOfflineHours(), now.Add(u.stay.beginsIn), cmp.Or(u.stay.lasts, longterm.Week))
}

// findOfflineHours returns those in which a unit that migrates while it is off takes memory, and nil for another unit.
func (u *unit) findOfflineHours() *longterm.Hours {
	var hours longterm.Hours

	for _, n := range u.needs {
		if n.Method != planner.MethodOffline {
			return nil
		}

		if isOff(n) && n.Overcommit != planner.OvercommitAnywhere {
			hours.Add(n.UsualHours)
		}
	}

	return &hours
}

// standsFor reports whether a unit is the request to start a guest that is off.
func (u *unit) standsFor(guest longterm.OffGuest) bool {
	return u.from == nil && len(u.needs) > 0 && strings.EqualFold(u.needs[0].Name, guest.Name)
}

// takesPlace reports whether a unit does not fit a host beside the guests that are off. A guest that starts in its own
// place takes nobody's, even if the places exceed the memory.
func (u *unit) takesPlace(h *host, now time.Time) bool {
	kept := planner.MiB(u.findKept(h, now).MemoryMiB)
	if kept == 0 {
		return false
	}

	takesMemory := func(n *planner.Need) bool { return isOff(n) || n.HugePageKiB == 0 && n.Memory > 0 }
	isOwnPlace := func(g longterm.OffGuest) bool { return u.standsFor(g) && u.sumMemory() <= planner.MiB(g.MemoryMiB) }
	if !slices.ContainsFunc(u.needs, takesMemory) || slices.ContainsFunc(h.OffGuests, isOwnPlace) {
		return false
	}

	return kept > h.memoryLeft(0, u.needs...)
}

// describeTakenPlace says why takesPlace is true.
func (u *unit) describeTakenPlace(h *host, now time.Time) string {
	kept := u.findKept(h, now)
	left := h.memoryLeft(0, u.needs...)

	if n := u.needs[0]; isOff(n) && len(u.needs) == 1 {
		return kept.DescribeLack(float64(n.UsualMemory), float64(left))
	}

	if i := slices.IndexFunc(u.needs, isOff); i >= 0 {
		return fmt.Sprintf("lacks the memory for all VMs that must stay with %s, which usually runs on %s", u.needs[i].Name, longterm.FormatTime(kept.At))
	}

	others := slices.DeleteFunc(slices.Clone(h.OffGuests), u.standsFor)
	return kept.Describe(others) + ", and only " + units.FormatSize(max(0, left)) + " would be left"
}

func sumGrowth(hosts []*host) *longterm.Growth {
	growth := &longterm.Growth{}
	for _, h := range hosts {
		growth.AddOff(h.OffGuests)
		addGuests(growth, h.residents)
	}
	return growth
}

func (c *Cluster) hasOffGuests() bool {
	return slices.ContainsFunc(c.hosts, func(h *host) bool { return len(h.OffGuests) > 0 })
}

// Comeback is the most memory that the guests which are off add within a period.
type Comeback struct {
	Memory planner.MiB
	// At is when they first need it, and Names are those that run then.
	At    time.Time
	Names []string
}

// FindComeback returns the zero value if no more memory than now is expected. The guests that are off on the hosts in
// away do not count, because they cannot start.
func (c *Cluster) FindComeback(beginsIn, lasts time.Duration, away ...planner.HostID) Comeback {
	if !c.hasOffGuests() {
		return Comeback{}
	}

	var guests longterm.OffGuests
	var growth longterm.Growth
	for _, h := range c.hosts {
		if !slices.Contains(away, h.ID) {
			guests = append(guests, h.OffGuests...)
		}
		addGuests(&growth, h.residents)
	}
	growth.AddOff(guests)

	kept := growth.FindKept(c.now.Add(beginsIn), lasts)
	found := Comeback{Memory: planner.MiB(kept.MemoryMiB), At: kept.At}
	if found.Memory > 0 {
		found.Names = guests.ListNames(kept.At)
	}
	return found
}

// WithOffGuests returns the cluster with the CPU demand of the guests that are off, and with the memory of its fullest hour.
func (c Changed) WithOffGuests() Changed {
	c.Cluster = c.withOffGuests()
	return c
}

func (c *Cluster) withOffGuests() *Cluster {
	if !c.hasOffGuests() {
		return c
	}

	fullest := c.FindComeback(0, longterm.Week)
	hosts := make([]*host, len(c.hosts))
	for i, h := range c.hosts {
		hosts[i] = c.startOffGuests(h, fullest)
	}
	return c.withHosts(hosts)
}

// startOffGuests gives no memory to the guests that are off in the fullest hour. Their CPU demand has its own times.
func (c *Cluster) startOffGuests(h *host, fullest Comeback) *host {
	report := *h.HostReport
	report.VMs, report.OffGuests = slices.Clone(h.VMs), nil
	for i := range report.VMs {
		if n := &report.VMs[i].Need; fullest.Memory > 0 && !n.UsualHours.Covers(fullest.At) {
			report.releaseMemory(n)
			n.Memory, n.Occupied = 0, 0
		}
	}

	demands := []*risk.Demand{new(fillWeek(*h.Demand.Demand()))}
	for _, g := range h.OffGuests {
		demand := c.expectDemand(g.Load)
		need := planner.Need{VM: planner.VMID(g.ID), Name: g.Name, VCPUs: g.VCPUs, Profile: planner.NewProfile(c.now, demand)}
		if fullest.Memory > 0 && g.Hours.Covers(fullest.At) {
			need.Memory = planner.MiB(g.MemoryMiB)
		}
		report.allocateMemory(&need)
		report.VMs = append(report.VMs, VM{Need: need})
		demands = append(demands, &demand)
	}
	report.Demand = planner.NewProfile(c.now, sumDemands(demands...))
	return newHost(&report, c.speed, c.now)
}

// expectDemand returns the last week of a guest that is off. load may be nil.
func (c *Cluster) expectDemand(load *longterm.Load) risk.Demand {
	series := constantSeries(0)
	for i := range series.History {
		age := time.Duration(len(series.History)-i) * risk.HistoryStep
		series.History[i] = float32(load.CoresAt(c.now.Add(-age)))
	}
	return risk.Demand{units.CPU: series}
}

// whyAwaited names a guest for which the host must stay on; empty: there is none.
func (h *host) whyAwaited(now time.Time) string {
	for _, g := range h.OffGuests {
		if at, isExpected := g.Hours.FindFirst(now, expectedSleep); isExpected {
			return g.Name + " is off, and usually runs there on " + longterm.FormatTime(at)
		}
	}
	return ""
}

package room

import (
	"slices"
	"strings"
	"time"

	"headroom/internal/longterm"
	"headroom/internal/measure"
	"headroom/planner"
	"headroom/planner/internal/risk"
)

// Guests that are off keep their places against new VMs and optional migrations, and count for the runway. They never
// keep a drain or a failover from a host.

// describeOffGuests returns Sheet.OffGuests.
func describeOffGuests(h *planner.Host) longterm.OffGuests {
	guests := slices.Clone(h.OffGuests)
	for i := range guests {
		guests[i].Load = guests[i].Load.KeepLastWeek()
	}
	return guests
}

// dropStandbys returns the sheets without the places of guests that run on another host.
func dropStandbys(reports []*Sheet) []*Sheet {
	if !slices.ContainsFunc(reports, func(s *Sheet) bool { return len(s.OffGuests) > 0 }) {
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

func addRunning(growth *longterm.Growth, needs []*planner.Need) {
	for _, n := range needs {
		if n.HugePageKiB == 0 {
			growth.AddRunning(n.UsualHours, float64(n.Memory))
		}
	}
}

// respectsPlaces reports whether kept memory is not free for a unit. An optional migration has its own check.
func (u *unit) respectsPlaces() bool { return u.from == nil && !u.isReservation }

// whyTakesPlace is whyKept for a new VM. A guest that starts in its own place takes nobody's, even if the places exceed the memory.
func (u *unit) whyTakesPlace(h *host, now time.Time) string {
	isOwn := func(g longterm.OffGuest) bool {
		return strings.EqualFold(u.needs[0].Name, g.Name) && u.sumMemory() <= planner.MiB(g.MemoryMiB)
	}
	if !u.respectsPlaces() || slices.ContainsFunc(h.OffGuests, isOwn) {
		return ""
	}
	return h.whyKept(u.needs, now)
}

// whyKept says why some guests do not fit beside those that are off; empty: they do. A guest may take its own place.
func (h *host) whyKept(needs []*planner.Need, now time.Time) string {
	takesMemory := slices.ContainsFunc(needs, func(n *planner.Need) bool { return n.HugePageKiB == 0 && n.Memory > 0 })
	if len(h.OffGuests) == 0 || !takesMemory {
		return ""
	}

	others := slices.DeleteFunc(slices.Clone(h.OffGuests), func(g longterm.OffGuest) bool {
		return slices.ContainsFunc(needs, func(n *planner.Need) bool { return strings.EqualFold(n.Name, g.Name) })
	})
	var growth longterm.Growth
	growth.AddOff(others)
	addRunning(&growth, h.residents)
	addRunning(&growth, needs)

	kept := growth.FindKept(now, longterm.Week)
	left := h.memoryLeft(0, needs...)
	if kept.MemoryMiB == 0 || planner.MiB(kept.MemoryMiB) <= left {
		return ""
	}
	return kept.Describe(others) + ", and only " + measure.Size(max(0, left)) + " would be left (a place ends when its guest is deleted, or after 8 days off)"
}

// findKept returns the memory that the host keeps for its guests that are off.
func (h *host) findKept(now time.Time) planner.MiB {
	if len(h.OffGuests) == 0 {
		return 0
	}
	return planner.MiB(sumGrowth([]*host{h}).FindKept(now, longterm.Week).MemoryMiB)
}

func sumGrowth(hosts []*host) *longterm.Growth {
	growth := &longterm.Growth{}
	for _, h := range hosts {
		growth.AddOff(h.OffGuests)
		addRunning(growth, h.residents)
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

// FindComeback returns the zero value if no more memory than now is expected.
func (c *Cluster) FindComeback(beginsIn, lasts time.Duration) Comeback {
	if !c.hasOffGuests() {
		return Comeback{}
	}

	kept := sumGrowth(c.hosts).FindKept(c.now.Add(beginsIn), lasts)
	found := Comeback{Memory: planner.MiB(kept.MemoryMiB), At: kept.At}
	for i := 0; found.Memory > 0 && i < len(c.hosts); i++ {
		found.Names = append(found.Names, c.hosts[i].OffGuests.ListNames(kept.At)...)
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
	report := *h.Sheet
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
	return risk.Demand{risk.CPU: series}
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

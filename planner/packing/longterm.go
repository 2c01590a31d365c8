package packing

import (
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// This file prepares a cluster for advice that must hold for months.

// WithoutRecentLoad returns the cluster without its forecasts, and without the demand of this hour and the one before.
func (c Changed) WithoutRecentLoad() Changed {
	recentSteps := int(c.now.Sub(c.now.Truncate(time.Hour).Add(-time.Hour))/risk.HistoryStep) + 1
	noForecast := make([]float32, risk.AheadSteps)
	dropRecent := func(s risk.Series) risk.Series {
		s.Ahead = noForecast
		s.History = slices.Clone(s.History)
		clear(s.History[len(s.History)-recentSteps:])
		return s
	}
	c.Cluster = c.withProfiles(func(p *planner.Profile) *planner.Profile {
		d := fillWeek(*p.Demand())
		for r := range d {
			d[r] = d[r].Transformed(dropRecent)
		}
		return planner.NewProfile(c.now, d)
	})
	return c
}

// withProfiles returns the cluster after a change to the profile of each host and VM.
func (c *Cluster) withProfiles(change func(*planner.Profile) *planner.Profile) *Cluster {
	hosts := make([]*host, len(c.hosts))
	for i, h := range c.hosts {
		report := *h.HostReport
		report.Demand = change(report.Demand)
		if uncounted := report.Sharing.Uncounted; uncounted != nil {
			report.Sharing.Uncounted = change(uncounted)
		}
		report.VMs = slices.Clone(report.VMs)
		for k := range report.VMs {
			if n := &report.VMs[k].Need; n.Profile != nil {
				n.Profile = change(n.Profile)
			}
			if n := &report.VMs[k].Need; n.Uncounted != nil {
				n.Uncounted = change(n.Uncounted)
			}
		}
		hosts[i] = newHost(&report, c.speed, c.now)
	}
	return c.withHosts(hosts)
}

// RepairFailover returns the cluster after the migrations that restore N+1, and these; nil: none were found.
// They copy no disks, whatever the limits say.
func (c Changed) RepairFailover(limits RepairLimits) (Changed, []Relocation) {
	if _, needs := c.WithoutReservations().SumCapacity(); c.LacksPlaces() || needs.CPU > c.SumAfterFailure().Cores {
		return c, nil
	}

	isTied := map[planner.VMID]bool{}
	for _, h := range c.hosts {
		for i := range h.VMs {
			isTied[h.VMs[i].Need.VM] = h.VMs[i].Stays != ""
		}
	}

	mayMove := limits.MayMove
	limits.MayMove = func(vm planner.VMID, from, to planner.HostID) bool {
		return !isTied[vm] && (mayMove == nil || mayMove(vm, from, to))
	}
	relocations := c.NewMoveCheck().FindFailoverRepair(limits)
	return c.WithRelocations(relocations), relocations
}

// WithRelocations returns the cluster after some migrations. They may have been found in another view of the same hosts.
func (c Changed) WithRelocations(relocations []Relocation) Changed {
	check := c.NewMoveCheck()
	for _, r := range relocations {
		check = check.After(r.ListIDs(), r.From.ID, r.To.ID)
	}

	c.Cluster = check.before
	return c
}

// Remainder is what some hosts have together for the VMs of all hosts.
type Remainder struct {
	Cores planner.Cores
	// FreeMemory is negative if they have too little.
	FreeMemory planner.MiB
}

// SumWithout returns what the hosts that take VMs have without some of them.
func (c *Cluster) SumWithout(off ...planner.HostID) (left Remainder) {
	for _, h := range c.hosts {
		left.FreeMemory -= h.Memory - c.findFree(h)
		if h.Closed == "" && !slices.Contains(off, h.ID) {
			left.Cores += planner.Cores(h.load.Limits[units.CPU])
			left.FreeMemory += h.Memory
		}
	}
	return left
}

// SumAfterFailure is SumWithout after the failure of the largest other host.
func (c *Cluster) SumAfterFailure(off ...planner.HostID) Remainder {
	var largest planner.Capacity
	for _, h := range c.open {
		if !slices.Contains(off, h.ID) {
			largest.CPU = max(largest.CPU, planner.Cores(h.load.Limits[units.CPU]))
			largest.Memory = max(largest.Memory, h.Memory-h.sumReserved())
		}
	}
	left := c.SumWithout(off...)
	return Remainder{Cores: left.Cores - largest.CPU, FreeMemory: left.FreeMemory - largest.Memory}
}

// HourlyPeaks has, for each hour of the day in UTC, the least Remainder that takes the highest load of a long history.
type HourlyPeaks [24]Remainder

// findHighest returns the peak of a time of day.
func (p *HourlyPeaks) findHighest(from time.Time, lasts time.Duration) (peak Remainder) {
	for after := time.Duration(0); after < lasts; after += time.Hour {
		of := p[from.Add(after).Round(time.Hour).UTC().Hour()]
		peak.Cores = max(peak.Cores, of.Cores)
		peak.FreeMemory = max(peak.FreeMemory, of.FreeMemory)
	}
	return peak
}

// describeShortage returns the resource that is lacking for a peak; empty: none.
func (r Remainder) describeShortage(peak Remainder) string {
	switch {
	case peak.Cores > r.Cores:
		return units.CPU.String()
	case peak.FreeMemory > max(0, r.FreeMemory):
		return units.Memory.String()
	}
	return ""
}

package packing

import (
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// This file applies longterm.Expected to a cluster. The packing itself knows only one week, so a check of an older one
// puts that in the place of the last.

// addOlderLoads completes a report that has its demand. A VM with low priority repeats its last week, because only a part
// of its demand counts.
func (s *HostReport) addOlderLoads(h *planner.Host, now time.Time) {
	var sum *longterm.OlderWeeks

	for i := range s.VMs {
		need := &s.VMs[i].Need

		k := slices.IndexFunc(h.VMs, func(vm planner.VM) bool { return vm.ID == need.VM })
		if k < 0 || s.VMs[i].Arrives || hasLowPriority(need) || !h.VMs[k].OlderLoad.Covers(now) {
			continue
		}

		if sum == nil {
			sum = longterm.RepeatWeek(now, findLastWeek(s.Demand))
		}

		need.OlderLoad = h.VMs[k].OlderLoad.KeepOlderWeeks(now)
		sum.ReplaceGuest(need.OlderLoad, now, findLastWeek(need.Profile))
	}

	if sum != nil {
		s.OlderLoad = sum.ToLoad(now)
	}
}

func findLastWeek(p *planner.Profile) []float32 { return fillSeries(p.Demand()[units.CPU]).History }

// expectCPU returns the peaks of all guests together in the coming week. It is zero if no host knows an older week.
func (c *Cluster) expectCPU() longterm.Expected {
	if !slices.ContainsFunc(c.hosts, func(h *host) bool { return h.OlderLoad != nil }) {
		return longterm.Expected{}
	}

	var (
		last  risk.Demand
		older longterm.OlderWeeks
	)

	for _, h := range c.hosts {
		last.Add(&risk.Demand{units.CPU: h.load.Demand[units.CPU]}, 1)
		older.Add(h.findOlderWeeks(c.now), 1)
	}

	return older.Expect(longterm.FindPeak(last[units.CPU].History), c.now, c.now, longterm.Week)
}

// ExpectCPU returns the peaks of the guests that the cluster was made with, in its cores. It is zero if no host knows an
// older week.
func (c *Cluster) ExpectCPU() longterm.Expected { return c.expected }

// AsExpected returns the cluster as a verdict has to see it: in its usual week if the last one was quiet.
func (c *Cluster) AsExpected() *Cluster {
	if !c.expected.IsQuiet() {
		return c
	}

	return c.InWeek(c.expected.UsualWeek)
}

// InWeek returns the cluster with the CPU demand of a week of ExpectCPU in the place of the last. No VM may have
// been moved in it.
func (c *Cluster) InWeek(week int) *Cluster {
	if week == 0 {
		return c
	}

	replaceWeek := func(load *longterm.Load, profile *planner.Profile) *planner.Profile {
		if load == nil || profile == nil {
			return profile
		}

		demand := *profile.Demand()
		demand[units.CPU].History = load.CutOlderWeeks(c.now, findLastWeek(profile)).
			ListSteps(week, risk.HistorySteps, c.now)

		return planner.NewProfile(c.now, demand)
	}

	hosts := make([]*host, len(c.hosts))

	for i, h := range c.hosts {
		report := *h.HostReport
		report.Demand = replaceWeek(report.OlderLoad, report.Demand)
		report.VMs = slices.Clone(report.VMs)

		for k := range report.VMs {
			need := &report.VMs[k].Need
			need.Profile = replaceWeek(need.OlderLoad, need.Profile)
		}

		hosts[i] = newHost(&report, c.speed, c.now)
	}

	return c.withHosts(hosts)
}

// findOlderWeeks returns those of the host with the VMs that a drain or a placement has put there.
func (h *host) findOlderWeeks(now time.Time) *longterm.OlderWeeks {
	if h.older != nil {
		return h.older
	}

	return h.OlderLoad.Scale(h.scale).CutOlderWeeks(now, h.load.Demand[units.CPU].History)
}

// findOlderWeeks returns those of all VMs of the unit, in the cluster's cores.
func (u *unit) findOlderWeeks(now time.Time) *longterm.OlderWeeks {
	if u.older != nil {
		return u.older
	}

	if u.from == nil {
		return longterm.RepeatWeek(now, u.demand[units.CPU].History)
	}

	u.older = &longterm.OlderWeeks{}

	for _, n := range u.needs {
		if n.Profile != nil {
			u.older.Add(n.OlderLoad.CutOlderWeeks(now, findLastWeek(n.Profile)), float32(u.from.scale))
		}
	}

	return u.older
}

// weighsOlderWeeks reports whether a unit is of a drain or a new VM, in a cluster that knows such weeks.
func (p *packing) weighsOlderWeeks(u *unit) bool {
	return p.expected.High > 0 && (u.fill != 0 || u.from == nil)
}

// sumOlderWeeks returns those of a host with a unit; nil: they do not count for it.
func (p *packing) sumOlderWeeks(u *unit, h *host) *longterm.OlderWeeks {
	if !p.weighsOlderWeeks(u) {
		return nil
	}

	sum := *h.findOlderWeeks(p.now)
	sum.Add(u.findOlderWeeks(p.now), 1)

	return &sum
}

// expectOn returns the peaks of a host with some older weeks, which may be nil, in a period.
func (c *Cluster) expectOn(
	h *host,
	weeks *longterm.OlderWeeks,
	from time.Time,
	lasts time.Duration,
) longterm.OlderPeaks {
	if weeks == nil {
		return longterm.OlderPeaks{}
	}

	expected, cores := weeks.Expect(0, c.now, from, lasts), h.load.Limits[units.CPU]

	return longterm.OlderPeaks{
		Usual:    expected.Usual / cores,
		High:     expected.High / cores,
		HighWeek: longterm.FindWeekStart(c.now, expected.HighWeek).UTC().Truncate(time.Hour),
	}
}

// expectLoad returns the load of a host with at least the usual CPU demand of each hour.
func (c *Cluster) expectLoad(h *host) *risk.Host {
	load := h.load
	if cpu := &load.Demand[units.CPU]; c.expected.High > 0 {
		cpu.History = h.findOlderWeeks(c.now).RaiseToUsual(cpu.History, c.now)
	}

	return &load
}

// expectDuring returns the highest peaks of any host that gets VMs.
func (p *packing) expectDuring(from time.Time, lasts time.Duration) (highest longterm.OlderPeaks) {
	for _, h := range p.hosts {
		peaks := p.expectOn(h, h.older, from, lasts)
		usual := max(highest.Usual, peaks.Usual)

		if peaks.High > highest.High {
			highest = peaks
		}

		highest.Usual = usual
	}

	return highest
}

// addOlderPeaks notes in an option the peaks of its host while a unit stays there.
func (p *packing) addOlderPeaks(o *option, u *unit) {
	if !p.weighsOlderWeeks(u) {
		return
	}

	lasts := u.stay.lasts
	if lasts == 0 {
		lasts = longterm.Week
	}

	o.older = p.expectOn(o.host, p.sumOlderWeeks(u, o.host), p.now.Add(u.stay.beginsIn), lasts)
	o.isOverloaded = exceedsLimit(&o.load.Demand[units.CPU], &u.demand[units.CPU], o.load.Limits[units.CPU])
}

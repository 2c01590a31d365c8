package packing

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// Surplus names the hosts that could be off, while the others still survive the loss of any one of them. The hosts
// are tried one by one, the smallest first, so another choice may spare more.
type Surplus struct {
	// Always could be off for the whole week.
	Always []string
	// Daily could be off too, each day for the time Lasts. From is when that next begins.
	Daily []string
	From  time.Time
	Lasts time.Duration
	// Limit is what keeps one more host from being off all week: a resource, "rules" or "hosts". It is empty
	// if the search has given up before it found that.
	Limit string
	// Needed has the reasons why hosts must stay on whatever their load is, by their names.
	Needed map[string]string
}

// HostHours returns for how long the hosts would be off in a week, all together.
func (s *Surplus) HostHours() float64 {
	return 7 * (24*float64(len(s.Always)) + s.Lasts.Hours()*float64(len(s.Daily)))
}

const (
	// calmSteps is the length of the day's calm time: eight hours.
	calmSteps = daySteps / 3
	// surplusPackings is after how many packings the search tries no further host.
	surplusPackings = 500
)

// FindSurplus says which hosts could be off. losses is the result of CheckLosses. It returns nil if a host
// takes no VMs or is to be drained, and in a cluster of more than 64 hosts.
func (c *Cluster) FindSurplus(losses *Losses) *Surplus {
	found, _ := c.FindSurplusUntil(losses, HourlyPeaks{}, func() bool { return false })
	return found
}

// FindSurplusUntil is FindSurplus with older peaks and a time limit. isLate must stay true once it is. Nothing is known
// then, because the Comparer may have refused VMs only for lack of time.
func (c *Cluster) FindSurplusUntil(losses *Losses, peaks HourlyPeaks, isLate func() bool) (_ *Surplus, hasTimedOut bool) {
	if len(c.hosts) > smallCluster || len(c.closed) > 0 || len(c.listAway(0, horizon)) > 0 {
		return nil, false
	}
	s := &surplusSearch{failoverCheck: *c.newFailoverCheck(), isLate: isLate, peak: peaks.findHighest(c.now, 24*time.Hour)}
	s.isBound = map[planner.VMID]bool{}
	for _, loss := range losses.Hosts {
		for _, m := range loss.Moves {
			s.isBound[m.VM] = m.IsBound
			s.expectsRefusals = s.expectsRefusals || m.IsBound && !m.IsTied
		}
	}
	s.expectsRefusals = s.expectsRefusals || c.hasBoundFinding(s.isBound)

	var out Surplus
	var off []planner.HostID
	off, out.Limit = s.addConfirmedHosts(c, nil)
	out.Always = c.listNames(off)
	out.Needed = c.explainNeeded(off)
	isOnlyPinned := out.Limit != "" && out.Limit != lacksHosts && out.Limit != lacksRules && s.isKeptOnByGuests(c, off)
	if slices.Contains([]string{units.CPU.String(), units.Disk.String(), units.Network.String()}, out.Limit) {
		first := c.findCalmTime()
		from, lasts := c.now.Add(time.Duration(first)*risk.HistoryStep), calmSteps*risk.HistoryStep
		s.peak = peaks.findHighest(from, lasts)
		more, _ := s.addConfirmedHosts(c.withDailyTime(first), off)
		if out.Daily = c.listNames(more[len(off):]); len(out.Daily) > 0 {
			out.From, out.Lasts = from, lasts
		}
	}
	if isOnlyPinned {
		out.Limit = lacksRules
	}
	if isLate() {
		return nil, true
	}
	return &out, false
}

// surplusSearch is the work on one Surplus.
type surplusSearch struct {
	failoverCheck
	isLate func() bool
	// peak must be left after a failure.
	peak Remainder
	// expectsRefusals is true if all other hosts refuse some VM. It needs no capacity after a failure.
	expectsRefusals bool
}

// addConfirmedHosts is addHosts with few questions. It first assumes that no host refuses a VM, and only asks about the
// result. If that does not hold, it searches again and asks at each step.
func (s *surplusSearch) addConfirmedHosts(c *Cluster, off []planner.HostID) (_ []planner.HostID, limit string) {
	if s.answers.compare == nil || s.expectsRefusals {
		return s.addHosts(c, off)
	}
	assuming, confirming := *s, *s
	assuming.answers = c.WithComparer(nil).newAnswers()
	more, limit := assuming.addHosts(c, off)
	if len(more) > len(off) && !s.isLate() && confirming.describeShortage(c, more) != "" {
		return s.addHosts(c, off)
	}
	s.packings = assuming.packings
	return more, limit
}

func (c *Cluster) listNames(ids []planner.HostID) (names []string) {
	for _, h := range c.hosts {
		if slices.Contains(ids, h.ID) {
			names = append(names, h.Name)
		}
	}
	return names
}

// addHosts returns the hosts that are off with those that could be too, and what keeps one more on.
func (s *surplusSearch) addHosts(c *Cluster, off []planner.HostID) (_ []planner.HostID, limit string) {
	candidates := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return slices.Contains(off, h.ID) || !h.canBeEmptied() })
	slices.SortStableFunc(candidates, compareSizes)
	for _, h := range candidates {
		if len(c.hosts)-len(off) <= 2 {
			break
		}
		if c.whyNeeded(h, off) != "" {
			continue
		}
		if s.packings > surplusPackings || s.isLate() {
			return off, ""
		}
		more := append(slices.Clone(off), h.ID)
		lacksAtPeak := c.SumAfterFailure(more...).describeShortage(s.peak)
		if limit != "" && (lacksAtPeak != "" || s.lacksTotalMemory(c, more)) {
			continue
		}
		if lacks := cmp.Or(s.describeShortage(c, more), lacksAtPeak); lacks == "" {
			off = more
		} else {
			limit = cmp.Or(limit, lacks) // that of the smallest host, which is the easiest to do without
		}
	}
	if len(c.hosts)-len(off) <= 2 {
		limit = lacksHosts
	}
	return off, cmp.Or(limit, lacksRules)
}

// isKeptOnByGuests reports whether the smallest host that cannot be emptied could be off too if its VMs could leave.
func (s *surplusSearch) isKeptOnByGuests(c *Cluster, off []planner.HostID) bool {
	kept := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.canBeEmptied() || c.whyNeeded(h, off) != "" })
	if len(kept) == 0 {
		return false
	}
	h := slices.MinFunc(kept, compareSizes)
	report := *h.HostReport
	report.VMs = slices.Clone(report.VMs)
	assuming := s.failoverCheck
	assuming.answers = c.WithComparer(nil).newAnswers()
	assuming.isBound = maps.Clone(s.isBound)
	for i := range report.VMs {
		vm := &report.VMs[i]
		vm.Need.Pin, vm.Stays, vm.DrainStays = "", "", ""
		delete(assuming.isBound, vm.Need.VM)
	}
	hosts := slices.Clone(c.hosts)
	hosts[slices.Index(hosts, h)] = newHost(&report, c.speed, c.now)
	more := append(slices.Clone(off), h.ID)
	return c.SumAfterFailure(more...).describeShortage(s.peak) == "" && assuming.describeShortage(c.withHosts(hosts), more) == ""
}

// lacksTotalMemory reports whether even all free memory together is too little if some hosts are off and one more fails.
func (s *surplusSearch) lacksTotalMemory(c *Cluster, off []planner.HostID) bool {
	var left, largestLoss planner.MiB
	for _, h := range c.hosts {
		var displaced planner.MiB
		for i := range h.VMs {
			if n := &h.VMs[i].Need; n.HugePageKiB == 0 && n.Profile != nil && !s.isBound[n.VM] && !c.isExpected[n.VM] {
				displaced += n.Memory
			}
		}
		if slices.Contains(off, h.ID) {
			left -= displaced
			continue
		}
		free := max(0, h.memory.Unallocated)
		left += free
		largestLoss = max(largestLoss, free+displaced)
	}
	const rounding = 1
	return left+rounding < largestLoss
}

// whyNeeded says why a host must stay on while some others are off, apart from its capacity; empty: it need not.
func (c *Cluster) whyNeeded(h *host, off []planner.HostID) string {
	if h.StaysOn != "" || h.SpareVoters == nil {
		return h.StaysOn
	}
	spare, absent := *h.SpareVoters, 1
	for _, other := range c.hosts {
		if other.SpareVoters != nil && other.Platform == h.Platform && slices.Contains(off, other.ID) {
			spare = min(spare, *other.SpareVoters)
			absent++
		}
	}
	if absent > spare {
		return "the cluster's quorum would not survive a failure with another host off"
	}
	return ""
}

func (c *Cluster) explainNeeded(off []planner.HostID) map[string]string {
	reasons := map[string]string{}
	for _, h := range c.hosts {
		if why := c.whyNeeded(h, off); why != "" && !slices.Contains(off, h.ID) {
			reasons[h.Name] = why
		}
	}
	return reasons
}

// compareSizes puts the smallest host first, and of equal ones that with most free memory.
func compareSizes(a, b *host) int {
	return cmp.Or(cmp.Compare(a.Memory, b.Memory), cmp.Compare(a.load.Limits[units.CPU], b.load.Limits[units.CPU]),
		cmp.Compare(b.memory.Unallocated, a.memory.Unallocated))
}

// canBeEmptied says whether a drain would leave no guest on the host, if the others have room, and break no promise.
func (h *host) canBeEmptied() bool { return h.whyNotEmptied() == "" }

// whyNotEmptied says what keeps a host from being emptied, however much room the others have; empty: nothing.
func (h *host) whyNotEmptied() string {
	switch {
	case len(h.Containers) > 0:
		return "no drain moves its container " + h.Containers[0]
	case len(h.Holds) > 0:
		return "it has reserved capacity for " + h.Holds[0].Name
	}
	for i := range h.VMs {
		vm := &h.VMs[i]
		if vm.Arrives {
			return vm.Need.Name + " is migrating to it"
		}
		if why := cmp.Or(vm.DrainStays, vm.Stays); why != "" {
			return vm.Need.Name + " cannot leave: " + why
		}
	}
	return ""
}

// describeShortage returns what the other hosts lack to take the VMs of some, and then to lose any one more; empty: nothing.
func (s *failoverCheck) describeShortage(c *Cluster, off []planner.HostID) (lacks string) {
	gone := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return !slices.Contains(off, h.ID) })
	migrations, lacks := s.packMigrations(c, gone).listMigrations(isAnyUnit)
	if lacks != "" {
		return lacks
	}
	return s.findGap(c.withoutHosts(gone, migrations)).lacks
}

// findCalmTime returns in how many steps those eight hours of the day begin in which the cluster's CPU peaks least.
// They begin at a full hour.
func (c *Cluster) findCalmTime() (first int) {
	const hourSteps = daySteps / 24
	var sum risk.Demand
	for _, h := range c.hosts {
		sum.Add(&h.load.Demand, 1)
	}
	var peaks [2 * daySteps]float32 // twice, for the times that go past the day's end
	for step, v := range sum[units.CPU].History {
		peaks[step%daySteps] = max(peaks[step%daySteps], v)
	}
	copy(peaks[daySteps:], peaks[:daySteps])
	first = int(c.now.Truncate(time.Hour).Add(time.Hour).Sub(c.now)/risk.HistoryStep) % hourSteps
	for step := first; step < daySteps; step += hourSteps {
		if risk.FindHighest(peaks[step:step+calmSteps]) < risk.FindHighest(peaks[first:first+calmSteps]) {
			first = step
		}
	}
	return first
}

// withDailyTime returns the cluster as if each day consisted of the calm time that begins in some steps.
func (c *Cluster) withDailyTime(first int) *Cluster {
	return c.withProfiles(func(p *planner.Profile) *planner.Profile { return repeatDailyTime(p, first) }).WithComparer(nil).WithSpace(nil)
}

// repeatDailyTime returns a profile with only the calm time of each day. That is repeated, so that 1 % of the
// profile is still 1 % of the time in question.
func repeatDailyTime(p *planner.Profile, first int) *planner.Profile {
	d := fillWeek(*p.Demand())
	repeat := func(whole risk.Series) risk.Series {
		part := constantSeries(0)
		part.BurstVariance = whole.BurstVariance
		for step := range part.History {
			part.History[step] = whole.History[(step/daySteps*daySteps+first+step%calmSteps)%risk.HistorySteps]
		}
		for step := first; step < first+calmSteps; step++ {
			far := risk.FirstFar + step%daySteps/stepsOfFar
			part.Ahead[far] = whole.Ahead[far]
		}
		return part
	}
	for r := range d {
		d[r] = d[r].Transformed(repeat)
	}
	return planner.NewProfile(time.Time{}, d)
}

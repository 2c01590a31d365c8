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

// Power is what a host tells about its own sleep.
type Power struct {
	// MaySleep says that its own file, its mode and its guests allow it to sleep now.
	MaySleep bool `json:"may_sleep,omitempty"`
	// IsClaiming says that it is about to empty itself, or does so.
	IsClaiming bool `json:"is_claiming,omitempty"`
	// StaysFor is for how long no host sleeps, because this one was woken lately: see StayAwake.
	StaysFor time.Duration `json:"stays_for_ns,omitempty"`
}

// SleepPlan says whether a host should sleep, and how it gets empty.
type SleepPlan struct {
	Host  planner.HostID
	Drain DrainPlan
	// Cost is the risk that its VMs add on the other hosts, with a share of their moves. Saves is the price of the
	// host for as long as risks count, less the same share of a stop and a boot.
	Cost, Saves planner.CoreSeconds
	// Why says why it does not sleep; empty: it does.
	Why string
	// Nearest is the host that came closest if none should sleep, and WhyNearestStays its reason.
	Nearest         planner.HostID
	WhyNearestStays string
}

const (
	// riskHours is for how long all scenarios count together. A risk is compared with the price of so many hours.
	riskHours = 3.6
	// expectedSleep is the time over which is spread what a sleep costs once.
	expectedSleep = 24 * time.Hour
	onceShare     = riskHours * float64(time.Hour) / float64(expectedSleep)
	// cycleHours is what a stop and a boot cost, in hours of an awake host.
	cycleHours = 0.5
	// sleepMargin is by which share demand may grow after a host has gone to sleep, before a loss no longer fits.
	sleepMargin = 0.02
	// copySlowdown is the share of its work that a VM loses while it is copied.
	copySlowdown = 0.1
)

// priceHours returns what an awake host costs in some hours.
func (c *Cluster) priceHours(hours float64) float64 {
	return hours * float64(cmp.Or(c.policy.AwakePrice, planner.DefaultAwakePrice))
}

// estimateMigrationCost returns what the move of a VM costs, as far as a sheet tells. The VM must have a profile.
func (c *Cluster) estimateMigrationCost(n *planner.Need) float64 {
	seconds := float64(n.Memory) * (1 << 20) / max(1, float64(c.policy.Bandwidth))
	return float64(c.policy.Price()) + seconds*(float64(c.policy.LinkCores)+copySlowdown*n.Profile.Demand().At(units.CPU, risk.Present))
}

// ChooseSleeper says which host should empty itself now and sleep: of those that may, the smallest for which that
// pays, and after which ChooseWake would not soon call it back. The same sheets give the same answer on each host.
// All hosts must have told their profiles. If none should sleep, Host is empty.
func (c *Cluster) ChooseSleeper() SleepPlan {
	if why := c.whyNoneSleeps(""); why != "" {
		return SleepPlan{Why: why}
	}
	var candidates []*host
	for _, h := range c.hosts {
		if h.Power.StaysFor > 0 {
			return SleepPlan{Why: fmt.Sprintf("%s was woken recently, so no host sleeps for %s", h.Name, h.Power.StaysFor.Round(time.Second))}
		}
		if h.Avoided != "" { // it would receive VMs, or N+1 would rest on it
			return SleepPlan{Why: "no host sleeps because of " + h.Name + ": " + CutText(h.Avoided, maxText)}
		}
		if h.Power.MaySleep {
			candidates = append(candidates, h)
		}
	}
	slices.SortStableFunc(candidates, compareSizes)
	s := sleepCheck{failoverCheck: c.withoutExpected(isAnyHold).newFailoverCheck(), cluster: c,
		keepsFailover: !c.policy.WaivesFailover, mustPay: true}
	var nearest SleepPlan
	for i := 0; i < len(candidates) && s.packings <= surplusPackings; i++ {
		plan := s.planSleep(candidates[i])
		if plan.Why == "" {
			return plan
		}
		if nearest.Why == "" || plan.Saves > nearest.Saves { // a host that was weighed tells more than one with a container
			nearest = SleepPlan{Cost: plan.Cost, Saves: plan.Saves, Nearest: plan.Host, WhyNearestStays: plan.Why}
			nearest.Why = candidates[i].Name + " stays awake: " + plan.Why
		}
	}
	nearest.Why = cmp.Or(nearest.Why, "no host is allowed to sleep now")
	return nearest
}

// CheckSleep says whether one host can sleep, whatever the price, its MaySleep and any StaysFor say, and without
// a margin. Its own drain may be under way. Without keepsFailover the others need not survive a loss.
func (c *Cluster) CheckSleep(id planner.HostID, keepsFailover bool) SleepPlan {
	if c.findHost(id) == nil {
		return SleepPlan{Host: id, Why: "the host has not answered"}
	}
	c = c.withoutDrainOf(func(h *host) bool { return h.ID == id })
	if why := c.whyNoneSleeps(id); why != "" {
		return SleepPlan{Host: id, Why: why}
	}
	s := sleepCheck{failoverCheck: c.withoutExpected(isAnyHold).newFailoverCheck(), cluster: c,
		keepsFailover: keepsFailover && !c.policy.WaivesFailover}
	return s.planSleep(c.findHost(id))
}

// whyNoneSleeps says what keeps all hosts awake; empty: nothing. The host that asks need not tell its Power.
func (c *Cluster) whyNoneSleeps(asker planner.HostID) string {
	switch {
	case len(c.hosts) > smallCluster:
		return fmt.Sprintf("no host sleeps while more than %d are awake", smallCluster)
	case len(c.hosts) < 2:
		return "no other host is awake"
	}
	for _, h := range c.hosts {
		switch {
		case h.isDrained():
			return h.Name + " is drained"
		case h.Closed != "":
			return h.Name + " takes no VMs: " + h.Closed
		case h.Power == nil && (asker == "" || h.ID != asker):
			return "the agent of " + h.Name + " has not reported its power state"
		case slices.ContainsFunc(h.VMs, func(vm VM) bool { return vm.Need.Profile == nil && !vm.Arrives }):
			return h.Name + " has not reported the demand of its VMs"
		}
	}
	return ""
}

// sleepCheck is the work on one question about sleep.
type sleepCheck struct {
	*failoverCheck
	cluster       *Cluster
	keepsFailover bool
	// mustPay says that nobody has ordered the sleep. It must be worth its cost, and keep a margin.
	mustPay bool
}

// planSleep weighs the sleep of a host. The cheap checks come first.
func (s *sleepCheck) planSleep(h *host) SleepPlan {
	c, plan := s.cluster, SleepPlan{Host: h.ID}
	if plan.Why = cmp.Or(h.whyNotEmptied(), s.whyNeeded(h)); plan.Why != "" {
		return plan
	}
	s.packings++
	d := c.packDrains([]DrainRequest{{Host: h.ID, Lasts: expectedSleep, IsOptional: s.mustPay, IsForSleep: true}}, s.answers)[0]
	plan.Drain = d.plan
	if plan.Why = plan.Drain.whyIncomplete(); plan.Why != "" {
		return plan
	}
	after := s.before.withoutHosts([]*host{s.before.findHost(h.ID)}, plan.Drain.Moves)
	cost := s.before.sumAddedRisk(after)
	for i := range h.VMs {
		cost += onceShare * c.estimateMigrationCost(&h.VMs[i].Need)
	}
	plan.Cost, plan.Saves = planner.CoreSeconds(cost), planner.CoreSeconds(c.priceHours(riskHours-onceShare*cycleHours))
	if s.mustPay && !(plan.Cost < plan.Saves) {
		plan.Why = fmt.Sprintf("the risk and the migrations would cost %.0f core-seconds, and its sleep saves %.0f", plan.Cost, plan.Saves)
		return plan
	}
	if plan.Why = s.whyTooFew(after); plan.Why == "" && s.mustPay {
		if r := after.weighRelief([]*host{newHost(h.WhenEmpty(), c.speed, c.now)}, float64(plan.Saves), s.answers); r.sleepingHost != nil {
			plan.Why = "its capacity would lower the risk of " + r.source.Name
		}
	}
	if plan.Why == "" && s.mustPay {
		plan.Why = s.whyUsuallyNeeded(h)
	}
	if plan.Why == "" {
		plan.Drain = d.finishPlan()
	}
	return plan
}

// whyNeeded says what speaks against the sleep of a host before any VM is placed; empty: nothing.
func (s *sleepCheck) whyNeeded(h *host) string {
	switch {
	case h.Absence != nil:
		return "it has a planned drain"
	case len(h.Expected) > 0:
		return "it has reserved capacity for the drain of another host"
	case s.mustPay && h.whyAwaited(s.cluster.now) != "":
		return h.whyAwaited(s.cluster.now)
	case s.keepsFailover && len(s.cluster.hosts) <= 2:
		return "a single host cannot provide N+1"
	case s.keepsFailover && s.cluster.countZones(nil) == 2 && s.cluster.countZones(h) == 1:
		return "all other awake hosts are in one zone, after whose failure none could wake it"
	}
	return ""
}

// whyUsuallyNeeded says why the others could not do without a host in the usual week; empty: they could.
func (s *sleepCheck) whyUsuallyNeeded(h *host) string {
	c := s.cluster
	if c.expected.UsualWeek == 0 {
		return ""
	}

	why := c.InWeek(c.expected.UsualWeek).CheckSleep(h.ID, s.keepsFailover).Why
	if why == "" {
		return ""
	}
	return "at the usual peak, as in " + longterm.NameWeek(longterm.FindWeekStart(c.now, c.expected.UsualWeek)) + ": " + why
}

// countZones counts the zones of the hosts, leaving out one host, which may be nil. Those without a zone count as one.
func (c *Cluster) countZones(without *host) int {
	zones := map[string]bool{}
	for _, h := range c.hosts {
		if h != without {
			zones[strings.ToLower(h.Zone)] = true
		}
	}
	return len(zones)
}

// whyZoneLossFails names a zone whose loss the cluster tolerates now, and would not after a sleep; empty: there is none.
func (s *sleepCheck) whyZoneLossFails(after *Cluster) string {
	for _, zone := range after.listFailureDomains()[len(after.hosts):] {
		name := zone[0].Zone
		whole := slices.DeleteFunc(slices.Clone(s.before.hosts), func(h *host) bool { return !strings.EqualFold(h.Zone, name) })
		g := s.findGapIn(after, []lossCase{{lost: zone}})
		if g.lacks != "" && s.findGapIn(s.before, []lossCase{{lost: whole}}).lacks == "" {
			return fmt.Sprintf("without it, the failure of zone %s would leave no host for %s: %s", name, g.migration.Name, g.migration.Why)
		}
	}
	return ""
}

// whyIncomplete says why a drain would leave a VM or give up a rule; empty: it would not.
func (p *DrainPlan) whyIncomplete() string {
	for _, m := range p.Moves {
		if m.To == "" {
			return m.Name + " fits on no other host: " + m.Why
		}
	}
	if p.announced != (concession{}) {
		return "its VMs fit on the other hosts only against their affinity"
	}
	return ""
}

// sumAddedRisk returns by how much the risk of all hosts is higher in another cluster, which may lack some.
func (c *Cluster) sumAddedRisk(after *Cluster) (sum float64) {
	for _, h := range c.hosts {
		if then := after.findHost(h.ID); then == nil {
			sum -= h.weighRisk()
		} else if then != h {
			sum += then.weighRisk() - h.weighRisk()
		}
	}
	return sum
}

// weighRisk returns the risk of the host, in which its reservations count by their length.
func (h *host) weighRisk() float64 {
	if h.peak <= h.load.SafeShare(&risk.Demand{}) {
		return 0
	}
	return new(h.load.Emptied()).AddedReweighed(&h.load.Demand, h.weights)
}

// whyTooFew says for which loss or drain the hosts that remain would not do; empty: they would for all.
func (s *sleepCheck) whyTooFew(after *Cluster) string {
	if why := after.whyRecoveryWorse(s.before); why != "" && s.keepsFailover {
		return "without it, " + why
	}

	within := drainNotice
	if s.mustPay {
		after, within = after.withOffGuests().withMargin(), drainNotice+expectedSleep/2
	}
	cases := after.listDrains(within)
	if s.keepsFailover {
		cases = append(cases, after.listHostLosses()...)
	}
	if g := s.findGapIn(after, cases); g.lacks != "" {
		return fmt.Sprintf("without it, %s would leave no host for %s: %s", g.describe(), g.migration.Name, g.migration.Why)
	}
	if s.keepsFailover {
		return s.whyZoneLossFails(after)
	}
	return ""
}

// withMargin returns the cluster with hosts that are as full as if the demand had grown by sleepMargin.
func (c *Cluster) withMargin() *Cluster {
	hosts := make([]*host, len(c.hosts))
	for i, h := range c.hosts {
		smaller := *h
		for r := range smaller.load.Limits {
			smaller.load.Limits[r] /= 1 + sleepMargin
			smaller.peaks[r] *= 1 + sleepMargin
		}
		uplinks := slices.Clone(h.load.Channels[units.Network])
		for k := range uplinks {
			uplinks[k].Limit /= 1 + sleepMargin
		}
		smaller.load.Channels[units.Network] = uplinks
		smaller.peak *= 1 + sleepMargin
		hosts[i] = &smaller
	}
	return c.withHosts(hosts)
}

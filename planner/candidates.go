package planner

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner/risk"
)

// weighedVMs is how many VMs are weighed against the offers in a round.
const weighedVMs = 6

// candidate is a VM that may leave, with those that must go along.
type candidate struct {
	ConsideredVM
	vms []*VM // the first leaves now, the others follow
	// demand is their load on this host, and arriving what they may be at another.
	demand, arriving risk.Demand
	memory           MiB
	use              Capacity  // what it adds to HostUse
	needed           MiB       // likewise to HostUse.Needed
	freed            MiB       // what it takes from HostUse.Needed here
	saved            risk.Risk // at this host
	// memoryGain is for the memory that this host has allocated beyond what it has.
	memoryGain CoreSeconds
	// idleGain is what a VM with low priority gains for itself on idle cores.
	idleGain CoreSeconds
	// spaceGain is for the space that it frees in freedPool.
	spaceGain CoreSeconds
	freedPool string
	// needsConsent is true if it takes its local disks along, and an operator must approve of that.
	needsConsent bool
	// best is the net gain on an empty host like this one. A VM that would fill any host saves
	// much here, and gains nothing.
	best CoreSeconds
	turn turn

	// duty is why the VM has to leave, whatever that gains; empty: it need not.
	duty Cause
	// violation describes the broken rule if duty is CauseRule.
	violation string
	to        HostID // the only host that it may go to; empty: any
	// followsApproved is true if an operator has approved the migration of its whole affinity group.
	followsApproved bool
	// followsShortage is Follower.EndsShortage.
	followsShortage bool
	// step is its part of the plan of a drain, and rank its place in the order in which the VMs leave.
	step DrainStep
	rank int
	// apart is why it has to go to a host that has its companion. That VM may be off, so this is
	// no duty until such a host is found.
	apart string
	// displacedFor is the need of another host that it makes room for.
	displacedFor *Need
	capacityGain CoreSeconds
	// swapRisk is a guess of the risk that it adds at the host with which it is exchanged.
	swapRisk CoreSeconds
	// swapsWith is the host that has sent a VM here in order to take this one; empty: none has.
	swapsWith HostID
	// balanceTo is the peer at which it gains most for evenness, by gossip, and balanceGain that gain. Empty:
	// it does not move for evenness.
	balanceTo   HostID
	balanceGain CoreSeconds
	// seeksPreference is true if it may leave for a host that meets more of its preferences.
	seeksPreference bool
	// disturbance is the class of what its guests lose for that gain; lower is better.
	disturbance float64
}

// newCandidate returns the candidate of some VMs of the host, given by their places.
func (s *source) newCandidate(places ...int) candidate {
	var c candidate
	if i := places[0]; len(places) == 1 {
		c.demand, c.arriving = s.h.VMs[i].localScenarios(s.demands[i]), s.demands[i]
	}
	for _, i := range places {
		c.vms, c.memory = append(c.vms, &s.h.VMs[i]), c.memory+s.h.VMs[i].Memory
		c.use = c.use.plus(s.h.VMs[i].usualUse())
		c.needed += ordinaryMemory(s.h.VMs[i].NeededMemory(), s.h.VMs[i].HugePageKiB)
		if len(places) > 1 {
			c.demand.Add(new(s.h.VMs[i].localScenarios(s.demands[i])), 1)
			c.arriving.Add(&s.demands[i], 1)
		}
	}
	c.freed = s.findFreedMemory(&c)
	c.memoryGain = s.memoryGain(c.use.Memory)
	vm := c.vms[0]
	c.VM, c.Name, c.Forecast = vm.ID, vm.Name, summariseForecast(&vm.CPU)
	if !slices.ContainsFunc(c.vms, (*VM).causesNoMigrations) { // else it is not part of the host's risk
		if s.busy == nil {
			s.busy = s.host.FindBusy()
		}
		c.saved = s.busy.Removed(&c.demand)
	}
	return c
}

// gainAtSource is what the move gains before its destination is known.
func (c *candidate) gainAtSource() CoreSeconds {
	return CoreSeconds(c.saved.Total) + c.capacityGain + c.memoryGain + c.spaceGain
}

// haHandicap is by how much more a VM under HA must gain to go before another. Its copy begins later, cannot be
// stopped, and lacks the state of its firewall. The share covers the noise in the demand of equal VMs.
const haHandicap = 0.05

// findHandicap lowers the rank of a migration. It is no reason against it.
func (c *candidate) findHandicap(e *Evaluation) CoreSeconds {
	if !slices.ContainsFunc(c.vms, func(vm *VM) bool { return vm.IsUnderHA }) {
		return 0
	}
	return haHandicap * max(0, e.Net)
}

// rankCandidates evaluates every VM that is not migrating already, and sorts the best first.
func (r *Round) rankCandidates() []candidate { return r.rankGroups(r.groupVMs()) }

func (r *Round) rankGroups(groups [][]int) []candidate {
	all := make([]candidate, 0, len(groups))
	for _, group := range groups {
		c := r.newCandidate(group...)
		if !r.canShedExcess(c.use.Memory) {
			c.memoryGain = 0
		}
		r.assignDuty(&c)
		r.assignSpaceGain(&c)
		r.assignIdleGain(&c)
		c.assignDiskCopy()
		if r.completesSwap(&c) {
			c.swapsWith = r.State.AskedForRoom
		}
		all = append(all, c)
	}
	all = append(all, r.listOfflineCandidates()...)
	r.assignDisplacements(all)
	whyNoGain, empty := r.whyNoGain(), r.host.Emptied()
	for i := range all {
		c := &all[i]
		r.assignPreference(c)
		r.assignBalance(c)
		r.assignDisturbance(c)
		e := r.evaluate(c, nil)
		c.Refusals = append(r.ruleRefusals(c), e.Refusals...)
		if c.step.Why != "" && len(c.Refusals) == 0 {
			c.Refusals = []Refusal{refuse(RefuseNoPlace, "%s", c.step.Why)}
		}
		hasOtherCause := c.duty != "" || c.looksForHost() || c.displacedFor != nil || c.memoryGain+c.balanceGain+c.spaceGain+c.idleGain != 0
		if whyNoGain != "" && len(c.Refusals) == 0 && !hasOtherCause {
			c.Refusals = append(c.Refusals, refuse(RefuseGain, "%s", whyNoGain))
		}
		e.Refusals = nil
		c.Evaluation, c.best = e, e.Net-e.Waiting-c.findHandicap(&e)
		c.Sufficient, c.NetPerCost = e.Residual <= r.leastGain(CauseContention), float64(e.Net/e.Cost.Total)
		if len(c.Refusals) == 0 {
			c.best -= max(c.swapRisk, CoreSeconds(empty.Added(&c.arriving).Total))
		}
	}
	r.assignTurns(all)
	slices.SortFunc(all, func(a, b candidate) int { return r.compareCandidates(&a, &b) })
	r.sortByDisturbance(all)
	for i := 0; r.h.Draining && i < len(all); i++ {
		all[i].rank = i
	}
	return all
}

// compareCandidates sorts the best first.
func (r *Round) compareCandidates(a, b *candidate) int {
	byRules := compareFalseFirst(len(a.Refusals) > 0, len(b.Refusals) > 0)
	if r.h.Draining { // by the plan, or else the largest first, because small ones still find room later
		return cmp.Or(byRules, cmp.Compare(a.rank, b.rank), cmp.Compare(a.turn, b.turn),
			cmp.Compare(r.dominantShare(b), r.dominantShare(a)), cmp.Compare(a.VM, b.VM))
	}
	return cmp.Or(byRules, r.comparePriority(a, b), cmp.Compare(a.turn, b.turn),
		cmp.Compare(b.best, a.best), cmp.Compare(a.memory, b.memory), cmp.Compare(a.VM, b.VM))
}

// comparePriority sorts by what comes before any gain: the less the agent has to ask, the
// earlier, so that advice never keeps a host from acting. Then the priority of the cause decides.
func (r *Round) comparePriority(a, b *candidate) int {
	return cmp.Or(
		cmp.Compare(a.rank, b.rank),
		compareFalseFirst(hasKind(a.Refusals, RefuseGain), hasKind(b.Refusals, RefuseGain)),
		compareFalseFirst(!r.mayMove(a), !r.mayMove(b)),
		compareFalseFirst(r.modeOf(a) == ModeAdvise, r.modeOf(b) == ModeAdvise),
		cmp.Compare(a.cause().Restrictions().Priority, b.cause().Restrictions().Priority),
		compareFalseFirst(r.completesSwap(b), r.completesSwap(a)))
}

func compareFalseFirst(a, b bool) int { return cmp.Compare(boolToInt(a), boolToInt(b)) }

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// dominantShare is the candidate's share of the host's cores or memory, whichever is larger.
func (r *Round) dominantShare(c *candidate) float64 {
	d, _ := c.vms[0].requiredCPU()
	return max(finiteOrZero(p90(d.Peak)/float64(r.h.Capacity.CPU)), finiteOrZero(float64(c.memory/r.h.Capacity.Memory)))
}

// modeOf returns the mode of a candidate: of its VMs the one that allows least.
func (r *Round) modeOf(c *candidate) Mode {
	if c.needsConsent || c.duty == CauseMakeRoom {
		return ModeAdvise
	}
	mode := ModeAuto
	for _, vm := range c.vms {
		if own := cmp.Or(vm.Policy.Mode, r.p.Mode); own != ModeAuto && mode != ModeAdvise {
			mode = own
		}
	}
	return mode
}

// mayMove says whether the agent may move the candidate now without asking.
func (r *Round) mayMove(c *candidate) bool { return r.isPermitted(c) && !r.waitsForQuietEnd(c) }

// isPermitted is mayMove outside quiet hours.
func (r *Round) isPermitted(c *candidate) bool {
	return !c.cause().Restrictions().Mode || r.isAttended || r.modeOf(c) == ModeAuto || r.isApproved(c)
}

// isApproved says whether an operator has approved the candidate's migration. A follower was approved
// together with the VM that it follows.
func (r *Round) isApproved(c *candidate) bool {
	answer, _ := r.State.answerFor(c.VM)
	return c.followsApproved || r.modeOf(c) == ModeApprove && (answer.Approve || c.duty == CauseFollow)
}

// ruleRefusals lists the hard rules that keep a candidate on this host.
func (r *Round) ruleRefusals(c *candidate) (out []Refusal) {
	for i, vm := range c.vms {
		refusals := r.vmRefusals(vm, c)
		if i > 0 && len(refusals) > 0 {
			refusals = []Refusal{refuse(RefuseAffinity, "must stay on one host with %s, which %s", vm.displayName(), refusals[0].Text)}
		}
		out = append(out, refusals...)
	}
	return out
}

func (r *Round) vmRefusals(vm *VM, c *candidate) []Refusal {
	out := c.refuseBlockers(vm, c.cause().ForBlockers())
	if pin := vm.Policy.Pin; pin == PinHere || pin != "" && namesHost(pin, r.h.ID, r.h.Name) {
		out = append(out, refuse(RefusePinned, "is pinned to this host"))
	}
	if o, ok := r.State.answerFor(vm.ID); ok && !o.Approve && c.cause() != CauseDrain { // an operator's drain overrides a rejection
		out = append(out, refuse(RefuseRejected, "an operator rejected the migration until %s", o.Until.UTC().Format("2006-01-02 15:04:05 MST")))
	}
	out = append(out, r.h.Learned.restOf(vm.ID, "", r.now, r.p)...)
	out = append(out, r.h.Learned.cancellationOf(vm.ID)...)
	if vm.Method == MethodRestart {
		out = append(out, r.h.Learned.RestartRefusals(vm.ID, r.h.Drain.RequestedAt)...)
	}
	if b, ok := r.State.backoffFor(vm.ID, ""); ok {
		out = append(out, b.refusal(r.now))
	}
	if vm.Assumed != "" && !r.h.Draining && c.duty != CauseFollow {
		out = append(out, refuse(RefuseMissingData, "has only an assumed demand: %s", vm.Assumed))
	}
	if r.h.Draining && !r.isPermitted(c) { // a plan cannot wait for the operator's answer
		out = append(out, refuse(RefuseMode, "has the mode %s, so only an operator moves it", r.modeOf(c)))
	}
	if c.cause().Restrictions().Cooldown && r.wishes.cooldown > 0 {
		if left := cooldownLeft(vm.History, r.now, *r.p); left > 0 {
			out = append(out, refuse(RefuseCooldown, "is in cool-down for another %s after %s in 24 h",
				roundDuration(left), units.Count(len(vm.History.recentMigrations(r.now)), "migration")))
		}
	}
	return out
}

// recentMigrations returns the times of the migrations of the last 24 h that damping counts, the latest first.
func (h MigrationHistory) recentMigrations(now time.Time) []time.Time {
	migrations := slices.Clone(h.Migrations)
	if !h.LastMoved.IsZero() && !slices.ContainsFunc(migrations, func(t time.Time) bool { return !t.Before(h.LastMoved) }) {
		migrations = append(migrations, h.LastMoved)
	}
	slices.SortFunc(migrations, func(a, b time.Time) int { return b.Compare(a) })
	return slices.DeleteFunc(h.omitMaintenances(migrations), func(t time.Time) bool { return now.Sub(t) > 24*time.Hour })
}

// maxDailyMigrations is after how many moves within 24 h a cool-down lasts for the rest of that time.
const maxDailyMigrations = 3

// cooldownLeft returns how long a VM must still stay: Policy.Cooldown after its last
// migration, doubled for each further one in 24 h. After maxDailyMigrations, it stays until
// there are fewer in 24 h. A migration in the future, by the clock of another host, counts
// as now.
//
// It binds if an operator has set Policy.Cooldown, and for moves that make room.
func cooldownLeft(h MigrationHistory, now time.Time, p Policy) time.Duration {
	migrations := h.recentMigrations(now)
	if len(migrations) == 0 {
		return 0
	}
	left := p.Cooldown<<min(len(migrations)-1, maxDailyMigrations) - max(0, now.Sub(migrations[0]))
	if len(migrations) >= maxDailyMigrations {
		left = max(left, 24*time.Hour-max(0, now.Sub(migrations[maxDailyMigrations-1])))
	}
	return max(0, left)
}

// A round probes only a few of the hosts that look best by gossip. But gossip does not show whether a host can
// run a VM, nor where the VM's affinity peer is. If a search fails for such a reason, a sweep begins: each of
// the following searches also probes some of the remaining hosts, until one accepts or all have been asked.

// nextInSweep returns the hosts that this round probes for the sweep.
func (r *Round) nextInSweep() []HostID {
	return names.First(r.keepWorthProbing(r.State.Unprobed), probedPeers)
}

// keepWorthProbing returns those of the hosts that this round does not probe yet, and that might take a candidate.
func (r *Round) keepWorthProbing(hosts []HostID) []HostID {
	var out []HostID
	for _, host := range hosts {
		mightTake := func(c candidate) bool { return r.hasFeasiblePeerAmong(&c, host) }
		if !slices.Contains(r.Decision.Candidates, host) && slices.ContainsFunc(r.candidates, mightTake) {
			out = append(out, host)
		}
	}
	return out
}

// advanceSweep returns the hosts that remain to be probed after a search that has found no destination.
func (s *search) advanceSweep() []HostID {
	if len(s.State.Unprobed) > 0 {
		return s.keepWorthProbing(s.State.Unprobed)
	}
	if !slices.ContainsFunc(s.options, option.warrantsSweep) {
		return nil
	}
	all := make([]HostID, len(s.peers))
	for i := range s.peers {
		all[i] = s.peers[i].ID
	}
	slices.Sort(all)
	remaining := s.keepWorthProbing(slices.Compact(all))
	return drawRandom(remaining, len(remaining), s.rng)
}

// warrantsSweep reports whether the option has failed for a reason that says nothing about the other hosts.
// Free memory is in the gossip, so the hosts with most of it have been probed first.
func (o option) warrantsSweep() bool {
	isUnsuitable := func(r Refusal) bool { return r.isLasting() && r.Kind != RefuseMemory }
	return o.c.looksForHost() || o.c.duty != "" || slices.ContainsFunc(o.dst.Refusals, isUnsuitable)
}

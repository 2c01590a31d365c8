package planner

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// CostTerm is one part of a cost. Group is the sum that it belongs to.
type CostTerm struct {
	Name  string      `json:"name"`
	Group string      `json:"group"` // resource, network, overhead, risk
	Value CoreSeconds `json:"core_s"`
	Text  string      `json:"text"`
}

// Cost is what a move costs within the horizon. Total is the sum of the four groups.
// Risk is a surcharge on the other three.
type Cost struct {
	Resource CoreSeconds `json:"resource_core_s"`
	Network  CoreSeconds `json:"network_core_s"`
	Overhead CoreSeconds `json:"overhead_core_s"`
	Risk     CoreSeconds `json:"risk_core_s"`
	Total    CoreSeconds `json:"total_core_s"`
	Terms    []CostTerm  `json:"terms"`
	// CopyTime, Blackout and Bytes are predicted. Converges says whether pre-copy
	// would finish.
	CopyTime  time.Duration `json:"copy_time_ns"`
	Blackout  time.Duration `json:"blackout_ns"`
	Bytes     uint64        `json:"bytes"`
	Converges bool          `json:"converges"`
}

// ExpectedContention is the contention expected on one host without and with the move.
type ExpectedContention struct {
	Without CoreSeconds `json:"without_core_s"`
	With    CoreSeconds `json:"with_core_s"`
}

// Evaluation compares the gain of a move with its cost. Gain is the contention that
// the move avoids at the source, less what it adds at the destination, if one is known.
// Net is Gain less Cost.Total. The move is allowed if Refusals is empty.
type Evaluation struct {
	VM          VMID               `json:"vm"`
	To          HostID             `json:"to,omitempty"`
	Gain        CoreSeconds        `json:"gain_core_s"`
	Cost        Cost               `json:"cost"`
	Net         CoreSeconds        `json:"net_core_s"`
	Source      ExpectedContention `json:"source"`
	Destination ExpectedContention `json:"destination"`
	Refusals    []Refusal          `json:"refusals,omitempty"`
	// DestP90 is the forecast p90 of the destination's peak with the VM, as a share of
	// its usable cores. MemoryAfter is the memory that stays free there.
	DestP90     float64 `json:"dest_p90_after"`
	MemoryAfter MiB     `json:"memory_after_mib"`
	// RoomGain is the part of Gain that comes from making room for another VM.
	RoomGain CoreSeconds `json:"room_gain_core_s,omitempty"`
	// NonCPUGain is the part of Gain that is for memory, disk or network.
	NonCPUGain CoreSeconds `json:"non_cpu_gain_core_s,omitempty"`
	// ContentionAt is when contention for cores is predicted to begin at the source if
	// no VM moves, from now; -1: it is not.
	ContentionAt time.Duration `json:"contention_at_ns"`
	Horizon      time.Duration `json:"horizon_ns"`
	// Residual is the contention expected at the source within a whole horizon after
	// the VM has left.
	Residual CoreSeconds `json:"residual_core_s"`
}

// Allowed says whether there is no refusal.
func (e *Evaluation) Allowed() bool { return len(e.Refusals) == 0 }

// EvaluateMigration returns gain, cost and all refusals of moving vm from src to the
// host that made the offer. It checks the VM's rules again, which an older agent at the
// destination may not know. If src is being drained, the move needs no gain.
func EvaluateMigration(vm VM, src Host, dst Offer, p Policy) Evaluation {
	src = src.WithAssumedDemand()
	p = p.withScaledMinGain(&src)
	s := newSource(&src, &p)
	e := s.evaluateLeaving(&vm, dst.Host)
	d := s.needOf(&vm)
	e.To = dst.Host
	e.Refusals = append(e.Refusals, dst.Refusals...)
	e.Refusals = append(e.Refusals, offerRefusals(&vm, &src, &dst, &p)...)
	if hasKind(dst.Refusals, RefuseMissingData) {
		return e
	}
	if why := dst.whyInvalid(); why != "" {
		e.Refusals = append(e.Refusals, refuse(RefuseMissingData, "its offer is malformed: %s", why))
		return e
	}
	s.evaluateArrival(&e, &vm, &d, &dst)
	e.DestP90 = p90ShareAfter(&dst, &d.CPU)
	e.MemoryAfter = dst.MemoryFree - d.Memory
	fitted := dst
	fitted.P90After = e.DestP90
	for _, r := range capacityRefusals(&fitted, &d, p, meanShareAfter(&fitted, &d.CPU)) {
		if !hasKind(e.Refusals, r.Kind) {
			e.Refusals = append(e.Refusals, r)
		}
	}
	e.Refusals = append(e.Refusals, nextDayRefusals(&vm, &src, &dst, &p)...)
	e.applyGainRule(&p, src.Draining)
	return e
}

// offerRefusals lists the reasons that the destination does not know or may ignore.
func offerRefusals(vm *VM, src *Host, dst *Offer, p *Policy) []Refusal {
	out := vm.MigrationRefusals()
	if missing := src.missingData(); len(missing) > 0 && !src.Draining {
		out = append(out, refuse(RefuseMissingData, "data of the source is missing: %s", missing[0]))
	}
	if dst.Host == src.ID && !hasKind(dst.Refusals, RefuseSameHost) {
		out = append(out, refuse(RefuseSameHost, "%s runs there already", vm.displayName()))
	}
	if dst.Age > p.MaxOfferAge {
		out = append(out, refuse(RefuseStale, "its offer is %s old; the limit is %s", roundDuration(dst.Age), p.MaxOfferAge))
	}
	if r := pinRefusal(vm.Policy.Pin, dst.Host, dst.Name); r != nil && !hasKind(dst.Refusals, RefusePinned) {
		out = append(out, *r)
	}
	if r := hostRuleRefusal(vm.Policy.Hosts, dst.Host, dst.Name); r != nil && !hasKind(dst.Refusals, r.Kind) {
		out = append(out, *r)
	}
	return out
}

// applyGainRule adds up the cost and checks whether the gain is worth it.
func (e *Evaluation) applyGainRule(p *Policy, drain bool) {
	e.Cost.sumTerms()
	e.Net = e.Gain - e.Cost.Total
	if drain {
		return
	}
	need := p.requiredGain(e.Cost.Total)
	// The negation refuses a NaN too.
	if !(e.Gain >= need) || !(e.Gain > 0) {
		e.Refusals = append(e.Refusals, refuse(RefuseGain,
			"gains %.2f core-seconds and needs %.2f (%.3g times the cost of %.2f, at least %.3g)",
			e.Gain, need, p.GainFactor, e.Cost.Total, p.MinGain))
	}
}

func (c *Cost) addTerm(group, name string, v CoreSeconds, format string, args ...any) {
	c.Terms = append(c.Terms, CostTerm{Name: name, Group: group, Value: v, Text: fmt.Sprintf(format, args...)})
}

// The groups of cost terms.
const (
	groupResource = "resource"
	groupNetwork  = "network"
	groupOverhead = "overhead"
	groupRisk     = "risk"
)

// sumTerms fills the sums from the terms. Until then, the value of a risk term is a
// share of the other groups' sum.
func (c *Cost) sumTerms() {
	c.Resource, c.Network, c.Overhead, c.Risk = 0, 0, 0, 0
	for _, t := range c.Terms {
		switch t.Group {
		case groupResource:
			c.Resource += t.Value
		case groupNetwork:
			c.Network += t.Value
		case groupOverhead:
			c.Overhead += t.Value
		}
	}
	// Partners and preferences can reduce the network cost to 0. They are no gain:
	// only contention is a reason to move.
	c.Network = max(0, c.Network)
	base := c.Resource + c.Network + c.Overhead
	for i := range c.Terms {
		if c.Terms[i].Group == groupRisk {
			c.Terms[i].Value *= base
			c.Risk += c.Terms[i].Value
		}
	}
	c.Total = base + c.Risk
}

// sourceHost has what the evaluations of all VMs of a host have in common.
type sourceHost struct {
	h               *Host
	p               *Policy
	grid            timeGrid
	usable          Cores
	load            *load         // of cores
	resources       resourceLoads // of memory, disk and network
	contention      []float64     // expected per step, core-seconds
	nonCPU          []float64     // the part of it for memory, disk and network
	totalContention float64
	contentionStart time.Duration // for cores
	peak            float64       // p90, cores
	highestLoad     float64       // highest mean of any step, as a share of usable
	memoryFree      MiB           // only set if the host has unmet needs

	// What remains without one VM is computed here.
	loadScratch      *load
	resourcesScratch resourceLoads
}

func newSource(h *Host, p *Policy) *sourceHost {
	g := h.forecastGrid()
	s := &sourceHost{h: h, p: p, grid: g, load: h.cpuLoadAfterMoves(g), loadScratch: newLoad(g), usable: h.usableCapacity().CPU}
	s.resources = h.resourceLoadsAfterMoves(g)
	s.resourcesScratch = newResourceLoads(g, s.usable, s.resources.limit)
	s.contention, s.nonCPU = s.load.contentionPerStep(s.usable, nil), make([]float64, g.n)
	s.resources.addContention(s.nonCPU)
	for i, v := range s.nonCPU {
		s.contention[i] += v
	}
	s.totalContention = sumValues(s.contention)
	s.contentionStart = s.load.contentionStart(s.usable, p.ContentionProbability)
	s.highestLoad = s.load.highestMean() / float64(s.usable)
	s.peak = p90(s.load.peakQuantiles())
	if len(h.UnmetNeeds) > 0 {
		s.memoryFree = h.memoryFree(p.SlotProbability)
	}
	return s
}

// needOf returns nearNeedOf with the figures of the source.
func (s *sourceHost) needOf(vm *VM) Need {
	n := nearNeedOf(vm, s.h)
	n.SourceLoad = s.highestLoad
	if room, _ := s.makesRoomFor(vm); room != nil {
		n.MakesRoomFor = room.VM
	}
	n.SourceDiskLoad, n.SourceNetworkLoad = s.resources.meanShare(sharedDisk), s.resources.meanShare(sharedNetwork)
	return n
}

// cpuLoadAfterMoves is the CPU demand once the migrations under way have ended, without
// the VMs because of which nobody leaves.
func (h *Host) cpuLoadAfterMoves(g timeGrid) *load {
	l := h.cpuLoad(g)
	for i := range h.VMs {
		vm := &h.VMs[i]
		if (vm.causesNoMoves() || slices.Contains(h.Outgoing, vm.ID)) && !h.isArriving(vm.ID) {
			d := vm.cpuDemand()
			l.remove(&d)
		}
	}
	return l
}

// contentionStart is when demand exceeds capacity with probability p for the first
// time; -1: not within the horizon.
func (l *load) contentionStart(capacity Cores, p float64) time.Duration {
	for h := range l.steps {
		if exceedProbability(l.steps[h].quantiles(l.rho), float64(capacity)) >= p {
			return time.Duration(h) * l.grid.step
		}
	}
	return -1
}

func sumValues(xs []float64) float64 {
	sum := 0.0
	for _, x := range xs {
		sum += x
	}
	return sum
}

// evaluateLeaving evaluates what does not depend on the destination's offer: the gain
// at the source and the cost of the copy.
func (s *sourceHost) evaluateLeaving(vm *VM, to HostID) Evaluation {
	e := Evaluation{VM: vm.ID, ContentionAt: s.contentionStart, Horizon: s.grid.step * time.Duration(s.grid.n)}
	plan := planCopy(vm, s.h.Learned.Link(to, *s.p), &s.h.Learned, s.p)
	e.Cost.CopyTime, e.Cost.Blackout = plan.time, plan.blackout
	e.Cost.Bytes, e.Cost.Converges = uint64(plan.bytes), plan.converges
	e.Refusals = append(e.Refusals, plan.refusals...)

	d, measured := vm.requiredCPU()
	e.Source.Without = CoreSeconds(s.totalContention)
	e.Source.With = e.Source.Without
	if measured && !vm.causesNoMoves() {
		s.loadScratch.copyFrom(s.load)
		s.loadScratch.remove(&d)
		after := s.loadScratch.contentionPerStep(s.usable, make([]float64, 0, s.grid.n))
		lead := s.timeUntilGone(plan.time)
		if s.resources.hasLimits() {
			s.resourcesScratch.copyFrom(&s.resources)
			s.resourcesScratch.removeVM(vm.sharedDemand())
			nonCPU := make([]float64, s.grid.n)
			s.resourcesScratch.addContention(nonCPU)
			e.NonCPUGain = CoreSeconds(sumValues(s.nonCPU) - s.grid.sumBeforeAndAfter(s.nonCPU, nonCPU, lead))
			for i, v := range nonCPU {
				after[i] += v
			}
		}
		e.Residual = CoreSeconds(sumValues(after))
		e.Source.With = CoreSeconds(s.grid.sumBeforeAndAfter(s.contention, after, lead))
	}
	e.Gain = e.Source.Without - e.Source.With
	_, e.RoomGain = s.makesRoomFor(vm)
	e.Gain += e.RoomGain
	s.addCopyCosts(&e.Cost, &plan, &d)
	e.Cost.addTerm(groupResource, "copy", displacedDemand(s.load, s.usable, s.p, plan.time),
		"demand displaced here by copying for %s with %.2g cores", roundDuration(plan.time), s.p.MigrationCores/2)
	if measured {
		s.addSpreadRisk(&e.Cost, &d)
	}
	s.addRisks(&e.Cost, vm, &plan, to)
	return e
}

// timeUntilGone is how long the VM still runs at the source: half the jitter, then the copy.
func (s *sourceHost) timeUntilGone(copyTime time.Duration) time.Duration {
	return s.p.MaxJitter/2 + copyTime
}

// sumBeforeAndAfter adds up the steps of before until lead, and those of after from then on.
func (g timeGrid) sumBeforeAndAfter(before, after []float64, lead time.Duration) float64 {
	sum := 0.0
	for h := range before {
		share := shareBefore(lead, time.Duration(h)*g.step, g.step)
		sum += share*before[h] + (1-share)*after[h]
	}
	return sum
}

// shareBefore is the share of a step that lies before t.
func shareBefore(t, start, step time.Duration) float64 {
	return math.Min(1, math.Max(0, float64(t-start)/float64(step)))
}

// guestSlowdown is how much slower a VM is assumed to run while its memory is copied.
const guestSlowdown = 0.1

func (s *sourceHost) addCopyCosts(c *Cost, plan *copyPlan, d *Demand) {
	p := s.p
	c.addTerm(groupNetwork, "transfer", CoreSeconds(float64(p.LinkCores)*plan.bytes/float64(max(minBandwidth, plan.link.Bandwidth))),
		"sending %.0f MiB at %.1f MiB/s (%s)", plan.bytes/mib, float64(plan.link.Bandwidth)/mib, plural(plan.link.Samples, "measurement"))
	expected := highestExpected(d)
	c.addTerm(groupOverhead, "slowdown", CoreSeconds(guestSlowdown*expected*plan.time.Seconds()),
		"a VM that needs %.2f cores is %.0f %% slower for %s", expected, 100*guestSlowdown, roundDuration(plan.time))
	peak := p90(d.Peak)
	c.addTerm(groupOverhead, "blackout", CoreSeconds(peak*plan.blackout.Seconds()),
		"a blackout of %s with a demand of up to %.2f cores", roundDuration(plan.blackout), peak)
}

// displacedDemand is the contention that one end of a copy causes, because it uses
// cores for a time. It is nothing while cores are idle, which is why a move before
// contention costs less than one during it.
func displacedDemand(l *load, usable Cores, p *Policy, lasts time.Duration) CoreSeconds {
	burnt := float64(p.MigrationCores / 2)
	left := lasts.Seconds()
	if l.grid.n == 0 {
		return CoreSeconds(burnt * left)
	}
	sum := 0.0
	for h := 0; h < l.grid.n && left > 0; h++ {
		span := min(left, l.grid.step.Seconds())
		sum += span * l.displacedInStep(h, usable, burnt)
		left -= span
	}
	return CoreSeconds(sum + left*burnt)
}

// displacedInStep is the demand that is displaced in step h if burnt cores are used for
// something else, in cores.
func (l *load) displacedInStep(h int, usable Cores, burnt float64) float64 {
	q := l.steps[h].quantiles(l.rho)
	return expectedExcess(q, float64(usable)-burnt) - expectedExcess(q, float64(usable))
}

func (s *sourceHost) addSpreadRisk(c *Cost, d *Demand) {
	median, high := d.Peak[0], p90(d.Peak)
	if median <= 0 {
		return
	}
	spread := (high - median) / median
	c.addTerm(groupRisk, "spread", CoreSeconds(s.p.RiskSpread*min(1, spread)), "the forecast p90 of the VM's peak is %.0f %% above the median", 100*spread)
}

func (s *sourceHost) addRisks(c *Cost, vm *VM, plan *copyPlan, to HostID) {
	p := s.p
	if n := s.h.Learned.countFailures(vm.ID, to); n > 0 {
		c.addTerm(groupRisk, "failures", CoreSeconds(p.RiskFailure*float64(n)), "%s of this VM failed in the last 24 h", plural(n, "migration"))
	}
	if plan.dirtyRateAssumed {
		c.addTerm(groupRisk, "dirty-rate", CoreSeconds(p.RiskUnknown), "the dirty rate is not measured; %.1f MiB/s are assumed", float64(plan.dirtyRate)/mib)
	}
}

// maxPassedOn is the share of the contention avoided at the source that a move may
// cause at the destination. Each move then ends at least half of the contention, so
// that VMs cannot be moved in circles.
const maxPassedOn = 0.5

// evaluateArrival adds the effects on the destination.
func (s *sourceHost) evaluateArrival(e *Evaluation, vm *VM, need *Need, dst *Offer) {
	base := offerLoad(dst, &need.CPU)
	without := base.contentionPerStep(dst.Usable.CPU, nil)
	base.add(&need.CPU)
	with := base.contentionPerStep(dst.Usable.CPU, nil)
	lead := s.timeUntilGone(e.Cost.CopyTime)
	e.Destination.Without = CoreSeconds(sumValues(without))
	e.Destination.With = CoreSeconds(base.grid.sumBeforeAndAfter(without, with, lead))
	if more := dst.resourceLoads(base.grid); more.hasLimits() {
		without, with := make([]float64, base.grid.n), make([]float64, base.grid.n)
		more.addContention(without)
		more.addVM(need.sharedDemand())
		more.addContention(with)
		before, after := CoreSeconds(sumValues(without)), CoreSeconds(base.grid.sumBeforeAndAfter(without, with, lead))
		e.Destination.Without += before
		e.Destination.With += after
		e.NonCPUGain -= after - before
	}
	passed := e.Destination.With - e.Destination.Without
	if passed > maxPassedOn*e.Gain && !need.Drain {
		e.Refusals = append(e.Refusals, refuse(RefuseGain, "would get %.2f core-seconds of contention, of %.2f avoided at the source; the limit is half", passed, e.Gain))
	}
	e.Gain -= passed
	e.Cost.addTerm(groupResource, "copy-in", displacedDemand(offerLoad(dst, &need.CPU), dst.Usable.CPU, s.p, e.Cost.CopyTime),
		"demand displaced there by copying for %s with %.2g cores", roundDuration(e.Cost.CopyTime), s.p.MigrationCores/2)
	s.addPartnerCost(&e.Cost, vm, dst, e.Horizon)
	s.addPreferenceCost(&e.Cost, vm, dst, e.Horizon)
	if s.p.MaxOfferAge > 0 {
		share := math.Min(1, float64(max(0, dst.Age))/float64(s.p.MaxOfferAge))
		e.Cost.addTerm(groupRisk, "offer-age", CoreSeconds(s.p.RiskAge*share), "the offer is %s old", roundDuration(dst.Age))
	}
}

// addPartnerCost adds the price of the distance to traffic partners. It goes by latency
// class, because network coordinates cannot tell hosts of one rack apart.
func (s *sourceHost) addPartnerCost(c *Cost, vm *VM, dst *Offer, horizon time.Duration) {
	if len(vm.Policy.Partners) == 0 {
		return
	}
	class := latencyClass(dst.RTT, dst.RTTKnown)
	here, there := len(s.h.residentsNamed(vm.Policy.Partners)), len(dst.Partners)
	v := float64(s.p.PartnerCores) * float64(class) * float64(here-there) * horizon.Seconds()
	c.addTerm(groupNetwork, "partners", CoreSeconds(v), "%d traffic partners here, %d there, latency class %d", here, there, class)
}

// latencyClass is 1 below 1 ms or if unknown, 2 below 5 ms, 3 above.
func latencyClass(rtt time.Duration, known bool) int {
	switch {
	case !known || rtt < time.Millisecond:
		return 1
	case rtt < 5*time.Millisecond:
		return 2
	}
	return 3
}

// addPreferenceCost adds the price of the preferences that a move breaks, less those that
// it fulfils.
func (s *sourceHost) addPreferenceCost(c *Cost, vm *VM, dst *Offer, horizon time.Duration) {
	v := &vm.Policy
	here := s.h.preferenceScore(vm.ID, vm.Name, v.PreferNear, v.PreferApart) + hostPreference(v.Hosts, s.h.ID, s.h.Name)
	there := dst.PreferenceScore + hostPreference(v.Hosts, dst.Host, dst.Name)
	if here == 0 && there == 0 {
		return
	}
	c.addTerm(groupNetwork, "preferences", CoreSeconds(float64(s.p.PreferenceCores)*float64(here-there)*horizon.Seconds()),
		"preferences fulfilled less those broken: %d here, %d there", here, there)
}

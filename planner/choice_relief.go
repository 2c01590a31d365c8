package planner

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/blocker"
	"headroom/internal/rulekind"
	"headroom/internal/units"
	"headroom/planner/risk"
)

// A host with many small VMs needs many migrations to end a shortage. So it waits for a good destination that is
// merely busy, rather than take a bad one, and runs several short copies at once.

const (
	// leastReliefSpeedup is leastSpeedup for relief. It is higher, because a shared link delays the first VM.
	leastReliefSpeedup = 1.15
	// maxWaitBackoffs times Policy.RefusalBackoff is how long a host waits for busy destinations before it takes any.
	maxWaitBackoffs = 10
)

// NeedsRelief reports whether the host lacks a resource now, even without the VMs that are leaving. Its next
// migration should then not wait for the next regular round.
func (r *Round) NeedsRelief() bool {
	return r.expectsRelief() && r.host.Shortage(risk.Present) > 0
}

// expectsRelief reports whether the host acts by itself on a present or imminent shortage, or on nearly full cores.
func (r *Round) expectsRelief() bool {
	if r.isAttended || r.h.Draining || r.host.IsPatient {
		return false
	}
	return r.isShortSoon() || r.host.SoonLoad(units.CPU, &risk.Demand{}) > risk.Begins
}

// isRelief reports whether a candidate would leave for that shortage, without asking an operator.
func (r *Round) isRelief(c *candidate) bool {
	return c.cause() == CauseContention && c.apart == "" && r.mayMove(c) && r.expectsRelief()
}

// mayWait reports whether a candidate may wait for a busy destination.
func (r *Round) mayWait(c *candidate) bool {
	since := cmp.Or(r.State.WaitingSince, r.now)
	return r.isRelief(c) && r.now.Sub(since) < maxWaitBackoffs*r.p.RefusalBackoff
}

// dropObsoleteWait ends the wait of a host whose shortage is over.
func (r *Round) dropObsoleteWait() {
	if !r.expectsRelief() {
		r.State.endWait()
	}
}

func (s *State) endWait() {
	s.AwaitedHost = ""
	s.WaitingSince = time.Time{}
}

// isOnlyBusy reports whether nothing but other migrations stands against an option.
func (o *option) isOnlyBusy() bool {
	isOther := func(r Refusal) bool { return r.Kind != RefuseConcurrency }
	return !o.Allowed() && !slices.ContainsFunc(o.Refusals, isOther)
}

func (o *option) overloadsDestination() bool {
	return o.dst.host.SoonLoad(o.c.saved.MainResource(), o.c.arrivingAt(o.dst)) > 1
}

// findAwaited returns the option that is worth waiting for; nil: none is. The options are sorted.
func (s *search) findAwaited() *option {
	i := slices.IndexFunc(s.options, func(o option) bool { return o.isOnlyBusy() && s.mayWait(o.c) })
	if i < 0 {
		return nil
	}
	busy, open := &s.options[i], &s.options[0]
	switch {
	case !open.Allowed():
		return busy
	case !s.isRelief(open.c), open.c.swapsWith == open.To:
		return nil
	case open.overloadsDestination() && !busy.overloadsDestination():
		return busy
	case busy.worth-busy.Waiting > open.worth+s.p.Price(): // the other copy is assumed to take as long as this one
		return busy
	}
	return nil
}

// concludeWaiting completes a round in which the host waits for a busy destination. The next round asks again.
func (s *search) concludeWaiting(awaited *option) Conclusion {
	d := s.Decision
	s.proposeMigration(&d, awaited.c, &awaited.Evaluation)
	isOther := func(o option) bool { return o.c != awaited.c || o.Allowed() }
	out := d.chooseOption(slices.DeleteFunc(slices.Clone(s.options), isOther), s.p)
	out.Decision.setAction(ActionStay, "%s should leave, and waits until %s receives fewer VMs", d.vmLabel(), s.hostName(awaited.To))
	out.AwaitedHost = awaited.To
	out.lessons = s.keepLessons()
	return out
}

// dropOverloadedStandIns keeps a VM from going to an overloaded host because another source was first to get a lease.
func (s *search) dropOverloadedStandIns(destinations []HostID) []HostID {
	best := &s.options[0]
	if !s.mayWait(best.c) || best.overloadsDestination() {
		return destinations
	}
	return slices.DeleteFunc(destinations, func(to HostID) bool {
		return slices.ContainsFunc(s.options, func(o option) bool { return o.c == best.c && o.To == to && o.overloadsDestination() })
	})
}

// findRefuge returns the peer with the least pressure if all drawn hosts are overloaded themselves; else none.
func (r *Round) findRefuge(c *candidate) (refuge HostID) {
	least := 1.0
	for i := range r.peers {
		peer := &r.peers[i]
		if peer.Pressure < 1 && slices.Contains(r.Decision.Candidates, peer.ID) {
			return ""
		}
		isBetter := peer.Pressure < least || peer.Pressure == least && peer.ID < refuge
		if isBetter && len(r.peerRefusals(c, peer)) == 0 {
			refuge = peer.ID
			least = peer.Pressure
		}
	}
	return refuge
}

// chooseReliefConcurrency returns among how many concurrent migrations, up to a limit, a VM may leave for relief. Copies
// take disks, uplinks and cores. So several only run against a lack of CPU that is larger than what they take.
func (r *Round) chooseReliefConcurrency(vm *VM, limit int) int {
	isPlain := vm.Method == MethodLive && !vm.Blockers.Has(blocker.LocalDisks) && len(vm.listNamed(rulekind.Require)) == 0 && r.State.Swap == nil
	if !isPlain || r.p.BandwidthLimit > 0 || r.total.MainResource() != units.CPU || !r.NeedsRelief() {
		return 1
	}
	plan := r.planPacedCopy(vm, r.h.Learned.Link("", *r.p), nil)
	if plan.pace != (Pace{}) || r.host.Shortage(risk.Present) <= 2*plan.cores {
		return 1
	}
	return r.chooseConcurrency(vm, "", limit, leastReliefSpeedup)
}

// reliefLimit returns how many migrations for relief may run, including those under way.
func (r *Round) reliefLimit() int {
	limit := r.p.MaxDrainOutgoing
	for _, id := range r.h.Outgoing {
		if vm := r.h.findGuest(id); vm != nil {
			limit = r.chooseReliefConcurrency(vm, limit)
		} else if !r.NeedsRelief() {
			return 1
		}
	}
	return limit
}

// isExtraMigration reports whether the round's migration would exceed the ordinary limit, as only relief may.
func (r *Round) isExtraMigration() bool { return len(r.h.Outgoing) >= r.outgoingLimit() }

// mayBeExtra reports whether a candidate may share the link with the migrations under way.
func (r *Round) mayBeExtra(c candidate) bool {
	return len(c.Refusals) == 0 && len(c.vms) == 1 && r.isRelief(&c) &&
		len(r.h.Outgoing) < r.chooseReliefConcurrency(c.vms[0], r.p.MaxDrainOutgoing) && r.hasFeasiblePeerAmong(&c)
}

// hasExtraDestination reports whether the best option is good enough not to wait for the migrations under way.
func (s *search) hasExtraDestination() bool {
	if len(s.options) == 0 {
		return false
	}
	best := &s.options[0]
	return best.Allowed() && best.Cost.Pace == (Pace{}) && !best.overloadsDestination()
}

// recordOutgoingLimit returns the decision to stay until a migration has ended.
func (r *Round) recordOutgoingLimit(d Decision, limit int) Decision {
	d.VM, d.VMName, d.Cause, d.Considered = "", "", "", nil
	d.setAction(ActionStay, "%s from this host under way; another starts once there are fewer than %d", units.Count(len(r.h.Outgoing), "migration"), limit)
	d.DecidingFactor = findDecidingFactor(&d, r.p)
	return d
}

// newProbe is needOf with what a destination needs to share its link among overloaded hosts.
func (r *Round) newProbe(c *candidate, vm *VM) Need {
	need := r.needOf(c, vm)
	if c.cause() == CauseContention && r.mayMove(c) && !r.isAttended {
		need.ReliefConcurrency = max(1, r.chooseReliefConcurrency(vm, r.p.MaxDrainOutgoing))
		if r.isShortSoon() { // a precaution takes no turn from an overloaded host
			need.AwaitedHost = r.State.AwaitedHost
		}
	}
	return need
}

// refuseFreshPeak refuses relief on a host that is full by its last sample, and whose forecasts do not show that yet.
// Where several hosts peak together, the first to notice would take the others for idle.
func (h *Host) refuseFreshPeak(forecast *risk.Host, need *Need) []Refusal {
	const fullShare, leastRise = 0.95, 0.05
	cores := forecast.Limits[units.CPU]
	measured := 0.0
	for i := range h.VMs {
		measured += h.VMs[i].countNowCPU() / cores
	}
	expected := forecast.Demand.At(units.CPU, risk.Present) / cores
	if need.ReliefConcurrency <= 0 || measured < fullShare || expected > min(1, measured-leastRise) {
		return nil
	}
	return []Refusal{refuse(RefuseStale, "its load has just risen to %s, which its forecast does not show yet", units.FormatPercent(measured))}
}

// incomingLimit returns how many VMs a host may be receiving, including that of a need. Relief exceeds the ordinary
// limit only as far as each of the copies tolerates.
func (h *Host) incomingLimit(need *Need, p *Policy) int {
	if need.Drain {
		return max(p.MaxIncoming, p.MaxDrainIncoming)
	}
	limit := min(p.MaxDrainIncoming, need.ReliefConcurrency)
	for i := range h.Leases {
		limit = min(limit, h.Leases[i].Need.ReliefConcurrency)
	}
	for i := range h.Incoming {
		if in := &h.Incoming[i]; !in.Stranded {
			limit = min(limit, in.Need.ReliefConcurrency)
		}
	}
	return max(p.MaxIncoming, limit)
}

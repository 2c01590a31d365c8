package planner

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/blocker"
)

// A drain follows a plan, which package packing makes for all VMs together. This file has what that package and
// the round have in common: why a VM stays, and to which hosts it may not be sent. So the dry run, `capacity`
// and the drain cannot give different reasons.

// DrainStep says where one VM of a drained host goes.
type DrainStep struct {
	VM VMID   `json:"vm"`
	To HostID `json:"to,omitempty"`
	// Why says why no host takes the VM. If it is empty too, the VM may go to any host that takes it: some
	// could not be asked for the plan.
	Why string `json:"why,omitempty"`
	// MayStay is true if the VM need not return.
	MayStay bool `json:"may_stay,omitempty"`
}

// DrainOrder is what a host knows of its drain. It counts only while Host.Draining is set.
type DrainOrder struct {
	// Forced lets the VMs fill their destinations, and suspends their anti-affinity until they return.
	Forced bool `json:"forced,omitempty"`
	blocker.Permissions
	// Lasts is how long the VMs are expected to be away from now on.
	Lasts time.Duration `json:"lasts_ns,omitempty"`
	// Guests are the shut-off ones that are left.
	Guests []VM `json:"-"`
	// Limits apply to each live migration.
	Limits CopyLimits `json:"limits,omitzero"`
	// RequestedAt is the time of the operator's latest command. Failures and cancellations before it hold no VM back.
	RequestedAt time.Time `json:"requested_at,omitzero"`
	// ForSleep says that the host empties itself in order to sleep. It is then no home that its VMs return to.
	ForSleep bool `json:"for_sleep,omitempty"`
	// IsAutomatic is true if no operator asked for that sleep. The migrations then have CauseSleep.
	IsAutomatic bool `json:"is_automatic,omitempty"`
	// Steps is the plan, in the order in which the VMs leave. Without any, the largest VM goes first to the
	// best host that takes it.
	Steps []DrainStep `json:"steps,omitempty"`
	// AwaitsPlan says that Steps are being worked out anew. No VM leaves meanwhile.
	AwaitsPlan bool `json:"awaits_plan,omitempty"`
}

// WithDrain returns the host as it is in a drain, whose options apply to all its guests.
func (h Host) WithDrain(request DrainOrder) Host {
	applyOptions := func(vms []VM) []VM {
		vms = slices.Clone(vms)
		for i := range vms {
			vms[i].MovesDisks = vms[i].MovesDisks || request.WithDisks
			vms[i].Limits = request.Limits
			vms[i].IsRequested = !request.IsAutomatic
			vms[i].SetRestartConsent(request.RestartContainers)
		}
		return vms
	}
	h.Draining, h.Drain = true, request
	h.VMs = applyOptions(h.VMs)
	h.Drain.Guests = applyOptions(request.Guests)
	return h
}

// findGuest returns a running VM, or a guest that the drain moves offline; nil: there is none.
func (h *Host) findGuest(id VMID) *VM {
	if i := h.indexOfVM(id); i >= 0 {
		return &h.VMs[i]
	}
	if i := slices.IndexFunc(h.Drain.Guests, func(vm VM) bool { return vm.ID == id }); i >= 0 {
		return &h.Drain.Guests[i]
	}
	return nil
}

// listOfflineCandidates returns the shut-off guests of a drain. They have no demand.
func (r *Round) listOfflineCandidates() (out []candidate) {
	for i := range r.h.Drain.Guests {
		guest := &r.h.Drain.Guests[i]
		if r.h.Draining && !slices.Contains(r.h.Outgoing, guest.ID) {
			c := candidate{ConsideredVM: ConsideredVM{VM: guest.ID, Name: guest.Name}, vms: []*VM{guest}}
			r.assignDuty(&c)
			out = append(out, c)
		}
	}
	return out
}

// evaluateOffline is evaluate for a guest that does not migrate live. dst may be nil.
func (s *source) evaluateOffline(guest *VM, dst *destination) Evaluation {
	e := Evaluation{VM: guest.ID, ContentionAt: -1}
	if dst != nil {
		e.To, e.Refusals = dst.Host, dst.Refusals
	}
	e.Cost = PredictCopy(*guest, s.h.Learned, e.To, *s.p)
	e.Cost.Total = s.p.Price()
	e.Net = -e.Cost.Total
	return e
}

// awaitsOutgoing reports whether a drain starts nothing before one of its migrations has ended.
func (r *Round) awaitsOutgoing(ranked []candidate) bool {
	if !r.h.Draining || len(r.h.Outgoing) == 0 {
		return false
	}
	i := slices.IndexFunc(ranked, func(c candidate) bool { return len(c.Refusals) == 0 && r.hasFeasiblePeerAmong(&c) })
	return i < 0 || len(r.h.Outgoing) >= r.chooseBesideOutgoing(ranked[i].vms[0], ranked[i].step.To, r.mostOutgoing())
}

// Home is the host that a VM has left in a drain. It stays the same in further drains, so that the VM returns
// to where it began. The zero value is a VM that is not away.
type Home struct {
	Host HostID `json:"host,omitempty"`
	// Since is when the VM has left it; zero: it leaves now.
	Since time.Time `json:"since,omitzero"`
	// These options are those of the drains that have moved it. They apply to its return too.
	Forced bool `json:"forced,omitempty"`
	blocker.Permissions
	Limits CopyLimits `json:"limits,omitzero"`
	// MayStay is true if each of these drains has found that it need not return.
	MayStay bool `json:"may_stay,omitempty"`
	// IsRecovery is true if the VM was restarted elsewhere after the failure of that host. A drain replaces such a home.
	IsRecovery bool `json:"recovery,omitempty"`
	// IsClosed says that the host is still drained, or does not answer. The VM's present host sets it.
	IsClosed bool `json:"-"`
}

// homeAfterMigration returns the home that a VM has once it has left its host.
func (vm *VM) homeAfterMigration(src *Host) Home {
	home := vm.Home
	if home.Host == src.ID || home.IsRecovery && src.Draining {
		home = Home{}
	}
	if src.Draining && !src.Drain.ForSleep {
		letsStay := func(step DrainStep) bool { return step.VM == vm.ID && step.MayStay }
		home.MayStay = (home.Host == "" || home.MayStay) && slices.ContainsFunc(src.Drain.Steps, letsStay)
		home.Host = cmp.Or(home.Host, src.ID)
		home.Forced = home.Forced || src.Drain.Forced
		home.Permissions = home.Join(src.Drain.Permissions)
		home.Limits = cmp.Or(src.Drain.Limits, home.Limits)
	}
	return home
}

// FindDrained returns Host, unless the VM has left it in a failure.
func (h Home) FindDrained() HostID {
	if h.IsRecovery {
		return ""
	}
	return h.Host
}

// IsForcedGuest says whether a forced drain has put the VM on a host.
func (vm *VM) IsForcedGuest(of HostID) bool { return vm.Home.Forced && vm.Home.Host != of }

// anyLoad as Need.SourceLoad lets a destination take a VM however busy it gets.
const anyLoad = 1e6

// allowPlannedLoad keeps a destination from weighing the load anew that the plan has weighed with all VMs.
// It still refuses what has come to exceed its limits since, unless the drain is forced.
func (n *Need) allowPlannedLoad(request *DrainOrder) {
	least := 1.0
	if request.Forced {
		least = anyLoad
	}
	n.SourceLoad = max(n.SourceLoad, least)
	n.SourceDiskLoad = max(n.SourceDiskLoad, least)
	n.SourceNetworkLoad = max(n.SourceNetworkLoad, least)
}

// followsPlan says whether the host is being drained by a plan.
func (h *Host) followsPlan() bool { return h.Draining && len(h.Drain.Steps) > 0 }

// assignStep notes the place of a candidate in the plan of the drain, if it has one.
func (r *Round) assignStep(c *candidate) {
	steps := r.h.Drain.Steps
	c.rank = slices.IndexFunc(steps, func(s DrainStep) bool { return s.VM == c.VM })
	if c.rank < 0 {
		c.rank = len(steps)
		return
	}
	c.step = steps[c.rank]
}

// noteDrain forgets the refusals and failures from before the latest command to drain: the operator may have
// fixed their cause.
func (r *Round) noteDrain() {
	st, request := &r.State, &r.h.Drain
	if r.h.Draining {
		isEarlier := func(m PastMigration) bool { return !m.At.After(request.RequestedAt) }
		r.h.Learned.Recent = slices.DeleteFunc(slices.Clone(r.h.Learned.Recent), isEarlier)
		if !st.IsDrained || st.IsForced != request.Forced || !st.DrainRequestedAt.Equal(request.RequestedAt) {
			st.Backoffs, st.Rest = nil, nil
		}
	}
	st.IsDrained, st.IsForced, st.DrainRequestedAt = r.h.Draining, request.Forced, request.RequestedAt
}

// recordDrainStaying sets the action and the reason for the case that no VM of a drained host leaves now.
func (r *Round) recordDrainStaying(all []candidate) {
	d, best := &r.Decision, &all[0]
	name := best.vms[0].displayName()
	switch {
	case len(best.Refusals) > 0:
		d.setAction(ActionStuck, "this host is being drained, but its VMs cannot leave (%d left); %s: %s", len(all), name, best.Refusals[0].Text)
		return
	case best.step.To == "":
		d.setAction(ActionStuck, "this host is being drained, but no other host can take %s (%d left)", name, len(all))
	default:
		refusals := r.refusalsOfHost(best, best.step.To)
		if len(refusals) == 0 {
			refusals = []Refusal{refuse(RefuseNoPlace, "its answer is pending")}
		}
		action := ActionStuck
		if refusals[0].Kind == RefuseConcurrency {
			action = ActionStay
		}
		d.setAction(action, "this host is being drained (%d left), and %s waits for %s: %s", len(all), name, r.hostName(best.step.To), refusals[0].Text)
	}
	d.VM, d.VMName, d.Cause = best.VM, best.Name, best.cause()
}

// refusalsOfHost is peerRefusals for a host that gossip may not know.
func (r *Round) refusalsOfHost(c *candidate, to HostID) []Refusal {
	i := slices.IndexFunc(r.peers, func(p Peer) bool { return p.ID == to })
	if i < 0 {
		return []Refusal{refuse(RefuseUnreachable, "does not answer")}
	}
	return r.peerRefusals(c, &r.peers[i])
}

// DrainCheck answers for a host what its rounds would find in a drain, as far as the host knows that alone.
type DrainCheck struct{ round *Round }

// NewDrainCheck returns the check of a host as if it were drained by an order, whose Steps do not count.
func NewDrainCheck(now time.Time, h Host, request DrainOrder, peers []Peer, st State, p Policy) DrainCheck {
	request.Steps, request.AwaitsPlan = nil, false
	h = h.WithDrain(request)
	h.Learned = h.Learned.Forget(now)
	r := &Round{source: &source{now: now, h: &h, p: &p, wishes: p.wishes()}, State: st.dropExpired(now), peers: peers}
	r.noteDrain()
	return DrainCheck{r}
}

// Host returns the host as it is in that drain.
func (k DrainCheck) Host() *Host { return k.round.h }

// FindGuest returns a guest that the drain is to move; nil: there is none.
func (k DrainCheck) FindGuest(id VMID) *VM { return k.round.h.findGuest(id) }

// WhyStays lists what keeps a VM of that host from leaving, whichever destination is asked.
func (k DrainCheck) WhyStays(vm *VM) []Refusal {
	return append(k.round.ruleRefusals(k.newCandidate(vm)), k.copyRefusals(vm, "")...)
}

// WhyNotTo lists what keeps a VM of that host from going to another one, of what that does not say itself.
func (k DrainCheck) WhyNotTo(vm *VM, to HostID) []Refusal {
	planned := k.newCandidate(vm)
	planned.step.To = to // as in the round, which asks a busy destination again at once

	isByGossipOnly := func(r Refusal) bool { return r.holdsForAnyVM() || r.Kind == RefuseStale }
	return append(slices.DeleteFunc(k.round.refusalsOfHost(planned, to), isByGossipOnly), k.copyRefusals(vm, to)...)
}

func (k DrainCheck) newCandidate(vm *VM) *candidate {
	return &candidate{ConsideredVM: ConsideredVM{VM: vm.ID}, vms: []*VM{vm}, duty: k.round.h.drainCause()}
}

func (k DrainCheck) copyRefusals(vm *VM, to HostID) []Refusal {
	h, p := k.round.h, k.round.p
	return planCopy(vm, h.Learned.Link(to, *p), &h.Learned, p).refusals
}

// IsPassing says whether the reason ends by itself, as a backup or the rest after a failure does.
func (r Refusal) IsPassing() bool {
	return r.Kind == RefuseBusy || r.Kind == RefuseBackoff || r.Kind == RefuseRejected
}

// A drain runs several migrations at once where that is faster. While one is being prepared or completed, the
// others keep the link busy. But VMs that share a link take longer each, and so dirty more memory meanwhile.

const (
	// leastSetupTime is for how long a migration leaves the link idle: QEMU starts before the copy, and exits after it.
	leastSetupTime = time.Second
	// leastSpeedup is by which factor one more concurrent migration must shorten a drain.
	leastSpeedup = 1.03
	// mostSlowdown is by which factor it may prolong the drain if the link has no more to give than one copy has measured.
	mostSlowdown = 1.1
	// sharedDirtyRatio is the highest ratio of a VM's dirty rate to its share of the link.
	sharedDirtyRatio = 0.5
)

// mostOutgoing returns how many migrations of the host may run at once.
func (s *source) mostOutgoing() int {
	if s.h.drainCause() != CauseDrain || !s.h.followsPlan() {
		return s.p.MaxOutgoing
	}
	return s.p.mostForMaintenance()
}

// mostForMaintenance is mostOutgoing for a drain or a return. A bandwidth limit applies to each
// copy, so more copies than the operator has allowed would multiply it.
func (p *Policy) mostForMaintenance() int {
	if p.BandwidthLimit > 0 {
		return p.MaxOutgoing
	}
	return max(p.MaxOutgoing, p.MaxDrainOutgoing)
}

// outgoingLimit is mostOutgoing beside the migrations that are under way.
func (s *source) outgoingLimit() int { return s.lowerForOutgoing(s.mostOutgoing()) }

// lowerForOutgoing lowers a limit of concurrent migrations to what each of those under way tolerates.
func (s *source) lowerForOutgoing(limit int) int {
	for _, id := range s.h.Outgoing {
		if vm := s.h.findGuest(id); vm != nil {
			limit = s.chooseConcurrency(vm, "", limit, leastSpeedup)
		}
	}
	return limit
}

// chooseBesideOutgoing returns how many migrations may run, up to a limit, if that of a VM joins those under way.
func (s *source) chooseBesideOutgoing(vm *VM, to HostID, limit int) int {
	return min(s.lowerForOutgoing(limit), s.chooseConcurrency(vm, to, limit, leastSpeedup))
}

// ChooseConcurrency returns how many migrations may share a link with the return of a VM, including itself.
// The rule is that of a drain.
func (h *Host) ChooseConcurrency(vm *VM, to HostID, p Policy) int {
	s := source{h: h, p: &p}
	return s.chooseBesideOutgoing(vm, to, p.mostForMaintenance())
}

// chooseConcurrency returns with how many concurrent migrations, up to a limit, a VM leaves fastest. Each further
// one must bring some speedup.
func (s *source) chooseConcurrency(vm *VM, to HostID, limit int, speedup float64) int {
	best := min(limit, s.p.MaxOutgoing)
	if vm.CopyLimit > 0 {
		return best
	}
	measured := s.h.Learned.Link(to, *s.p).Bandwidth
	// One copy may be bound by a CPU, so several together may reach the speed of the port.
	port := max(measured, s.p.Bandwidth)
	alone, _ := s.predictDrainShare(vm, measured, 1)
	shortest := alone
	for n := best + 1; n <= limit; n++ {
		atWorst, converges := s.predictDrainShare(vm, measured, n)
		if !converges || atWorst > mostSlowdown*alone {
			break
		}
		atBest, _ := s.predictDrainShare(vm, min(port, measured*BytesPerSecond(n)), n)
		if speedup*atBest < shortest {
			best, shortest = n, atBest
		}
	}
	return best
}

// predictDrainShare returns by how many seconds a VM prolongs a drain in which n migrations share a link, and
// whether its copy then converges with a margin and without throttling.
func (s *source) predictDrainShare(vm *VM, link BytesPerSecond, n int) (seconds float64, converges bool) {
	share := link / BytesPerSecond(n)
	plan := planCopy(vm, LinkEstimate{Bandwidth: share}, &s.h.Learned, s.p)
	total := plan.time + max(leastSetupTime, s.h.Learned.SetupTime)
	return total.Seconds() / float64(n), len(plan.refusals) == 0 && plan.dirtyRate <= sharedDirtyRatio*share
}

// PredictDuration predicts how long the migrations of some steps take together. A step without a destination
// counts with a typical link.
func (k DrainCheck) PredictDuration(steps []DrainStep) time.Duration {
	s, h := *k.round.source, *k.round.h
	h.Drain.Steps = steps
	s.h = &h
	limit := min(len(steps), s.mostOutgoing())
	total := 0.0
	for _, step := range steps {
		vm := h.findGuest(step.VM)
		if vm == nil {
			continue
		}
		n := s.chooseConcurrency(vm, step.To, limit, leastSpeedup)
		link := h.Learned.Link(step.To, *s.p).Bandwidth
		if s.p.BandwidthLimit > 0 {
			link = min(h.Learned.estimateLink(step.To, s.p).Bandwidth, link*BytesPerSecond(n))
		}
		seconds, _ := s.predictDrainShare(vm, link, n)
		total += seconds
	}
	return secondsToDuration(total)
}

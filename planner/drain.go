package planner

import (
	"cmp"
	"slices"
	"time"
)

// A drain follows a plan, which package room makes for all VMs together. This file has what that package and
// the round have in common: why a VM stays, and to which hosts it may not be sent. So the dry run, `capacity`
// and the drain cannot give different reasons.

// DrainStep says where one VM of a drained host goes.
type DrainStep struct {
	VM VMID   `json:"vm"`
	To HostID `json:"to,omitempty"`
	// Why says why no host takes the VM. If it is empty too, the VM may go to any host that takes it: some
	// could not be asked for the plan.
	Why string `json:"why,omitempty"`
}

// DrainOrder is what a host knows of its drain. It counts only while Host.Draining is set.
type DrainOrder struct {
	// Forced lets the VMs fill their destinations, and suspends their anti-affinity until they return.
	Forced    bool `json:"forced,omitempty"`
	WithDisks bool `json:"with_disks,omitempty"`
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

// Home is the host that a VM has left in a drain. It stays the same in further drains, so that the VM returns
// to where it began. The zero value is a VM that is not away.
type Home struct {
	Host HostID `json:"host,omitempty"`
	// Since is when the VM has left it; zero: it leaves now.
	Since time.Time `json:"since,omitzero"`
	// Forced and WithDisks are those of the drains that have moved it.
	Forced    bool `json:"forced,omitempty"`
	WithDisks bool `json:"with_disks,omitempty"`
	// IsClosed says that the host is still drained, or does not answer. The VM's present host sets it.
	IsClosed bool `json:"-"`
}

// homeAfterMove returns the home that a VM has once it has left its host.
func (vm *VM) homeAfterMove(src *Host) Home {
	home := vm.Home
	if home.Host == src.ID {
		home = Home{}
	}
	if src.Draining && !src.Drain.ForSleep {
		home.Host = cmp.Or(home.Host, src.ID)
		home.Forced = home.Forced || src.Drain.Forced
		home.WithDisks = home.WithDisks || src.Drain.WithDisks
	}
	return home
}

// IsForcedGuest says whether a forced drain has put the VM on a host.
func (vm *VM) IsForcedGuest(of HostID) bool { return vm.Home.Forced && vm.Home.Host != of }

// AnyLoad as Need.SourceLoad lets a destination take a VM however busy it gets.
const AnyLoad = 1e6

// allowPlannedLoad keeps a destination from weighing the load anew that the plan has weighed with all VMs.
// It still refuses what has come to exceed its limits since, unless the drain is forced.
func (n *Need) allowPlannedLoad(order *DrainOrder) {
	least := 1.0
	if order.Forced {
		least = AnyLoad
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

// noteDrain forgets the refusals from before a drain was ordered or forced: its plan has asked all hosts anew.
func (r *Round) noteDrain() {
	st := &r.State
	if r.h.Draining && (!st.IsDrained || st.IsForced != r.h.Drain.Forced) {
		st.Backoffs = nil
	}
	st.IsDrained, st.IsForced = r.h.Draining, r.h.Drain.Forced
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
			refusals = []Refusal{refuse(RefuseNoPlace, "it is asked now")}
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
func NewDrainCheck(now time.Time, h Host, order DrainOrder, peers []Peer, st State, p Policy) DrainCheck {
	h.Learned, h.VMs = h.Learned.Forget(now), slices.Clone(h.VMs)
	order.Steps, order.AwaitsPlan = nil, false
	h.Draining, h.Drain = true, order
	for i := range h.VMs {
		h.VMs[i].MovesDisks = h.VMs[i].MovesDisks || order.WithDisks
	}
	r := &Round{source: &source{now: now, h: &h, p: &p, wishes: p.wishes()}, State: st.dropExpired(now), peers: peers}
	r.noteDrain()
	return DrainCheck{r}
}

// Host returns the host as it is in that drain.
func (k DrainCheck) Host() *Host { return k.round.h }

// WhyStays lists what keeps a VM of that host from leaving, whichever destination is asked.
func (k DrainCheck) WhyStays(vm *VM) []Refusal {
	return append(k.round.ruleRefusals(k.newCandidate(vm)), k.copyRefusals(vm, "")...)
}

// WhyNotTo lists what keeps a VM of that host from going to another one, of what that does not say itself.
func (k DrainCheck) WhyNotTo(vm *VM, to HostID) []Refusal {
	isByGossipOnly := func(r Refusal) bool { return r.holdsForAnyVM() || r.Kind == RefuseStale }
	return append(slices.DeleteFunc(k.round.refusalsOfHost(k.newCandidate(vm), to), isByGossipOnly), k.copyRefusals(vm, to)...)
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

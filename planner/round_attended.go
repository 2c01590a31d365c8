package planner

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"headroom/planner/risk"
)

// Attended has the inputs of a round for which an operator gives permission and chooses the moment. Such a round
// weighs migrations as mode auto does. But it does not wait for an imbalance or an overload to last, for a fuller
// host, for a calm VM or for the end of quiet hours.
type Attended struct {
	Now    time.Time
	Host   Host
	Peers  []Peer
	State  State
	Policy Policy
	Probe  Prober
	// Repair is set if the migration under review frees capacity for that. It then needs no gain, but must add no risk.
	Repair Repair
	// IsPreview leaves out the texts of the terms of costs, which a plan does not show.
	IsPreview bool
	// CheckFailover is as in Round.
	CheckFailover func(vms []VMID, to HostID) []Refusal
}

// Repair is what a migration with CauseMakeRoom frees capacity for, unless that is a VM of an overloaded host.
type Repair string

// The repairs.
const (
	RepairFailover Repair = "failover"
	RepairDrain    Repair = "drain"
	RepairPlace    Repair = "place" // for a new VM or a reservation
)

// Describe says what the migration achieves, as a clause.
func (r Repair) Describe() string {
	switch r {
	case RepairDrain:
		return "that frees the capacity that a drain needs"
	case RepairPlace:
		return "that frees the memory that a new VM or a reservation needs"
	}
	return "that frees the capacity that N+1 needs"
}

// refuseHarm refuses a migration that is not made against contention, if it would cause some.
func (s *source) refuseHarm(c *candidate, added risk.Risk) []Refusal {
	var out refusalList
	isHarmful := CoreSeconds(added.Total-c.saved.Total) > s.p.Price()*leastGainPrices
	out.addIf(isHarmful, RefuseGain, "would risk contention for %s", added.MainResource())
	return out
}

func (a *Attended) newRound(rng *rand.Rand) *Round {
	peers := slices.Clone(a.Peers)
	for i := range peers {
		peers[i].Incoming = 0 // gossip lags behind the previous step, and the probe tells
	}
	state := a.State.withConfirmedOverload(a.Now)
	state.Rest = nil
	r := newRound(a.Now, a.Host, peers, state, a.Policy, rng, nil)
	r.isAttended, r.isLean = true, a.IsPreview
	r.CheckFailover = a.CheckFailover
	return r
}

// Choose searches for the host's next migration.
func (a *Attended) Choose(rng *rand.Rand) Conclusion {
	r := a.newRound(rng)
	r.decide()
	return r.Finish(a.Probe)
}

// Review checks one migration. Without refusals it is allowed and worth its cost, and the conclusion has its decision.
// It asks no host to free capacity.
func (a *Attended) Review(vm VMID, to HostID) (Conclusion, []Refusal) {
	r := a.newRound(nil)
	r.onlyTo = to
	r.Decision.Repair = a.Repair
	r.State.Backoffs = nil // the destination is asked again
	if refusals := slices.Concat(r.listSourceRefusals(), r.listDestinationRefusals()); len(refusals) > 0 {
		return Conclusion{}, refusals
	}
	r.findGap()
	r.findOpenPreferences()
	all := r.rankGroups(r.selectGroupsFor(vm))
	i := slices.IndexFunc(all, func(c candidate) bool { return c.hasVM(vm) })
	if i < 0 {
		return Conclusion{}, []Refusal{refuse(RefuseNoPlace, "the VM no longer runs on %s", r.h.displayName())}
	}
	r.candidates = all[i : i+1]
	c := &r.candidates[0]
	if len(c.Refusals) > 0 {
		return Conclusion{}, r.explainLostGain(c, c.Refusals)
	}
	r.Decision.Considered = []ConsideredVM{c.ConsideredVM}
	r.Decision.Candidates = []HostID{to}
	r.stay = r.Decision
	s := &search{Round: r, probe: func(need Need, hosts []HostID) []Offer {
		need.IsApproved = true
		return a.Probe(need, hosts)
	}}
	s.askHosts(c, r.Decision.Candidates)
	if len(s.options) == 0 {
		return Conclusion{}, []Refusal{refuse(RefuseUnreachable, "%s does not answer", r.hostName(to))}
	}
	s.refuseBestForFailover()
	if only := &s.options[0]; !only.Allowed() {
		return Conclusion{}, r.nameDestination(only.Refusals)
	}
	return s.conclude(), nil
}

// selectGroupsFor returns the groups of VMs on which the verdict about one VM depends. The others only matter if they
// compete to free capacity, or have priorities.
func (r *Round) selectGroupsFor(vm VMID) [][]int {
	groups := r.groupVMs()
	if len(r.h.UnmetNeeds) > 0 || r.h.hasPriorities() {
		return groups
	}

	place := r.h.indexOfVM(vm)

	return slices.DeleteFunc(slices.Clone(groups), func(group []int) bool { return !slices.Contains(group, place) })
}

func (c *candidate) hasVM(id VMID) bool {
	return slices.ContainsFunc(c.vms, func(vm *VM) bool { return vm.ID == id })
}

func (r *Round) listSourceRefusals() []Refusal {
	out := refusalList(CauseContention.OperatorRefusals(r.now, r.h, r.p))
	name := r.h.displayName()
	out.addIf(r.h.Draining, RefuseDraining, "%s is being drained", name)
	out.addIf(len(r.h.Outgoing) >= r.outgoingLimit(), RefuseConcurrency, "another migration from %s is under way", name)
	return out
}

func (r *Round) listDestinationRefusals() []Refusal {
	i := slices.IndexFunc(r.peers, func(p Peer) bool { return p.ID == r.onlyTo })
	if i < 0 {
		return []Refusal{refuse(RefuseUnreachable, "the destination is not another member of the cluster")}
	}
	return r.nameDestination(r.refusalsForAnyVM(&r.peers[i]))
}

// explainLostGain replaces the figures of a refusal for too little gain by its cause.
func (r *Round) explainLostGain(c *candidate, refusals []Refusal) []Refusal {
	if refusals[0].Kind != RefuseGain {
		return refusals
	}
	if failed := r.h.Learned.restOf(c.VM, r.onlyTo, r.now, r.p); len(failed) > 0 {
		return r.nameDestination(failed)
	}
	whyNotBalanced := "it would not improve the balance with " + r.hostName(r.onlyTo)
	if len(r.balance.emptier) == 0 {
		whyNotBalanced = r.hostName(r.onlyTo) + " takes no VMs for load balancing now"
	}
	whyNotBalanced = cmp.Or(r.balance.whyWaits, c.NotBalanced, whyNotBalanced)
	if r.p.Strategy != StrategySpread {
		whyNotBalanced = prefixed("load balancing is left to ", r.p.OtherBalancer)
	}
	return []Refusal{refuse(RefuseGain, "it would not relieve enough contention on %s%s", r.h.displayName(), prefixed(", and ", whyNotBalanced))}
}

func (r *Round) nameDestination(refusals []Refusal) (named []Refusal) {
	for _, refusal := range refusals {
		named = append(named, refuse(refusal.Kind, "%s: %s", r.hostName(r.onlyTo), refusal.Text))
	}
	return named
}

// AskForRoom returns the need with which the host would ask a peer to free capacity for one of its VMs.
// It reports false if that VM cannot leave alone, or would gain too little.
func (a *Attended) AskForRoom(vm VMID) (Need, bool) {
	r := a.newRound(nil)
	for _, c := range r.rankCandidates() {
		if c.VM == vm && len(c.vms) == 1 && len(c.Refusals) == 0 {
			return r.needOf(&c, c.vms[0]), true
		}
	}
	return Need{}, false
}

// ListVMs returns the VM of a decision to migrate, and then those of its affinity group that follow it.
func (c *Conclusion) ListVMs() []VMID {
	vms := []VMID{c.Decision.VM}
	for i := 0; c.lessons != nil && i < len(c.lessons.followers); i++ {
		vms = append(vms, c.lessons.followers[i].VM)
	}
	return vms
}

package packing

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/blocker"
	"headroom/planner"
)

// Planning is what the planner of a host knows. It completes a [HostReport] for a [Preview].
type Planning struct {
	Host   planner.Host   `json:"host"`
	Policy planner.Policy `json:"policy"`
	State  planner.State  `json:"state"`
	// RTTs are the known round-trip times to its peers.
	RTTs map[planner.HostID]time.Duration `json:"rtts_ns,omitempty"`
	// Frozen is why none of its VMs is planned for; empty: they are.
	Frozen string `json:"frozen,omitempty"`
	// Quiet changes no step of a plan.
	Quiet blocker.QuietPeriods `json:"quiet,omitzero"`
}

// NewPlanning describes a host as it will be once its running migrations have ended.
func NewPlanning(now time.Time, h planner.Host, peers []planner.Peer, state planner.State, p planner.Policy) *Planning {
	planning := &Planning{
		Host:   settleMigrations(h.WithAssumedDemand()),
		Policy: p,
		State:  trimState(state),
		RTTs:   map[planner.HostID]time.Duration{},
		Quiet:  p.FindQuietPeriods(now),
	}

	for _, peer := range peers {
		if peer.RTTKnown {
			planning.RTTs[peer.ID] = peer.RTT
		}
	}

	if refusals := planner.CauseBalance.OperatorRefusals(now, &h, &p); len(refusals) > 0 {
		planning.Frozen = refusals[0].Text
	}

	if h.Draining {
		planning.Frozen = "it is being drained, which also suspends load balancing"
	}

	return planning
}

// trimState keeps the part of a planner's state that a plan depends on.
func trimState(s planner.State) planner.State {
	return planner.State{
		Answers:         s.Answers,
		Followers:       s.Followers,
		AdvisedVM:       s.AdvisedVM,
		AdvisedHost:     s.AdvisedHost,
		OverloadedSince: s.OverloadedSince,
		OverloadedAt:    s.OverloadedAt,
	}
}

func settleMigrations(h planner.Host) planner.Host {
	isLeaving := func(vm planner.VM) bool { return slices.Contains(h.Outgoing, vm.ID) }

	for i := range h.VMs {
		if isLeaving(h.VMs[i]) {
			h.Storage = changePools(h.Storage, planner.StorageSpace.AfterDeparture, &h.VMs[i])
		}
	}

	h.VMs = slices.DeleteFunc(slices.Clone(h.VMs), isLeaving)
	h.Incoming = slices.Clone(h.Incoming)

	for _, lease := range h.Leases {
		if !h.IsArriving(lease.Need.VM) {
			h.Incoming = append(h.Incoming, planner.Incoming{Need: lease.Need})
		}
	}

	for i := range h.Incoming {
		h.Incoming[i].Stranded = true // it takes capacity, and blocks no other arrival
	}

	h.Outgoing, h.Leases, h.UnmetNeeds = nil, nil, nil
	h.Drain = planner.DrainOrder{}

	return h
}

type poolChange func(planner.StorageSpace, ...*planner.VM) planner.StorageSpace

// changePools returns storage pools after the departure or the arrival of a VM.
func changePools(pools []planner.StorageSpace, change poolChange, vm *planner.VM) []planner.StorageSpace {
	pools = slices.Clone(pools)
	for i := range pools {
		pools[i] = change(pools[i], vm)
	}

	return pools
}

// AskForCapacity returns the unmet need with which the host would ask another one to free capacity for a VM.
// It returns the obstacle instead if the VM could not follow even then.
func (p *Planning) AskForCapacity(
	now time.Time, vm planner.VMID, other *planner.Host, policy planner.Policy,
) (unmet []planner.UnmetNeed, obstacle string) {
	asking := planner.Attended{Now: now, Host: p.Host, State: p.State, Policy: p.Policy}

	need, canLeave := asking.AskForRoom(vm)
	if !canLeave || p.Frozen != "" {
		return nil, cmp.Or(p.Frozen, "it cannot leave alone, or no longer needs to")
	}

	need = need.OnCoresOf(other.CoreSpeed)
	need.CPUModel = "" // the plan has compared the processors

	for _, refusal := range other.Refusals(&need, policy) {
		if refusal.Kind != planner.RefuseConcurrency {
			return nil, refusal.Text
		}
	}

	return []planner.UnmetNeed{{Need: need, At: now}}, ""
}

package advice

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/blocker"
	"headroom/planner"
)

// hostSnapshot is what the planner of one host knows.
type hostSnapshot struct {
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

// takeSnapshot describes a host as it will be once its running migrations have ended.
func takeSnapshot(now time.Time, h planner.Host, peers []planner.Peer, state planner.State, p planner.Policy) *hostSnapshot {
	s := &hostSnapshot{Policy: p, Quiet: p.FindQuietPeriods(now), RTTs: map[planner.HostID]time.Duration{}}
	s.State = trimState(state)
	for _, peer := range peers {
		if peer.RTTKnown {
			s.RTTs[peer.ID] = peer.RTT
		}
	}
	for _, refusal := range slices.Backward(planner.CauseBalance.OperatorRefusals(now, &h, &p)) {
		s.Frozen = refusal.Text
	}
	if h.Draining {
		s.Frozen = "it is being drained, which also suspends load balancing"
	}
	s.Host = settleMigrations(h.WithAssumedDemand())
	return s
}

// trimState keeps the part of a planner's state that a plan depends on.
func trimState(s planner.State) planner.State {
	return planner.State{Answers: s.Answers, Followers: s.Followers, AdvisedVM: s.AdvisedVM, AdvisedHost: s.AdvisedHost,
		OverloadedSince: s.OverloadedSince, OverloadedAt: s.OverloadedAt}
}

func settleMigrations(h planner.Host) planner.Host {
	for i := range h.VMs {
		if slices.Contains(h.Outgoing, h.VMs[i].ID) {
			h.Storage = changePools(h.Storage, planner.StorageSpace.AfterDeparture, &h.VMs[i])
		}
	}
	h.VMs = slices.DeleteFunc(slices.Clone(h.VMs), func(vm planner.VM) bool { return slices.Contains(h.Outgoing, vm.ID) })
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

// AskForCapacity returns the unmet need with which the host would ask another one to free capacity for a VM. It returns
// the obstacle instead if the VM could not follow even then.
func (s *hostSnapshot) AskForCapacity(now time.Time, vm planner.VMID, of *planner.Host, p planner.Policy) (unmet []planner.UnmetNeed, obstacle string) {
	asking := planner.Attended{Now: now, Host: s.Host, State: s.State, Policy: s.Policy}
	need, ok := asking.AskForRoom(vm)
	if !ok || s.Frozen != "" {
		return nil, cmp.Or(s.Frozen, "it cannot leave alone, or no longer needs to")
	}
	need = need.OnCoresOf(of.CoreSpeed)
	need.CPUModel = "" // the plan has compared the processors
	for _, refusal := range of.Refusals(&need, p) {
		if refusal.Kind != planner.RefuseConcurrency {
			return nil, refusal.Text
		}
	}
	return []planner.UnmetNeed{{Need: need, At: now}}, ""
}

package planner

import (
	"slices"

	"headroom/planner/internal/lists"
)

// A round probes only a few of the hosts that look best by gossip. But gossip does not show whether a host can
// run a VM, nor where the VM's affinity peer is. If a search fails for such a reason, a sweep begins: each of
// the following searches also probes some of the remaining hosts, until one accepts or all have been asked.

// nextInSweep returns the hosts that this round probes for the sweep.
func (r *Round) nextInSweep() []HostID {
	return lists.First(r.keepWorthProbing(r.State.Unprobed), probedPeers)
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
	return o.c.apart != "" || o.c.duty != "" || slices.ContainsFunc(o.dst.Refusals, isUnsuitable)
}

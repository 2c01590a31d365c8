package power

import (
	"slices"
	"time"

	"headroom/planner"
	"headroom/planner/room"
)

// quorumNotice is how long before a scheduled drain is due a host is woken for its vote. It is longer than a boot,
// and shorter than the hour for which a woken host stays awake.
const quorumNotice = 30 * time.Minute

// chooseForQuorum returns a sleeping host whose vote is needed, so that the platform's quorum survives one failure
// while this host and the other drained ones are offline; empty: none is.
func (s *Service) chooseForQuorum(booting, sleeping []*room.Sheet) planner.HostID {
	votes := s.opts.SpareVotes()
	if votes == nil || !s.expectsMaintenance() {
		return ""
	}
	spare := *votes - 1
	for _, peer := range s.opts.Hosts.ListLivePeers() {
		if peer.Tags.Draining {
			spare--
		}
	}
	platform := s.opts.Host().Platform
	hasVote := func(host *room.Sheet) bool { return host.Platform == platform }
	for _, host := range booting {
		if hasVote(host) {
			spare++
		}
	}
	if i := slices.IndexFunc(sleeping, hasVote); i >= 0 && spare < 1 {
		return sleeping[i].ID
	}
	return ""
}

// expectsMaintenance reports whether an operator's drain of this host has begun, or is due soon.
func (s *Service) expectsMaintenance() bool {
	if drain, ok := s.opts.Orders.Draining(); ok && !drain.ForSleep {
		return true
	}
	planned, ok := s.opts.Orders.PlannedDrain()
	return ok && time.Until(planned.At) < quorumNotice
}

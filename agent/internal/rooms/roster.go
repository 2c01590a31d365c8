package rooms

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/mesh"
	"headroom/planner"
)

// Gossip cannot tell a stopped agent from a host that has left, and forgets both after a day. But the VMs of the
// first run on. So each host keeps a roster of those that have ever answered it. One stays in every answer, as
// silent, until it says farewell, is revoked, or another host has its name.

const (
	maxRoster = 4096
	// farewellTime is how long a host may still answer after its farewell. If it does later, it is back.
	farewellTime = time.Minute
)

type rosterEntry struct {
	Name   string    `json:"name"`
	LeftAt time.Time `json:"left_at,omitzero"` // of its farewell
}

// noteAnswered puts the hosts of some sheets on the roster.
func (s *Service) noteAnswered(g *gathered) {
	s.roster.change(func(all map[planner.HostID]rosterEntry) {
		for _, sheet := range g.sheets {
			known, isKnown := all[sheet.ID]
			if s.isOwn(sheet) || time.Since(known.LeftAt) < farewellTime || known == (rosterEntry{Name: sheet.Name}) {
				continue
			}
			maps.DeleteFunc(all, func(_ planner.HostID, e rosterEntry) bool { return e.Name == sheet.Name }) // it was installed anew
			if isKnown || len(all) < maxRoster {
				all[sheet.ID] = rosterEntry{Name: sheet.Name}
			}
		}
	})
}

// HasLeft reports whether a host has left the cluster for good. Ask only about one that is not alive.
func (s *Service) HasLeft(id planner.HostID) bool {
	return !s.roster.load()[id].LeftAt.IsZero() || s.opts.WasRevoked(id)
}

// ListPeers returns the other hosts that have not left the cluster for good, also those that gossip has forgotten.
// One that was installed anew counts once, and one that sleeps not at all.
func (s *Service) ListPeers() []mesh.Member {
	members, alive, listed := slices.Clone(s.opts.Cluster.Members()), map[string]bool{}, map[planner.HostID]bool{}
	for _, m := range members {
		alive[m.Name], listed[planner.HostID(m.ID)] = alive[m.Name] || m.Status == mesh.StatusAlive, true
	}
	for id, e := range s.roster.load() {
		if !listed[id] && s.opts.Mesh != nil {
			members = append(members, mesh.Member{ID: mesh.HostID(id), Name: e.Name, Status: mesh.StatusLeft})
		}
	}
	return slices.DeleteFunc(members, func(m mesh.Member) bool {
		id := planner.HostID(m.ID)
		return id == s.opts.ID || m.Status == mesh.StatusAsleep || m.Status != mesh.StatusAlive && (alive[m.Name] || s.HasLeft(id))
	})
}

// answerFarewell notes that a host leaves the cluster for good. Each can say that only of itself.
func (s *Service) answerFarewell(_ context.Context, from planner.HostID, _ struct{}) (struct{}, error) {
	name := s.opts.Cluster.HostName(from)
	s.roster.change(func(all map[planner.HostID]rosterEntry) {
		if _, isKnown := all[from]; isKnown || len(all) < maxRoster {
			all[from] = rosterEntry{Name: name, LeftAt: time.Now().UTC()}
		}
	})
	return struct{}{}, nil
}

// SayFarewell tells the other hosts that this one leaves the cluster for good, and forgets them.
func (s *Service) SayFarewell(ctx context.Context) (api.Farewell, error) {
	peers := s.ListPeers()
	errs := make([]error, len(peers))
	await := startCalls(slices.All(peers), func(i int, m mesh.Member) {
		_, errs[i] = CallHost[struct{}](ctx, s, planner.HostID(m.ID), methodFarewell, struct{}{})
	})
	await()
	out := api.Farewell{Silent: []api.SilentHost{}}
	for i, err := range errs {
		if err != nil && !errors.Is(err, ErrTooOld) { // an older agent takes each stop for a farewell
			out.Silent = append(out.Silent, api.SilentHost{Host: peers[i].Name, Problem: err.Error()})
		}
	}
	for _, name := range s.listSleeperNames() {
		out.Silent = append(out.Silent, api.SilentHost{Host: name, Problem: "it is asleep"})
	}
	s.roster.change(func(all map[planner.HostID]rosterEntry) { clear(all) })
	return out, nil
}

// explainAbsence says why a host that is not alive is not asked.
func explainAbsence(m *mesh.Member) error {
	what := "its agent is stopped"
	if m.Status == mesh.StatusFailed {
		what = "gossip says that it has failed"
	}
	return fmt.Errorf("%s, and its VMs may run on; if it is gone for good, use `headroom revoke`", what)
}

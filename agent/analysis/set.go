package analysis

import (
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/vms"
)

// Set has the parts that derive something from the history of this host's guests.
type Set struct {
	Queries *Service
	Habits  *Habits
	Far     *vms.FarForecaster

	store   Store
	changes atomic.Uint64
}

// OpenSet builds the parts around a forecaster. Nothing runs yet.
func OpenSet(o Options, far *vms.FarForecaster) (*Set, error) {
	queries, err := newQueryService(o)
	if err != nil {
		return nil, err
	}

	habits := newHabits(habitsOptions{
		Store:       o.Store,
		Summaries:   queries.summaries,
		Logger:      o.Logger,
		Location:    time.Local,
		View:        o.View,
		ListEntries: queries.listEntries,
		Mesh:        o.Mesh,
		ListHosts:   o.ListHosts,
		ListOffline: o.ListOffline,
	})
	if err := habits.loadArrivals(); err != nil {
		return nil, err
	}

	return &Set{Queries: queries, Habits: habits, Far: far, store: o.Store}, nil
}

// Relearn discards what was derived from a VM's history, after older data was added to it.
func (s *Set) Relearn(vm string) {
	s.Far.Relearn(vm)
	s.Habits.Relearn(vm)
	s.Queries.imported.forget()
	s.changes.Add(1)
}

// CountChanges counts the calls of Relearn.
func (s *Set) CountChanges() uint64 { return s.changes.Load() }

// LacksHistory reports whether the history of a VM begins within the last hour.
func (s *Set) LacksHistory(vm string) bool {
	const back = 7 * 24 * time.Hour
	now := time.Now()
	points, err := s.store.Range(
		history.Key{VM: vm, Signal: history.CPUDemand},
		now.Add(-back),
		now.Add(-time.Hour),
		api.ImportStep,
	)

	return err == nil && len(points) == 0
}

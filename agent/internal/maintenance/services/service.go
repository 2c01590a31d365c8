// Package services assembles the services that share the cluster's capacity: surveys, reservations, placement, N+1,
// drains and returns. Each has a package of its own. Begin at Service.
package services

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/capacity/failover"
	"headroom/agent/internal/capacity/placement"
	"headroom/agent/internal/capacity/reservations"
	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/maintenance/drain"
	"headroom/agent/internal/maintenance/returns"
	"headroom/agent/internal/support/work"
	"headroom/agent/internal/thishost/node"
	"headroom/planner"
	"headroom/planner/room"
)

// Service is an api.RoomSource. It is safe for concurrent use.
type Service struct {
	*hosts.Inventory
	*survey.Surveyor
	*reservations.Keeper
	*failover.Checker
	*placement.Placer
	*drain.Drainer
	*returns.Returner

	node *node.Node
	// zoneConflicts has, for a VM of this host, another one in its zone that anti-affinity keeps apart from it.
	zoneConflicts atomic.Pointer[map[planner.VMID]string]
}

var _ api.RoomSource = (*Service)(nil)

// New returns a Service. It answers other hosts once Run is called.
func New(n *node.Node) (s *Service, err error) {
	s = &Service{node: n, Inventory: n.Hosts}
	s.zoneConflicts.Store(&map[planner.VMID]string{})
	s.Surveyor = survey.New(n, s.buildReport, s.buildDegradedReport)
	s.Checker = failover.New(n, s.Surveyor)
	if s.Keeper, err = reservations.Open(n, s.Surveyor); err != nil {
		return nil, err
	}
	if s.Returner, err = returns.Open(n, s.Surveyor, s.Keeper); err != nil {
		return nil, err
	}
	s.Placer = placement.New(n, s.Surveyor, s.Keeper, s.Checker)
	if s.Drainer, err = drain.Open(n, s.Surveyor, s.Keeper); err != nil {
		return nil, err
	}
	return s, nil
}

// Run answers other hosts, and does what is due, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.Inventory.Serve()
	s.Surveyor.Serve()
	s.Keeper.Serve()
	s.Returner.Serve()
	var wg sync.WaitGroup
	wg.Go(func() { s.Checker.Run(ctx) })
	wg.Go(func() { s.Drainer.Run(ctx) })
	wg.Go(func() { s.Returner.Run(ctx) })
	if s.node.Zone != "" {
		wg.Go(func() { work.Repeat(ctx, 2*s.node.Round, 6*s.node.Round, s.findZoneConflicts) })
	}
	work.Repeat(ctx, time.Second, 4*time.Second, func(ctx context.Context) {
		s.saveState()
		s.Keeper.Tend(ctx)
	})
	wg.Wait()
	s.saveState()
	return nil
}

func (s *Service) saveState() {
	if err := errors.Join(s.Inventory.Save(), s.SaveHomes()); err != nil {
		s.node.Logger.Warn("cannot save the host inventory and the VMs' original hosts", "err", err)
	}
}

// buildReport returns this host's capacity report. Without all its data it has none.
func (s *Service) buildReport() (*room.Sheet, error) {
	now := time.Now()
	h, holds := s.HostWithHolds(now)
	if len(h.Missing) > 0 {
		return nil, errors.New("missing data: " + h.Missing[0])
	}
	sheet := room.NewSheet(h, holds, s.node.Policy(), now)
	sheet.Power = s.node.DescribePower()
	s.Drainer.AddToReport(sheet)
	return sheet, nil
}

// buildDegradedReport is buildReport, but a host that lacks data reports its last known VMs, and is closed to others.
func (s *Service) buildDegradedReport() (*room.Sheet, error) {
	now := time.Now()
	h, holds := s.HostWithHolds(now)
	if len(h.Missing) == 0 || len(h.VMs) == 0 { // it may never have listed its VMs
		return s.buildReport()
	}
	sheet := room.NewSheet(h, holds, s.node.Policy(), now)
	s.Drainer.AddToReport(sheet)
	sheet.Closed = "missing data: " + h.Missing[0]
	return sheet, nil
}

// findZoneConflicts asks the other hosts of this zone about the VMs that must not share it with some others.
func (s *Service) findZoneConflicts(ctx context.Context) {
	conflicts := map[planner.VMID]string{}
	h := s.node.Host()
	for i := range h.VMs {
		if other := s.node.Cluster.FindZoneRival(ctx, &h.VMs[i]); other != "" {
			conflicts[h.VMs[i].ID] = other
		}
	}
	s.zoneConflicts.Store(&conflicts)
}

// Complete adds to this host its zone, its drain, and the homes and zone conflicts of its VMs.
func (s *Service) Complete(h planner.Host) planner.Host {
	h.Zone = s.node.Zone
	h.VMs = s.AddHomes(h.VMs)
	s.Drainer.AddToHost(&h)
	if conflicts := *s.zoneConflicts.Load(); len(conflicts) > 0 {
		h.VMs = slices.Clone(h.VMs) // others may read it
		for i := range h.VMs {
			h.VMs[i].ZoneRival = conflicts[h.VMs[i].ID]
		}
	}
	return h
}

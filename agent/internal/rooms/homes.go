package rooms

import (
	"context"
	"maps"
	"slices"
	"time"

	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

// This file keeps what this host knows of its VMs beyond what the platform tells: where a drain has taken them
// from, and whether they share their zone with a rival.

// arrivalTime is how long after its arrival a VM may be missing in the list of this host's VMs.
const arrivalTime = 5 * time.Minute

// keptHome is the home of a VM of this host.
type keptHome struct {
	planner.Home
	Arrived time.Time `json:"arrived"`
}

// NoteArrival notes the home of a VM that has come with a need.
func (s *Service) NoteArrival(need *planner.Need) {
	now, home := time.Now().UTC(), need.Home
	if home.Since.IsZero() || home.Since.After(now) {
		home.Since = now
	}
	home.Host = planner.HostID(room.CutText(string(home.Host), maxName))
	s.homes.change(func(all map[planner.VMID]keptHome) {
		if delete(all, need.VM); home.Host != "" {
			all[need.VM] = keptHome{home, now}
		}
	})
}

// dropHomes forgets the homes of VMs that are gone, and those that are too old to return to.
func (s *Service) dropHomes() {
	if len(s.homes.load()) == 0 {
		return
	}
	h := s.opts.Host()
	s.homes.change(func(all map[planner.VMID]keptHome) {
		maps.DeleteFunc(all, func(id planner.VMID, k keptHome) bool {
			isGone := len(h.Missing) == 0 && findVM(&h, id) == nil && time.Since(k.Arrived) > arrivalTime
			return isGone || time.Since(k.Since) > returnTime
		})
	})
}

// findZoneRivals asks the other hosts of this zone about the VMs that must not share it with some others.
func (s *Service) findZoneRivals(ctx context.Context) {
	rivals, h := map[planner.VMID]string{}, s.opts.Host()
	for i := range h.VMs {
		if rival := s.opts.Cluster.FindZoneRival(ctx, &h.VMs[i]); rival != "" {
			rivals[h.VMs[i].ID] = rival
		}
	}
	s.zoneRivals.Store(&rivals)
}

// Complete adds to this host its zone, its drain, and what is known of its VMs' homes and rivals.
func (s *Service) Complete(h planner.Host) planner.Host {
	h.Zone = s.opts.Zone
	if order, ok := s.opts.Orders.Draining(); ok {
		h.Drain = s.describeDrain(&h, order)
	} else if planned, ok := s.opts.Orders.PlannedDrain(); ok {
		h.AwaitsDrain = time.Until(planned.At) < nearDrain
	}
	homes, rivals := s.homes.load(), *s.zoneRivals.Load()
	if len(homes)+len(rivals) == 0 {
		return h
	}
	members := s.opts.Cluster.Members()
	h.VMs = slices.Clone(h.VMs) // others may read it
	for i := range h.VMs {
		vm := &h.VMs[i]
		vm.Home, vm.ZoneRival = homes[vm.ID].Home, rivals[vm.ID]
		vm.Home.IsClosed = vm.Home.Host != "" && !slices.ContainsFunc(members, func(m mesh.Member) bool {
			return planner.HostID(m.ID) == vm.Home.Host && m.Status == mesh.StatusAlive && !m.Tags.Draining
		})
	}
	return h
}

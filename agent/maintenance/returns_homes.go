package maintenance

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/journal"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/packing"
)

// arrivalTime is how long after its arrival a VM may be missing in the list of this host's VMs.
const arrivalTime = 5 * time.Minute

// maxMaintenances bounds the times that a peer may send with a VM.
const maxMaintenances = 32

// keptHome is the home of a VM of this host.
type keptHome struct {
	planner.Home
	Arrived time.Time `json:"arrived"`
	// Name is that of the guest; empty in the records of earlier releases.
	Name string `json:"name,omitempty"`
}

// maintenanceTimes are planner.MigrationHistory.Maintenances. The journal compares them by pointer, so they never change.
type maintenanceTimes []time.Time

func (t *maintenanceTimes) listTimes() []time.Time { return *cmp.Or(t, new(maintenanceTimes)) }

// NoteArrival notes the home of a VM that has come with a need.
func (s *Returner) NoteArrival(need *planner.Need) {
	now, home := time.Now().UTC(), need.Home
	if home.Since.IsZero() || home.Since.After(now) {
		home.Since = s.findDeparture(need.VM, now)
	}
	home.Host = planner.HostID(packing.CutText(string(home.Host), cluster.MaxName))
	home.Limits.MaxDowntime = min(max(0, home.Limits.MaxDowntime), planner.LongestDowntime)
	s.homes.Edit(func(all map[planner.VMID]keptHome) {
		if delete(all, need.VM); home.Host != "" {
			all[need.VM] = keptHome{Home: home, Arrived: now, Name: packing.CutText(need.Name, cluster.MaxName)}
		}
	})
	s.noteMaintenance(need, now)
}

// NoteRecovery gives a guest that was restarted here its failed host as a home.
func (s *Returner) NoteRecovery(dom *platform.Domain, failed planner.HostID) {
	now := time.Now().UTC()
	home := planner.Home{Host: failed, Since: now, IsRecovery: true}

	s.homes.Edit(func(all map[planner.VMID]keptHome) {
		all[planner.VMID(dom.ID)] = keptHome{Home: home, Arrived: now, Name: packing.CutText(dom.Name, cluster.MaxName)}
	})
}

// noteMaintenance keeps when drains and returns have moved an arrived VM, for as long as damping looks back.
func (s *Returner) noteMaintenance(need *planner.Need, now time.Time) {
	isRecent := func(at time.Time) bool { return now.Sub(at) <= units.Day }

	var times maintenanceTimes
	for _, at := range need.Maintenances[max(0, len(need.Maintenances)-maxMaintenances):] {
		if isRecent(at) {
			times = append(times, slices.MinFunc([]time.Time{at.UTC(), now}, time.Time.Compare))
		}
	}

	if need.Drain && need.Home.Host != "" && !need.Operator {
		times = append(times, now)
	}

	s.maintained.Edit(func(all map[planner.VMID]*maintenanceTimes) {
		all[need.VM] = &times
		maps.DeleteFunc(all, func(_ planner.VMID, kept *maintenanceTimes) bool {
			return !slices.ContainsFunc(kept.listTimes(), isRecent)
		})
	})
}

// findDeparture returns when the migration began that has just brought a VM.
func (s *Returner) findDeparture(id planner.VMID, now time.Time) time.Time {
	for _, m := range s.opts.Migrations.Latest() {
		if m.VM == string(id) && m.Role != string(migration.RoleSource) {
			return m.Started.UTC()
		}
	}

	return now
}

// NoteDeparture forgets the home of a VM that has left. Its new host has it now.
func (s *Returner) NoteDeparture(id planner.VMID) {
	s.homes.Edit(func(all map[planner.VMID]keptHome) { delete(all, id) })
}

// AdoptGuests forgets the homes of the VMs that may stay here.
func (s *Returner) AdoptGuests() error {
	return s.homes.Commit(func(all map[planner.VMID]keptHome) {
		maps.DeleteFunc(all, func(_ planner.VMID, k keptHome) bool { return k.MayStay })
	})
}

// hasOtherGuest reports whether this host has a guest of some name whose ID it does not know, such as a shut-off one.
func (s *Returner) hasOtherGuest(h *planner.Host, name string) bool {
	others := state.OmitGuests(s.opts.View.OtherGuests(), state.ListContainers(h))
	return slices.ContainsFunc(others, func(g platform.OtherGuest) bool { return packing.CutText(g.Name, cluster.MaxName) == name })
}

// awayVM is a guest that is away from its home.
type awayVM struct {
	VM   planner.VMID   `json:"vm"`
	Name string         `json:"name"`
	Home planner.HostID `json:"home"`
	// IsRecovered is true if it has left in a failure.
	IsRecovered bool `json:"recovered,omitempty"`

	mayStay bool // only a capacity report tells that
}

// answerAwayGuests lists the guests whose home no capacity report names: those that do not run, or were recovered.
func (s *Returner) answerAwayGuests(context.Context, planner.HostID, struct{}) (guests []awayVM, _ error) {
	h, homes := s.opts.View.Host(), s.homes.Load()
	for _, id := range slices.Sorted(maps.Keys(homes)) {
		home, isRunning := homes[id], state.FindVM(&h, id) != nil
		isUnreported := isRunning && home.IsRecovery || !isRunning && s.hasOtherGuest(&h, home.Name)
		if isUnreported && len(guests) < api.MaxList {
			guests = append(guests, awayVM{VM: id, Name: home.Name, Home: home.Host, IsRecovered: home.IsRecovery})
		}
	}
	return guests, nil
}

// dropHomes forgets the homes of VMs that are gone, and those that are too old to return to.
func (s *Returner) dropHomes() {
	if len(s.homes.Load()) == 0 {
		return
	}
	h := s.opts.View.Host()
	s.homes.Edit(func(all map[planner.VMID]keptHome) {
		maps.DeleteFunc(all, func(id planner.VMID, k keptHome) bool {
			isGone := len(h.Missing) == 0 && state.FindVM(&h, id) == nil && !s.hasOtherGuest(&h, k.Name) && time.Since(k.Arrived) > arrivalTime
			return isGone || time.Since(k.Since) > returnTime
		})
	})
}

// openHomes reads the homes, also from the single journal entry in which release 0.3.0 stored all of them.
func openHomes(j journal.Journal) (*journal.Map[planner.VMID, keptHome], error) {
	homes, err := journal.OpenMap[planner.VMID, keptHome](j, "cluster/home/")
	if err != nil {
		return nil, err
	}
	return homes, journal.Adopt(homes, "cluster/homes", func(all, old map[planner.VMID]keptHome) { maps.Copy(all, old) })
}

// SaveHomes writes the changes to the journal.
func (s *Returner) SaveHomes() error {
	s.dropHomes()
	return errors.Join(s.homes.Flush(), s.maintained.Flush())
}

// AddHomes returns VMs of this host with their homes, and the times of their last maintenance.
func (s *Returner) AddHomes(vms []planner.VM) []planner.VM {
	homes, maintained := s.homes.Load(), s.maintained.Load()
	if len(homes)+len(maintained) == 0 {
		return vms
	}
	isOpen := map[planner.HostID]bool{}
	for _, h := range s.opts.Hosts.List() {
		isOpen[h.ID] = h.CanAnswer() && !h.IsDraining()
	}
	vms = slices.Clone(vms) // others may read it
	for i := range vms {
		home := homes[vms[i].ID].Home
		home.IsClosed = home.FindDrained() != "" && !isOpen[home.Host]
		vms[i].Home = home
		vms[i].History.Maintenances = maintained[vms[i].ID].listTimes()
	}
	return vms
}

// Package hosts is the inventory of the cluster's hosts: the live ones, the unreachable ones and the sleeping ones.
// Begin at Inventory.
//
// Gossip cannot tell a stopped agent from a host that has left, and forgets both after a day. But the VMs of
// the first keep running. So a host that has ever answered stays in the inventory until it leaves, is revoked,
// or another host takes its name.
package hosts

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/internal/hostcall"
	"headroom/agent/internal/journalmap"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

const (
	journalPrefix = "cluster/host/"
	maxHosts      = 4096
	// farewellTime is how long a host may still answer after its farewell. If it does later, it is back.
	farewellTime = time.Minute
)

// record is what is stored about another host.
type record struct {
	// Name is empty until the host itself has answered.
	Name string `json:"name"`
	Zone string `json:"zone,omitempty"`
	// LeftAt is when the host left the cluster for good; zero: it has not.
	LeftAt time.Time `json:"left_at,omitzero"`
	// Sleep is its latest sleep, which may be over; nil: it has never slept.
	Sleep *Sleep `json:"sleep,omitempty"`
}

func (r record) isAsleep() bool { return r.Sleep != nil && !r.Sleep.IsOver }

// Mesh is the connection to the cluster: mesh.Mesh.
type Mesh interface {
	hostcall.Transport
	Members() []mesh.Member
}

// Options is what an Inventory is made from.
type Options struct {
	Self    planner.HostID
	Mesh    Mesh // nil: the host stands alone
	Journal journalmap.Journal
	// WasRevoked reports whether the cluster's CA has revoked a host.
	WasRevoked func(planner.HostID) bool
}

// Inventory combines gossip with what this host remembers. It is safe for concurrent use.
type Inventory struct {
	opts    Options
	records *journalmap.Map[planner.HostID, record]
}

// Open reads the inventory from the journal.
func Open(o Options) (*Inventory, error) {
	records, err := journalmap.Open[planner.HostID, record](o.Journal, journalPrefix)
	if err == nil {
		err = adoptReleasedRecords(records)
	}
	if err != nil {
		return nil, fmt.Errorf("open the host inventory: %w", err)
	}
	return &Inventory{opts: o, records: records}, nil
}

// adoptReleasedRecords converts the separate lists of remembered and sleeping hosts of release b2f7c35.
func adoptReleasedRecords(records *journalmap.Map[planner.HostID, record]) error {
	err := journalmap.Adopt(records, "cluster/roster", func(all, roster map[planner.HostID]record) { maps.Copy(all, roster) })
	if err != nil {
		return err
	}
	return journalmap.Adopt(records, "cluster/sleeper/", func(all map[planner.HostID]record, s Sleep) { setSleep(all, s.ID, &s) })
}

// Members returns all hosts, this one included; none if it stands alone. A sleeping host is asleep whatever
// gossip says, and one that gossip has forgotten has mesh.StatusLeft.
func (inv *Inventory) Members() []mesh.Member {
	if inv.opts.Mesh == nil {
		return nil
	}
	members := AddSleeping(inv.opts.Mesh.Members(), inv.ListSleepingMembers())
	isListed := make(map[mesh.HostID]bool, len(members))
	for i := range members {
		isListed[members[i].ID] = true
	}
	var forgotten []mesh.Member
	for id, r := range inv.records.Load() {
		if r.Name != "" && !isListed[mesh.HostID(id)] && !inv.HasLeft(id) {
			tags := mesh.Tags{Name: r.Name, Zone: r.Zone}
			forgotten = append(forgotten, mesh.Member{ID: mesh.HostID(id), Name: r.Name, Status: mesh.StatusLeft, Tags: tags})
		}
	}
	slices.SortFunc(forgotten, compareIDs)
	return append(slices.Clip(members), forgotten...)
}

func compareIDs(a, b mesh.Member) int { return cmp.Compare(a.ID, b.ID) }

// ListPeers returns the other hosts that may run VMs: the live and the unreachable ones. A reinstalled host counts once.
func (inv *Inventory) ListPeers() []mesh.Member {
	members := slices.Clone(inv.Members())
	isNameAlive := map[string]bool{}
	for _, m := range members {
		if m.Status == mesh.StatusAlive {
			isNameAlive[m.Name] = true
		}
	}
	return slices.DeleteFunc(members, func(m mesh.Member) bool {
		id := planner.HostID(m.ID)
		isGone := m.Status != mesh.StatusAlive && (isNameAlive[m.Name] || inv.HasLeft(id))
		return id == inv.opts.Self || m.Status == mesh.StatusAsleep || isGone
	})
}

// ListLivePeers returns the other hosts that are awake and alive.
func (inv *Inventory) ListLivePeers() []mesh.Member {
	return slices.DeleteFunc(inv.ListPeers(), func(m mesh.Member) bool { return m.Status != mesh.StatusAlive })
}

// FindLivePeer returns the ID of a live host, given by name or ID.
func (inv *Inventory) FindLivePeer(name string) (planner.HostID, error) {
	for _, m := range inv.ListLivePeers() {
		if m.Name == name || string(m.ID) == name {
			return planner.HostID(m.ID), nil
		}
	}
	return "", errors.New("it is not a live member of the cluster")
}

// HasLeft reports whether a host that is not alive has left the cluster for good.
func (inv *Inventory) HasLeft(id planner.HostID) bool {
	return !inv.records.Load()[id].LeftAt.IsZero() || inv.opts.WasRevoked(id)
}

// Remember adds the hosts that have sent capacity reports.
func (inv *Inventory) Remember(reports []*room.Sheet) {
	inv.records.Edit(func(all map[planner.HostID]record) {
		for _, report := range reports {
			known, isKnown := all[report.ID]
			next := record{Name: report.Name, Zone: report.Zone, Sleep: known.Sleep}
			if report.ID == inv.opts.Self || time.Since(known.LeftAt) < farewellTime || known == next {
				continue
			}
			// Another ID with this name is the same host before its reinstallation.
			maps.DeleteFunc(all, func(_ planner.HostID, r record) bool { return r.Name == report.Name })
			if isKnown || len(all) < maxHosts {
				all[report.ID] = next
			}
		}
	})
}

// Save writes the changes to the journal. It records revocations too, because the CA forgets them after a year.
func (inv *Inventory) Save() error {
	inv.records.Edit(func(all map[planner.HostID]record) {
		for id, r := range all {
			if r.LeftAt.IsZero() && inv.opts.WasRevoked(id) && !inv.isAlive(id) {
				r.LeftAt = time.Now().UTC().Add(-farewellTime) // if it answers, it has joined again
				all[id] = r
			}
		}
	})
	return inv.records.Flush()
}

func (inv *Inventory) isAlive(id planner.HostID) bool {
	_, err := inv.FindLivePeer(string(id))
	return err == nil
}

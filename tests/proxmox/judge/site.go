// Package judge draws random clusters of Proxmox VE, and judges what happens on them by its own account of their guests.
// It imports only the standard library, so it shares no code with the driver, the planner or the mock. Begin at Draw and New.
package judge

import "slices"

const (
	gib = 1024 // MiB
	// OwnMiB is the memory that each node uses itself.
	OwnMiB = 2 * gib
	// NodeCores is the size of each node. The usual load of all guests of a site fits on one.
	NodeCores = 16
)

// Storage is where the guests of a site have their disks.
type Storage string

// The kinds of storage.
const (
	Ceph Storage = "Ceph"
	ZFS  Storage = "ZFS"
)

// Scheduler is how HA chooses among the nodes that its rules allow.
type Scheduler string

// The schedulers. Version 8 lacks Dynamic.
const (
	Basic   Scheduler = "basic"
	Static  Scheduler = "static"
	Dynamic Scheduler = "dynamic"
)

// Site is a cluster. One of two nodes has a QDevice.
type Site struct {
	Version int
	Storage Storage
	// Scheduler may be empty, which means Basic.
	Scheduler Scheduler
	Nodes     []Node
	Guests    []*Guest
	Backups   []BackupJob
}

// Node is a host.
type Node struct {
	Name      string
	MemoryMiB int
}

// Replica is the state of a replication job.
type Replica string

// The states. Failing and disabled jobs last succeeded three days ago.
const (
	Current     Replica = "current"
	NeverSynced Replica = "never synced"
	Failing     Replica = "failing"
	Disabled    Replica = "disabled"
)

// Guest is a running VM or container.
type Guest struct {
	ID                int
	Name, Node, Pool  string
	IsContainer       bool
	HasBindMount      bool
	Cores             int
	LimitMiB, UsedMiB int
	Replicas          map[string]Replica // by target
	// Apart names a group whose members must not share a node: by a rule of HA if IsApartByHA, and else by a tag.
	Apart       string
	IsApartByHA bool
	// Banned is a node that a tag forbids.
	Banned string
	HA     HA
}

// HA has the settings of a guest's high availability.
type HA struct {
	IsOn, HasFailback, IsStrict bool
	Priorities                  map[string]int // by node, from 1 up; empty: there is no group or rule
}

// BackupJob has the guests of Pool, or those in IDs, or else all but Excluded. Node restricts it.
type BackupJob struct {
	Node, Pool    string
	IDs, Excluded []int
	IsDisabled    bool
}

func (s *Site) isBackedUp(g *Guest, node string) bool {
	return slices.ContainsFunc(s.Backups, func(job BackupJob) bool {
		runsThere := !job.IsDisabled && (job.Node == "" || job.Node == node)
		isSelected := (job.Pool == "" || job.Pool == g.Pool) && (job.IDs == nil || slices.Contains(job.IDs, g.ID))
		return runsThere && isSelected && !slices.Contains(job.Excluded, g.ID)
	})
}

// ListGuests returns the guests of a node.
func (s *Site) ListGuests(node string) []*Guest {
	return slices.DeleteFunc(slices.Clone(s.Guests), func(g *Guest) bool { return g.Node != node })
}

// FindGuest returns the guest with an ID, which must exist.
func (s *Site) FindGuest(id int) *Guest {
	return s.Guests[slices.IndexFunc(s.Guests, func(g *Guest) bool { return g.ID == id })]
}

func (s *Site) listNodesBut(excluded string) (names []string) {
	for _, n := range s.Nodes {
		if n.Name != excluded {
			names = append(names, n.Name)
		}
	}
	return names
}

// hasDisks reports whether a node could start the guest of another node with recent data.
func (s *Site) hasDisks(g *Guest, node string) bool {
	return !g.HasBindMount && (s.Storage == Ceph || g.Replicas[node] == Current)
}

func (g *Guest) isAllowedOn(node string) bool {
	return node != g.Banned && (!g.HA.IsStrict || g.HA.Priorities[node] > 0)
}

// listPreferred returns those of some nodes that have the highest priority.
func (ha HA) listPreferred(nodes []string) []string {
	highest := 0
	for _, node := range nodes {
		highest = max(highest, ha.Priorities[node])
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return ha.Priorities[node] < highest })
}

// HasFaultyMirror reports whether the live copy of a replicated disk can lose writes.
func (s *Site) HasFaultyMirror() bool { return s.Version == 8 && s.Storage == ZFS }

package platform

import "context"

// StoragePool is a place in which a host keeps the disks of VMs.
type StoragePool struct {
	// Name is the platform's name for it. That of a shared pool is the same on all hosts.
	Name string
	// Location is equal for the pools of two hosts if a migration copies disks from one to the other: a directory
	// or a volume group on libvirt, and otherwise the name.
	Location string
	// Devices are the local block devices that serve it, as in DiskStats.
	Devices []string
	// IsShared is true if other hosts use it too.
	IsShared bool
	// Key is equal for the pools of a host that share their space, such as two directories of one file system.
	// It may change at a reboot. Empty: the pool has its space to itself.
	Key string
	// IsThick is true if its volumes get all their space when they are created, so that a full pool stops no VM.
	IsThick bool
	// Capacity and Used are in bytes. Their difference is what VMs can still write.
	Capacity, Used int64
	// MetadataCapacity and MetadataUsed are those of a thin pool, in bytes; 0: not known.
	MetadataCapacity, MetadataUsed int64
	// StaleBytes is what the copies take that migrated VMs have left behind.
	StaleBytes int64
	// VMBytes is the space that the running VMs of this host take in it, by their UUIDs, as far as it is known.
	VMBytes map[string]int64
	// IsFull is true if the storage blocks writes for lack of space, whatever the figures say.
	IsFull bool
	// IsEstimated is true if Capacity is Ceph's estimate, which is too high while OSDs are down.
	IsEstimated bool
	// Unknown is set if the pool has no figures.
	Unknown SpaceCause
}

// SpaceCause says why the space of a pool is unknown.
type SpaceCause string

// The values of SpaceCause.
const (
	SpaceNoAnswer    SpaceCause = "no_answer"    // the storage hangs, or is not active
	SpaceNoAccess    SpaceCause = "no_access"    // the agent lacks a privilege, a key or a library
	SpaceNotReported SpaceCause = "not_reported" // the storage has no such figures
)

// StorageMeter is a driver that can read the storage pools of its host.
type StorageMeter interface {
	// StoragePools returns the active pools. Those that cannot be read now are left out, or have Unknown set. It may be slow.
	StoragePools(ctx context.Context) ([]StoragePool, error)
}

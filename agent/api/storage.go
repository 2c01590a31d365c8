package api

// StoragePool is the space in a storage pool. Pools on one file system are listed as one.
type StoragePool struct {
	Name string `json:"name"`
	// Host is absent for a shared pool.
	Host     string `json:"host,omitempty"`
	IsShared bool   `json:"shared,omitempty"`
	// Its volumes are fully allocated, so it stops no VM when it is full, and raises no problem.
	IsThick bool         `json:"thick,omitempty"`
	Data    StorageSpace `json:"data"`
	// Metadata is that of a thin pool, if the platform reports it.
	Metadata *StorageSpace `json:"metadata,omitempty"`
	// What the copies take that migrated VMs have left behind.
	StaleBytes int64 `json:"stale_bytes,omitempty"`
	// The VMs that grow fastest, of those whose size is known.
	GrowingVMs []DiskGrowth `json:"growing_vms,omitempty"`
	// Why its space is unknown. All figures are then 0.
	Unknown SpaceCause `json:"unknown,omitempty"`
}

// SpaceCause says why the space of a pool is unknown.
type SpaceCause string

// The values of SpaceCause.
const (
	SpaceNoAnswer    SpaceCause = "no_answer"    // the storage hangs, or is not active
	SpaceNoAccess    SpaceCause = "no_access"    // the agent lacks a privilege, a key or a library
	SpaceNotReported SpaceCause = "not_reported" // the storage has no such figures
)

// StorageSpace is the data or the metadata of a storage pool.
type StorageSpace struct {
	CapacityBytes int64 `json:"capacity_bytes"`
	UsedBytes     int64 `json:"used_bytes"`
	// The lasting growth, which is absent in the first four days, or that of the last hours if it fills the pool sooner.
	GrowthBytesPerDay *int64 `json:"growth_bytes_per_day,omitempty"`
	// The growth is that of the last hours, which justifies no purchase.
	IsSurge bool `json:"surge,omitempty"`
	// The number of days on which the lasting growth rests.
	GrowthDays int `json:"growth_days,omitempty"`
	// The slowest and the fastest growth in a third of the days on which that figure rests.
	SlowestBytesPerDay int64 `json:"slowest_bytes_per_day,omitempty"`
	FastestBytesPerDay int64 `json:"fastest_bytes_per_day,omitempty"`
	// When that growth fills it, counting recurring peaks such as backups. It is absent if that is not foreseeable.
	FullInS int64 `json:"full_in_s,omitempty"`
	// It is nearly full, or full within about 14 days.
	IsLow bool `json:"low,omitempty"`
	// Writes that need new space fail or wait. It is then low too.
	IsFull bool `json:"full,omitempty"`
}

// DiskGrowth is how fast the disks of a VM grow in a storage pool.
type DiskGrowth struct {
	Name              string `json:"name"`
	GrowthBytesPerDay int64  `json:"growth_bytes_per_day"`
}

package driver

import (
	"context"

	"headroom/agent/api"
	"headroom/agent/internal/counters"
	"headroom/agent/internal/safety"
	"headroom/agent/platform"
	"headroom/planner"
)

// OfflineLister is a Driver that can migrate shut-off guests.
type OfflineLister interface {
	// ListOffline returns the shut-off VMs and containers of this host, and its templates.
	// If nameOrID is not empty, only the guests that match it are described.
	// It queries the platform, so it is called for an operator's command and not periodically.
	ListOffline(ctx context.Context, nameOrID string) ([]platform.Domain, error)
}

// MethodOf returns how a container or a shut-off guest migrates.
func MethodOf(guest *platform.Domain) planner.Method {
	if guest.State.Live() {
		return planner.MethodRestart
	}
	return planner.MethodOffline
}

// ImageCleaner lists and deletes the disk images that migrations leave behind.
type ImageCleaner interface {
	ListImages() []api.Image
	// DeleteImage needs the confirmation of the other hosts, unless force is set.
	DeleteImage(ctx context.Context, path string, force bool) error
}

// Canceller is a Driver that can cancel an outgoing migration.
type Canceller interface {
	// Cancel asks to stop the migration of a VM on behalf of an operator, and does not wait for its end.
	// The migration may still succeed. Otherwise its last migration.Update has Cancelled set.
	// The error is migration.ErrNothingOpen, or says why cancelling is not safe.
	Cancel(ctx context.Context, vm planner.VMID, operator string) error
}

// MigrationChecker is a Driver whose live migrations have prerequisites on the host.
type MigrationChecker interface {
	// CheckMigrations returns why no running VM can leave or arrive. It does not wait.
	CheckMigrations() error
}

// CachingLister is a Driver that answers an inventory from a cache.
type CachingLister interface {
	// ForgetDomains makes the next calls of Domains and HostInfo ask the platform for its guests. It does not wait.
	ForgetDomains()
}

// SelectiveMeter is a Driver that can read the counters of single VMs.
type SelectiveMeter interface {
	// CounterSource returns nil if its hypervisor has only Memory and DiskStats.
	CounterSource() counters.Source
}

// CounterGapFinder is a Driver that can tell why Memory and DiskStats leave VMs out.
type CounterGapFinder interface {
	// FindCounterGaps does not wait.
	FindCounterGaps(domains []platform.Domain) map[string]counters.Gap
}

// ProtectionReporter is a Driver whose platform backs guests up or replicates them.
type ProtectionReporter interface {
	// ListProtectionGaps returns what the guests of this host lack. It does not wait.
	ListProtectionGaps() []safety.Gap
}

// SpaceReporter is a Driver that knows the space in this host's storage pools.
type SpaceReporter interface {
	// PoolSpace returns one entry for each pool to which disks of another host's VM would be copied. The error says
	// why they cannot be, apart from space.
	PoolSpace(ctx context.Context, need planner.Need) ([]PoolSpace, error)
}

// PoolSpace is what one VM would take of a pool, in bytes.
type PoolSpace struct {
	// Key is the same for the pools of a host that share their space. Path names the pool for an operator.
	Key, Path string
	Needed    int64
	// Shared is the part of Needed for read-only files, by path. VMs that have the same file need it once.
	Shared map[string]int64
	// Usable is the free space without the reserve, and without what other VMs with a lease will still take.
	Usable int64
}

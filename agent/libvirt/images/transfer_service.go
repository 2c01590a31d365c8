package images

import (
	"context"
	"log/slog"
	"sync"

	"headroom/agent/libvirt/compression"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/libvirt/imagefile"
	"headroom/agent/platform"
	"headroom/agent/work"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// Host is what a transfer needs of hypervisor.Libvirt.
type Host interface {
	Pools
	LookupState(ctx context.Context, id string) (platform.Domain, bool, error)
	SetMetadata(ctx context.Context, id string, m platform.Metadata) error

	FindOpenFile(dom *platform.Domain, path string) string
	FindImageUsers(ctx context.Context, path string) ([]hypervisor.ImageUser, error)
	CreateVolume(ctx context.Context, path string, v hypervisor.Volume) error
	WriteVolume(ctx context.Context, path string, content hypervisor.Content) error

	ListStateFiles(definition string) ([]hypervisor.StateFile, error)
	CheckStateFile(ctx context.Context, vm, path string) error
	WriteStateFile(ctx context.Context, path string, length int64, content hypervisor.Content) error
	DeleteStateFile(ctx context.Context, path string) error

	ExportDomain(ctx context.Context, id string) (hypervisor.Export, error)
	ValidateDefinition(ctx context.Context, definition string) error
	DefineDomain(ctx context.Context, definition string) error
	UndefineDomain(ctx context.Context, id string) error
	DefineSnapshots(ctx context.Context, id string, snapshots []hypervisor.Snapshot) error
	ForgetSnapshots(ctx context.Context, id string, snapshots []hypervisor.Snapshot) error
}

// Migrations is what a transfer needs of mover.Manager.
type Migrations interface {
	FindLease(ctx context.Context, vm planner.VMID) (negotiate.DestRecord, error)
	FindDeparture(ctx context.Context, vm planner.VMID) (negotiate.SourceRecord, error)
	RenewLease(ctx context.Context, vm planner.VMID, lease planner.LeaseID) error
	AdmitArrival(ctx context.Context, p negotiate.PrepareCheck) error
}

// Lineages is what a transfer needs of Cleaner.
type Lineages interface {
	FindLineage(path string) Lineage
	NoteReceived(ctx context.Context, disk platform.Disk, lineage Lineage, isNew bool) error
}

// Token names one migration.
type Token struct {
	VM      planner.VMID    `json:"vm"`
	Attempt planner.Attempt `json:"attempt"`
	Lease   planner.LeaseID `json:"lease"`
}

// Lease is what this host has agreed to take from another one.
type Lease struct {
	Token
	From planner.HostID
	// Arrival has no disks yet. Disks are as the source has described them.
	Arrival   hypervisor.Arrival
	Disks     []platform.Disk
	IsOffline bool

	templates []string // as in opening
}

// TransferOptions is what a Service is made from.
type TransferOptions struct {
	Host       Host
	Migrations Migrations
	Images     *Keeper
	Space      *Space
	Lineages   Lineages
	Journal    Journal
	// FindLease returns an error unless the lease is valid and belongs to that host.
	FindLease  func(ctx context.Context, from planner.HostID, token Token) (Lease, error)
	OpenStream func(ctx context.Context, to mesh.HostID, kind string, request []byte) (mesh.Stream, error)
	// Compression is nil if that is turned off.
	Compression *compression.Service
	// BytesPerSecond limits each outgoing transfer; 0: no limit.
	BytesPerSecond float64
	// RescueDir gets the definitions that libvirt does not take back.
	RescueDir    string
	NoteProgress func(vm string, percent, bytesPerSecond float64)
	Alarm        func(vm, text string)
	Logger       *slog.Logger
}

// Transfers sends and receives transfers. Make it with Open. All methods may be called from any goroutine.
type Transfers struct {
	opts    TransferOptions
	files   imagefile.Cache
	bundles *bundleStore
	// vmLocks is held for a VM during a transfer, and while its bundles are settled.
	vmLocks work.Locks
	// fileLocks is held while a read-only file arrives, so that a second VM waits for it and then shares it.
	fileLocks work.Locks

	mu       sync.Mutex
	arrivals map[planner.VMID]arrival                 // guarded by mu
	sending  map[planner.VMID]context.CancelCauseFunc // guarded by mu
}

// OpenTransfers reads what the last agent has left in the journal.
func OpenTransfers(o TransferOptions) (*Transfers, error) {
	bundles, err := openBundles(o.Journal)
	if err != nil {
		return nil, err
	}
	return &Transfers{
		opts:     o,
		bundles:  bundles,
		arrivals: map[planner.VMID]arrival{},
		sending:  map[planner.VMID]context.CancelCauseFunc{},
	}, nil
}

// Package driver says what the agent needs of a platform: its VMs with their processes and rules, a
// verdict on a destination, and a migration that can be tracked. Begin at Driver.
//
// What only some platforms have is declared in Features. agent/platforms.go opens the drivers.
package driver

import (
	"context"
	"log/slog"
	"time"

	"headroom/agent/acceptance"
	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/config"
	"headroom/agent/history"
	"headroom/agent/host"
	"headroom/agent/migration"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/agent/trend"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// Driver is a platform as the agent sees it. All methods may be called from any goroutine.
type Driver interface {
	Traits() Traits
	Features() Features
	// Run works until ctx ends. It first takes up the moves that are in the journal.
	Run(ctx context.Context) error

	Inventory
	CachingLister
	OfflineLister
	DeletionFinder
	TaskLister
	platform.StorageMeter
	// ReadCounters returns the latest statistics of the guests' memory and disks, and why some are missing.
	// The goroutine that calls Domains calls it with each list.
	ReadCounters(ctx context.Context, domains []platform.Domain) platform.Readings
	// DirtyRate measures how fast a VM writes to its memory, in bytes/s.
	DirtyRate(ctx context.Context, id string) (float64, error)

	// CompareDisks and CompareHardware return why a VM of another host could not run here.
	CompareDisks(ctx context.Context, need planner.Need) []string
	CompareHardware(ctx context.Context, need planner.Need) []string
	// CheckAccess returns why this host does not reach the VM's network storage, and what cannot be checked of its
	// storage and networks.
	CheckAccess(ctx context.Context, need planner.Need, depth safety.Depth) safety.Verdict
	// PoolSpace returns one entry for each pool to which disks of another host's VM would be copied. The error says
	// why they cannot be, apart from space.
	PoolSpace(ctx context.Context, need planner.Need) ([]PoolSpace, error)

	Mover
}

// Inventory lists the VMs and the running containers of this host.
type Inventory interface {
	// Connected reports whether the platform answers, and if not, why.
	Connected() (bool, error)
	// Domains is called every few seconds, by one goroutine.
	Domains(ctx context.Context) ([]platform.Domain, error)
	// Lookup returns a VM as it is now, not as it was listed.
	Lookup(ctx context.Context, id string) (platform.Domain, bool, error)
	HostInfo(ctx context.Context) (platform.HostInfo, error)
}

// CachingLister answers an inventory from a cache.
type CachingLister interface {
	// ForgetDomains makes the next calls of Domains and HostInfo ask the platform for its guests. It does not wait.
	ForgetDomains()
}

// OfflineLister lists the guests that do not run.
type OfflineLister interface {
	// ListOffline returns the shut-off VMs and containers of this host, and its templates.
	// If nameOrID is not empty, only the guests that match it are described.
	// It queries the platform, so it is called for an operator's command and not periodically.
	ListOffline(ctx context.Context, nameOrID string) ([]platform.Domain, error)
}

// Mover moves VMs away, and keeps the leases of those that come. It reports by Agent.Notify.
type Mover interface {
	// Guard returns what keeps a VM from running on two hosts. With NoGuard it says why.
	Guard(dom *platform.Domain) (negotiate.Guard, string)
	// Start returns when the move is in the journal.
	Start(ctx context.Context, m Migration) error
	Canceller
	Snapshot() migration.Snapshot
	// AwaitLeases returns when Snapshot has all leases that were asked for before.
	AwaitLeases(ctx context.Context) error
	// Receive takes a message of package negotiate from another host.
	Receive(from planner.HostID, message []byte) error

	// These are as in mover.Manager.
	EditMetadata(ctx context.Context, vm planner.VMID, edit func(*platform.Metadata) error) error
	CheckIncoming(ctx context.Context, p negotiate.PrepareCheck) error
	Override(ctx context.Context, vm planner.VMID, a migration.Action, by, evidence string) error
}

// Canceller cancels an outgoing migration.
type Canceller interface {
	// Cancel asks to stop the migration of a VM on behalf of an operator, and does not wait for its end.
	// The migration may still succeed. Otherwise its last migration.Update has Cancelled set.
	// The error is migration.ErrNothingOpen, or says why cancelling is not safe.
	Cancel(ctx context.Context, vm planner.VMID, operator string) error
}

// NoGuard is shown for a VM that nothing would keep from running on two hosts. The planner does not move it.
const NoGuard negotiate.Guard = "none"

// Migration asks for a VM to go to the first of some hosts that grants a lease.
type Migration struct {
	Domain platform.Domain
	To     []planner.HostID
	Need   negotiate.Need
	Method planner.Method
	Limits planner.CopyLimits
	// Pace limits the speed of its copy.
	Pace planner.Pace
	// TimeLimit is after how long the copy is aborted although it converges; 0: never.
	TimeLimit time.Duration
	// Bytes are those of its memory and of the disks that move with it.
	Bytes uint64
	// DeletesSource asks to delete the old images once the VM has left. A manager does that anyway.
	DeletesSource bool
	// Operator is who ordered it; empty: the planner.
	Operator string
}

// MethodOf returns how a container or a shut-off guest migrates.
func MethodOf(guest *platform.Domain) planner.Method {
	if guest.State.Live() {
		return planner.MethodRestart
	}
	return planner.MethodOffline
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

// Traits say what a platform is and what it cannot do. They do not change while the agent runs.
type Traits struct {
	Name, Address string // for the status
	// IsManaged says that a manager makes the copies: over a link of its choice, and with QEMU's auto-converge.
	IsManaged bool
	// SetupTime is what a move takes before and after its copy, until moves have measured it.
	SetupTime time.Duration
	// CarriesCopies says that copies go through the agent, and fail when it stops.
	CarriesCopies bool
	// CanPace is true if copies apply Move.Pace.
	CanPace bool
	// WhyDisksStay is why no VM can take its disks along; empty: one can.
	WhyDisksStay string
	// HidesTerraform is true if Terraform leaves no sign on a guest by default, so that an operator has to vouch for them.
	HidesTerraform bool
}

// Open makes a driver. Nothing runs before its Run.
type Open func(Agent) (Driver, error)

// Agent is what a driver gets of the agent. No function in it waits for another host.
type Agent struct {
	ID planner.HostID
	// Config and Policy return the settings that hold now.
	Config func() *config.Config
	Policy func() planner.Policy
	Logger *slog.Logger

	Journal    migration.Journal
	Cluster    *peers.Cluster
	Hosts      *cluster.Inventory
	Accepted   *acceptance.Findings
	UpgradedAt time.Time // as in acceptance.Statement
	Mesh       Mesh      // nil: the host stands alone
	ReadStatus func() (host.Status, error)

	// SpareCores returns the cores that no guest needs at this moment.
	SpareCores func() float64
	// NoteCompression gets the bytes of an incoming copy, and how many of them compression has saved.
	NoteCompression func(vm planner.VMID, bytes, saved uint64)

	// Notify gets each change of a move, and NoteProgress how much of a VM is copied, and how fast (0: not known).
	Notify       func(migration.Update)
	NoteProgress func(vm string, percent, bytesPerSecond float64)
	Alarm        func(vm, text string)
	Publish      func(api.Event)
	// RequestInventory asks for a call of Domains soon.
	RequestInventory func()

	NoteOthersMigration func(OthersMigration)
	// NoteMigratedAway is for a driver that only knows that a VM has left, and not who sent it where. It may be nil.
	NoteMigratedAway func(planner.VMID)
	// NoteMigratedHere is the same for a VM that has arrived.
	NoteMigratedHere func(planner.VMID)
	// NoteDeath is called once for each death. It writes to the journal, and may be nil.
	NoteDeath func(Death)
	// SendKnowledge sends the history and the forecasters of a VM that has left to its new host.
	SendKnowledge func(to planner.HostID, vm planner.VMID)
	// LacksHistory reports whether the history of a VM begins within the last hour. ImportHistory adds means
	// of api.ImportStep to it. Both read or write the disk.
	LacksHistory  func(vm string) bool
	ImportHistory func(vm string, recorded map[history.Signal][]history.Point) error
	// NoteYear takes what a manager has recorded of all hosts, for the runway. It may be nil.
	NoteYear func(trend.Year)
}

// OthersMigration is a move from this host that headroom has not ordered.
type OthersMigration struct {
	VM       planner.VMID
	Name, To string
	Attempt  planner.Attempt
	// Reference is as in platform.Domain.
	Reference string
	// IsAutomatic is true if the manager has decided it, and not a person.
	IsAutomatic bool
	// Initiator says who has moved it, for people; empty: it is not known.
	Initiator string
}

// Mesh connects this host to its cluster: mesh.Mesh.
type Mesh interface {
	peers.Mesh
	OpenStream(ctx context.Context, to mesh.HostID, kind string, request []byte) (mesh.Stream, error)
	HandleStream(kind string, fn mesh.StreamHandler)
}

// HardwareOf returns the hardware of the VM of a need.
func HardwareOf(need *planner.Need) platform.Hardware {
	h := &need.Hardware
	out := platform.Hardware{VM: string(need.VM), Platform: h.Platform, Type: h.Type, Arch: h.Arch, CPU: h.CPU, TPM: h.TPM}
	out.Files = append(out.Files, h.Files...)
	out.Claims = append(out.Claims, h.Claims...)
	return out
}

// Sleep waits for d. It reports false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

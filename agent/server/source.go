package server

import (
	"context"
	"log/slog"
	"time"

	"headroom/agent/acceptance"
	"headroom/agent/advice"
	"headroom/agent/analysis"
	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/config"
	"headroom/agent/driver"
	"headroom/agent/events"
	"headroom/agent/health"
	"headroom/agent/history"
	"headroom/agent/maintenance"
	"headroom/agent/migration"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/power"
	"headroom/agent/records"
	"headroom/agent/resource"
	"headroom/agent/state"
	"headroom/agent/vms"
	"headroom/bpf"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// Driver is the hypervisor: hypervisor.Libvirt, or simulated.Driver.
type Driver interface {
	Connected() (bool, error)
	Lookup(ctx context.Context, id string) (platform.Domain, bool, error)
}

// Mover moves the VMs of this host, as mover.Manager does.
type Mover interface {
	driver.Canceller
	driver.DeletionFinder
	Snapshot() migration.Snapshot
	EditMetadata(ctx context.Context, vm planner.VMID, edit func(*platform.Metadata) error) error
	CheckIncoming(ctx context.Context, p negotiate.PrepareCheck) error
	Override(ctx context.Context, vm planner.VMID, a migration.Action, by, evidence string) error
}

// Reader tells about a way to read counters: bpf.Sampler, bpf.Links.
type Reader interface {
	Tier() bpf.Tier
	FailedTiers() []bpf.TierFailure
	Cost() bpf.Cost
}

// Mesh tells about the connection to the cluster: mesh.Mesh.
type Mesh interface {
	Stable() (bool, string)
	HealthScore() int
	Stats() mesh.Stats
}

// Store tells about the history: history.Store.
type Store interface {
	analysis.Store
	analysis.ImportStore
	Stats() history.Stats
	Err() error
}

// Options is what a Source is made from. All is required, unless a comment says what nil means.
type Options struct {
	// Config and Policy return the settings that hold now.
	Config  func() *config.Config
	Policy  func() planner.Policy
	ID      planner.HostID // of this host
	Name    string
	Version string
	BootID  string // of the host; empty: not known
	// DriverName and DriverAddress are shown in the status. Without an address it is libvirt.uri.
	DriverName, DriverAddress string
	Simulated                 bool
	Started                   time.Time
	Logger                    *slog.Logger

	Driver   Driver
	Mover    Mover
	Features driver.Features
	Sampler  Reader
	Links    Reader // nil: network rates are not known
	Mesh     Mesh   // nil: the host stands alone
	Store    Store
	Mirror   *history.Mirror // nil: there is none

	Cluster    *peers.Cluster
	Hosts      *cluster.Inventory
	Commands   *state.Commands
	Decisions  *records.Decisions
	Migrations *records.Migrations
	Offers     *records.Offers
	Totals     *records.Totals
	Events     *events.Stream
	Surveyor   *capacity.Surveyor
	Failover   *capacity.FailoverChecker
	Drainer    *maintenance.Drainer
	Returner   *maintenance.Returner
	Offline    *maintenance.OfflineService
	Shutdown   *maintenance.ShutdownJudge
	History    *analysis.Service
	Advisor    *advice.Advisor
	Findings   *acceptance.Service
	Power      *power.Service
	Health     *health.Monitor

	// SendSummary queues the notification at the end of a rolling maintenance.
	SendSummary func(api.Rolling)
	// View returns what the agent knows now.
	View func() state.Snapshot
	// Guard returns what keeps a VM from running on two hosts in a migration, and, if
	// there is none, why.
	Guard func(*platform.Domain) (negotiate.Guard, string)
	// StartMigration starts a migration that an operator wants, to the first of the
	// hosts that grants a lease.
	StartMigration func(ctx context.Context, vm planner.VM, to []planner.HostID) error
	// DescribeVM converts the current state of a VM for the planner.
	DescribeVM     func(*platform.Domain) planner.VM
	FindMemoryNeed func(*vms.VM) (float64, resource.FullSizeCause)
	// RequestInventory asks for a new list of the VMs.
	RequestInventory func()
	// Relearn forecasts the next day of a VM anew, from its history.
	Relearn     func(vm string)
	ListStorage func() []api.StoragePool
	// SetMode overrides agent.mode.
	SetMode         func(mode string) error
	FindLoweredMode func() *api.LoweredMode
}

// Source implements the services of the API that combine several parts of the agent. Make it with New. All methods may
// be called from any goroutine.
type Source struct {
	opts      Options
	reader    *api.Reader
	rolling   rollingLease
	forecasts forecastMemory
}

// New returns a Source. Call SetReader before it answers.
func New(o Options) *Source { return &Source{opts: o} }

// SetReader names what answers the requests of other hosts. Its services include this Source.
func (s *Source) SetReader(reader *api.Reader) { s.reader = reader }

package libvirt

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/libvirt/compression"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/libvirt/images"
	"headroom/agent/libvirt/mover"
	"headroom/agent/libvirt/tunnel"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/agent/storage"
	"headroom/agent/work"
	"headroom/internal/guestspec"
	"headroom/internal/redact"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// IsInstalled reports whether this host has a daemon of libvirt.
func IsInstalled() bool {
	return slices.ContainsFunc([]string{"libvirtd", "virtqemud", "virtxend"}, func(daemon string) bool {
		_, errPackaged := os.Stat("/usr/sbin/" + daemon)
		_, errOther := exec.LookPath(daemon)
		return errPackaged == nil || errOther == nil
	})
}

// Hypervisor is hypervisor.Libvirt, which describes the methods, or simulated.Driver.
type Hypervisor interface {
	mover.Hypervisor
	Events() <-chan platform.Event
	DestroyRest(ctx context.Context, id string) error

	driver.Inventory
	driver.CachingLister
	PollDomains(ctx context.Context) ([]platform.Domain, error)
	ListNativeDomains() (map[string]int, error)

	platform.CounterSource
	platform.StorageMeter
	storage.CephProber
	DirtyRate(ctx context.Context, id string) (float64, error)

	images.Pools
	CompareHardware(ctx context.Context, machine string, h platform.Hardware) []string
	CheckAccess(ctx context.Context, claims []guestspec.Claim, depth safety.Depth) safety.Verdict
	IdentifyWrittenDisks(ctx context.Context, definition string) (platform.Domain, error)
	HasDisk(ctx context.Context, disk platform.Disk) bool
	FindImageUsers(ctx context.Context, path string) ([]hypervisor.ImageUser, error)
}

// Files are the disks and definitions that the agents send, keep and delete: hypervisor.Libvirt.
type Files interface {
	images.Hypervisor
	images.Host
	images.Storage
}

// Options is what a Driver is made from. A real host has all but Simulation, which says what a simulated one may lack.
type Options struct {
	Hypervisor Hypervisor
	Files      Files
	Tunnel     *tunnel.Destination
	Simulation Simulation
}

// Driver is a driver.Driver. Make it with Open.
type Driver struct {
	*mover.Manager
	hv          Hypervisor
	agent       driver.Agent
	simulation  Simulation // nil on a real host
	tunnel      *tunnel.Destination
	compression *compression.Service // nil: it is turned off
	space       *images.Space
	// keeper, transfers and cleanup are nil without Options.Files.
	keeper    *images.Keeper
	transfers *images.Transfers
	cleanup   *images.Cleaner
	deletions deletionRequests
	// decided wakes settleStorage.
	decided        chan struct{}
	writerRequests work.Semaphore
	starting       startingVMs
	// listed has the last list of domains. It never changes.
	listed atomic.Pointer[[]platform.Domain]

	definitions atomic.Pointer[definitions]
	counters    platform.CounterPoller
	ended       driver.EndedGuests
	deaths      *deathWatch
	// usesOldImage has the VMs that warnOfOldImages has seen the last time.
	usesOldImage map[string]bool
}

// Open returns the driver of a hypervisor.
func Open(o Options, a driver.Agent) (*Driver, error) {
	deaths, err := openDeathWatch(a)
	if err != nil {
		return nil, err
	}

	d := &Driver{hv: o.Hypervisor, agent: a, simulation: o.Simulation, tunnel: o.Tunnel, decided: make(chan struct{}, 1), deaths: deaths}
	d.writerRequests = make(work.Semaphore, maxWriterRequests)
	d.deletions.vms = map[planner.VMID]bool{}
	if a.Mesh != nil && o.Tunnel != nil && a.Config().Migration.Compression {
		d.compression = compression.Open(a.Mesh, a.SpareCores)
	}
	err = d.openStorage(o.Files)
	d.Manager = mover.New(d.managerOptions())
	cluster.Handle(a.Mesh, methodDiskWriters, d.answerDiskWriters)
	if a.Cluster != nil {
		a.Cluster.SetAttemptFinder(d.findLastAttempt)
	}
	return d, err
}

func (d *Driver) managerOptions() mover.Options {
	a, m, started := &d.agent, d.agent.Config().Migration, time.Now()
	return mover.Options{
		Self: a.ID, Hypervisor: d.hv, Journal: a.Journal,
		HostName: a.Cluster.HostName, Post: a.Cluster.SendMessage, OpenRoute: d.openRoute,
		Admit: a.Cluster.AnswerReserve, IsStandby: d.isStandby, Notify: d.notify, AnnounceCancellation: a.Cluster.AnnounceCancellation,
		MigrateOffline: d.migrateOffline, Staging: d.findStaging(), WasShutDown: d.wasShutDown,
		Now: time.Now, Since: func() time.Duration { return time.Since(started) }, Random: rand.Uint64,
		Limits:        negotiate.Limits{LeaseTTL: m.LeaseTTL.Duration, MaxIncoming: max(a.Policy().MaxIncoming, a.Policy().MaxDrainIncoming)},
		BandwidthMiBs: m.Bandwidth / (1 << 20), TargetBlackout: m.TargetBlackout.Duration,
		NoProgress: m.NoProgress.Duration, AutoConverge: m.AutoConverge, Parallel: d.chooseStreams(),
		TLS:          a.Config().Libvirt.MigrateURI != "" && useMemoryTLS(m), // the agents' connection encrypts by itself
		RefuseManual: m.ManualMigrations == "refuse",
		Logger:       a.Logger.With("part", "migration"),
	}
}

// Traits depend on whether copies go through the tunnel.
func (d *Driver) Traits() driver.Traits {
	c := &d.agent.Config().Libvirt
	t := driver.Traits{Name: platformName, Address: redact.URL(hypervisor.ResolveURI(c.URI)), CarriesCopies: c.MigrateURI == ""}
	t.CanPace = !strings.HasPrefix(t.Address, "xen") // libxl takes no speed limit
	t.HidesTerraform = true

	copiesDisks := d.transfers != nil && t.CarriesCopies
	if d.isSimulated() {
		t.Name = "simulated"
		copiesDisks = copiesDisks || d.simulation.CopiesDisks()
	}
	if !copiesDisks {
		t.WhyDisksStay = "Disks move only if libvirt.migrate_uri is empty"
	}
	return t
}

// Features include the images only if the agents send files.
func (d *Driver) Features() driver.Features {
	features := driver.Features{
		CephProber:    d.hv,
		Definitions:   d,
		Files:         d,
		Prerequisites: d,
		Switchovers:   d,
		Starts:        d,
		CounterPoller: &d.counters,
	}
	if d.cleanup != nil {
		features.Images = imageCleaner{d.cleanup}
	}
	return features
}

// IsSwitchoverStalled implements driver.SwitchoverWatcher.
func (d *Driver) IsSwitchoverStalled(ctx context.Context) bool {
	return d.tunnel != nil && d.tunnel.IsMemoryStalled() || d.IsAnyFlushing(ctx)
}

// Run runs the migrations, and follows libvirt's events.
func (d *Driver) Run(ctx context.Context) error {
	defer d.deaths.exits.Close()

	parts, ctx := errgroup.WithContext(ctx)
	run := func(name string, fn func(context.Context) error) {
		parts.Go(func() error {
			if err := fn(ctx); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	run("tunnels", d.acceptTunnels)
	run("migrations", d.Manager.Run)
	run("domain events", d.handleEvents)
	if d.keeper != nil {
		run("disk images", d.settleStorage)
		run("stale images", d.cleanup.Run)
	}
	return parts.Wait()
}

// AwaitLeases waits for all that the manager was asked before.
func (d *Driver) AwaitLeases(ctx context.Context) error {
	_, err := d.FindLease(ctx, "")
	return err
}

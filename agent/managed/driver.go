package managed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/host"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// Guard is shown for the VMs of a manager, which keeps them from running twice.
const Guard negotiate.Guard = "manager"

// Driver is a driver.Driver. Make it with Open.
type Driver struct {
	manager  Manager
	features Features
	agent    driver.Agent
	log      *slog.Logger
	ledger   *safety.Ledger

	// work takes what Run is to do on a goroutine of its own.
	work         chan func(context.Context)
	vanished     chan sighting // VMs that others may have moved away
	sharedMemory sharedMemoryCache
	ended        driver.EndedGuests
	exits        host.ExitWatcher
	info         atomic.Pointer[platform.HostInfo]
	// onlineCPUs is the last count that compareCPUCount has read.
	onlineCPUs atomic.Int64
	underWay   atomic.Pointer[underWay]

	mu      sync.Mutex
	records map[planner.VMID]record   // as in the journal; guarded by mu
	seen    map[planner.VMID]sighting // the VMs of the last list that have run here; guarded by mu
	seenAt  time.Time                 // of that list; guarded by mu
	// terraformGuests are those that each other host has last named; guarded by mu.
	terraformGuests map[planner.HostID][]planner.VMID
}

// maxWaiting bounds the work and the vanished VMs that wait for Run.
const maxWaiting = 256

// Open returns the driver of a manager, with the moves that the journal has.
func Open(m Manager, a driver.Agent) (*Driver, error) {
	d := &Driver{manager: m, features: m.Features(), agent: a, log: a.Logger.With("part", "migration"),
		work: make(chan func(context.Context), maxWaiting), vanished: make(chan sighting, maxWaiting)}
	d.terraformGuests = map[planner.HostID][]planner.VMID{}
	d.ledger = safety.NewLedger(m.MeasurePool)
	if estimator := d.features.Pools; estimator != nil {
		d.ledger.Estimate = estimator.EstimatePool
	}
	d.info.Store(&platform.HostInfo{})
	var err error
	if d.records, err = loadRecords(a.Journal); err != nil {
		return nil, err
	}
	if user := d.features.Journal; user != nil {
		if err := user.UseJournal(a.Journal, a.UpgradedAt); err != nil {
			return nil, err
		}
	}
	d.publishSnapshot()
	for vm, r := range d.records {
		if r.Departure != nil {
			err = errors.Join(err, d.addWork(func(ctx context.Context) { d.resumeDeparture(ctx, vm, *r.Departure) }))
		}
		if r.Arrival != nil {
			d.ledger.Hold(r.Arrival.holder(vm), r.Arrival.Space)
			err = errors.Join(err, d.addWork(func(ctx context.Context) { d.watchArrival(ctx, vm, *r.Arrival) }))
		}
	}
	return d, err
}

// Run answers other hosts and follows the moves, until ctx ends. The moves go on without it.
func (d *Driver) Run(ctx context.Context) error {
	defer d.exits.Close()

	if m := d.agent.Mesh; m != nil {
		m.Handle(method, d.answerRequest)
		cluster.Handle(m, methodTerraformGuests, d.receiveTerraformGuests)
	}
	parts, ctx := errgroup.WithContext(ctx)
	parts.Go(func() error { return d.manager.Run(ctx, d.newManagerAgent()) })
	parts.Go(func() error { d.traceVanished(ctx); return nil })
	parts.Go(func() error { d.trimRecords(ctx); return nil })
	parts.Go(func() error { d.shareTerraformGuests(ctx); return nil })
	for {
		select {
		case <-ctx.Done():
			return parts.Wait()
		case do := <-d.work:
			parts.Go(func() error { do(ctx); return nil })
		}
	}
}

func (d *Driver) addWork(do func(context.Context)) error {
	select {
	case d.work <- do:
		return nil
	default:
		return migration.ErrBusy
	}
}

// Traits are the manager's.
func (d *Driver) Traits() driver.Traits {
	t := d.manager.Traits()
	t.IsManaged = true
	return t
}

// Connected reports whether the manager answers.
func (d *Driver) Connected() (bool, error) { return d.manager.Connected() }

// HostInfo describes this host.
func (d *Driver) HostInfo(ctx context.Context) (platform.HostInfo, error) {
	info, err := d.manager.HostInfo(ctx)
	if err == nil {
		info.MachineTypes = []string{d.Traits().Name}
		info.OtherGuests = slices.DeleteFunc(slices.Clone(info.OtherGuests), d.isLeaving)
		d.info.Store(&info)
	}
	return info, err
}

// isLeaving reports whether an unlisted process belongs to a VM that this host is migrating away.
// The manager stops listing the VM before that process ends.
func (d *Driver) isLeaving(guest platform.OtherGuest) bool {
	if guest.Kind != platform.GuestUnseen {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.underWay.Load().outgoing, func(vm planner.VMID) bool {
		dep := d.records[vm].Departure
		return dep.Name == guest.Name || dep.Request.Reference == guest.Name
	})
}

// Lookup returns a VM as the manager has it now.
func (d *Driver) Lookup(ctx context.Context, id string) (platform.Domain, bool, error) {
	dom, ok, err := d.manager.Lookup(ctx, d.toManagerID(id))
	if ok {
		dom.HasSharedMemory = !dom.IsContainer() && hasSharedMemory(dom.PID)
		d.mu.Lock()
		defer d.mu.Unlock()
		d.adoptFormerID(&dom)
		d.completeDomain(&dom, d.seen[planner.VMID(dom.ID)])
	}
	return dom, ok, err
}

// completeDomain adds what a manager does not know. The caller holds d.mu.
func (d *Driver) completeDomain(dom *platform.Domain, s sighting) {
	dom.AppearedAt = s.appeared
	d.addSharedTerraformUser(dom)
	d.rememberTerraform(dom)

	// A host of another platform refuses this machine type.
	dom.MachineType = d.Traits().Name
	if dom.IsContainer() {
		d.completeContainer(dom)
	} else {
		d.manager.Processor().ClaimVendor(dom)
	}
	r := d.records[planner.VMID(dom.ID)]
	m := &dom.Metadata
	m.Attempt, m.PreviousHost, m.RecentMigrations = uint64(r.Attempt), string(r.From), slices.Clone(r.Migrations)
	if n := len(r.Migrations); n > 0 {
		m.MovedAt = r.Migrations[n-1]
	}
	if time.Now().Before(r.HeldUntil) {
		until := r.HeldUntil.UTC().Format("2006-01-02 15:04 MST")
		dom.ReplaceBlockers(blocker.New(blocker.Held, "a waiting period until "+until+": it was moved back after headroom had migrated it"))
	}
}

// DirtyRate fails: only the manager talks to QEMU.
func (d *Driver) DirtyRate(context.Context, string) (float64, error) { return 0, errors.ErrUnsupported }

// CompareHardware returns why a VM of another host could not run here.
func (d *Driver) CompareHardware(ctx context.Context, need planner.Need) []string {
	switch info := d.info.Load(); {
	case info.Platform == "":
		return []string{"the manager of this host has not answered yet"}
	case need.Hardware.Platform == "": // else the planner says that the platforms differ
		return []string{"it runs on another platform than " + info.Platform}
	case need.Hardware.Platform != info.Platform:
		return nil
	case info.Maintenance != "":
		return []string{info.Maintenance}
	}
	verdict := safety.Check(ctx, driver.HardwareOf(&need).Claims, d.manager)
	return slices.Concat(verdict.Problems, d.manager.Compare(&need), d.compareCPUCount(&need), d.agent.Accepted.CheckNeed(&need))
}

// Guard is the same for all VMs.
func (d *Driver) Guard(*platform.Domain) (negotiate.Guard, string) { return Guard, "" }

// errNoHandOver answers what belongs to the protocol of package negotiate.
var errNoHandOver = errors.New("on this host only its manager moves VMs")

// Receive refuses the message.
func (d *Driver) Receive(planner.HostID, []byte) error { return errNoHandOver }

// CheckIncoming refuses the VM.
func (d *Driver) CheckIncoming(context.Context, negotiate.PrepareCheck) error {
	return fmt.Errorf("%w: %w", migration.ErrRefused, errNoHandOver)
}

// EditMetadata changes the rules of a VM, if the manager lets it.
func (d *Driver) EditMetadata(ctx context.Context, vm planner.VMID, edit func(*platform.Metadata) error) error {
	dom, ok, err := d.manager.Lookup(ctx, d.toManagerID(string(vm)))
	switch {
	case err != nil:
		return err
	case !ok:
		return platform.ErrNoSuchDomain
	case slices.Contains(d.Snapshot().Outgoing, vm):
		return fmt.Errorf("%w: it is migrating; change its rules where it runs afterwards", api.ErrConflict)
	}
	changed := dom.Metadata.Clone()
	if err := edit(&changed); err != nil {
		return err
	}
	defer d.refreshDomains()
	return d.manager.StoreRules(ctx, &dom, &changed)
}

// ForgetDomains drops what is cached of the manager's guests.
func (d *Driver) ForgetDomains() { d.manager.ForgetDomains() }

// refreshDomains lets the agent see a change soon.
func (d *Driver) refreshDomains() {
	d.manager.ForgetDomains()
	d.agent.RequestInventory()
}

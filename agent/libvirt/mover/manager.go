package mover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/work"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// errStopped says that the Manager has stopped. What it had begun is in the journal, and
// the next Manager continues it.
var errStopped = errors.New("the migration manager has stopped")

const (
	inboxSize      = 512             // tasks that wait for the goroutine of Run
	maxCalls       = 32              // calls to libvirt and to other agents at a time
	stopTimeout    = time.Second     // for these calls, when the Manager stops
	messageTimeout = 3 * time.Second // for one message
)

// Hypervisor is what the Manager needs of the driver.
type Hypervisor interface {
	LookupState(ctx context.Context, id string) (platform.Domain, bool, error)
	Migrate(ctx context.Context, r hypervisor.MigrateRequest) (hypervisor.MigrateResult, error)
	Progress(ctx context.Context, id string) (hypervisor.JobProgress, error)
	AbortJob(ctx context.Context, id string) error
	DropCopy(ctx context.Context, id string) error
	SetMetadata(ctx context.Context, id string, m platform.Metadata) error
	SetAutostart(ctx context.Context, id string, on bool) error
	Resume(ctx context.Context, id string) error
	Stop(ctx context.Context, id string) error
	Destroy(ctx context.Context, id string) error
	// RestorePause suspends a VM again that libvirt has resumed after a failed copy.
	RestorePause(ctx context.Context, id string) error
	// UndefineDomain removes a definition without the risk of killing a VM that has just been started.
	UndefineDomain(ctx context.Context, id string) error
	FindManagedSave(ctx context.Context, vmName string) (string, error)
}

// Options are what a Manager works with. Every function must be safe to call from any
// goroutine.
type Options struct {
	Self       planner.HostID
	Hypervisor Hypervisor
	Journal    migration.Journal
	// HostName returns a host's name for texts that people read; nil for its ID.
	HostName func(planner.HostID) string
	// Post sends one encoded message to the Manager of another host, once.
	Post func(ctx context.Context, to planner.HostID, message []byte) error
	// OpenRoute returns how our libvirtd reaches that of the destination. It may block until ctx ends, which
	// it does when the migration is aborted. Route.BytesSent also counts after an error.
	OpenRoute func(ctx context.Context, e negotiate.StartMigration) (Route, error)
	// MigrateOffline stages a VM that is shut off at the destination, and then undefines it here. Without it and
	// Staging, no such VM migrates.
	MigrateOffline func(ctx context.Context, e negotiate.StartMigration) (hypervisor.MigrateResult, error)
	Staging        Staging
	// Admit decides whether there is room for the VM of a Reserve, beside the leases
	// of other VMs. It returns nil if there is. It is called by Run and delays it.
	Admit func(from planner.HostID, m negotiate.Message, leases []negotiate.Lease) *negotiate.Refusal
	// IsStandby reports whether this host has a definition of a VM that runs elsewhere. nil:
	// it has none.
	IsStandby func(planner.VMID) bool
	// WasShutDown reports whether a VM that is no longer defined was stopped on purpose. It may be nil.
	WasShutDown func(planner.VMID) bool
	// AnnounceCancellation tells a destination that the end of a lease was no failure. It may be nil.
	AnnounceCancellation func(ctx context.Context, to planner.HostID, vm planner.VMID)
	// Notify gets each change. It is called by Run and must not block.
	Notify func(migration.Update)
	// Now is the wall clock, for the VM's metadata. Since is a monotonic clock.
	Now    func() time.Time
	Since  func() time.Duration
	Random func() uint64

	Limits         negotiate.Limits
	BandwidthMiBs  float64
	TargetBlackout time.Duration
	// NoProgress is how long a copy may go on without sending anything, or without
	// getting closer to its end. 0 means for ever.
	NoProgress   time.Duration
	AutoConverge bool
	Parallel     int
	TLS          bool // encrypt the copied memory
	// RefuseManual refuses VMs that come in without a lease.
	RefuseManual bool
	Logger       *slog.Logger
}

// Route is how a copy reaches its destination.
type Route struct {
	// DestURI, DataURI and Tunnelled are as in hypervisor.MigrateRequest.
	DestURI, DataURI string
	Tunnelled        bool
	// Disks and DisksURI are too.
	Disks    []hypervisor.CopiedDisk
	DisksURI string
	// VouchedImages, Incremental and Relocations are too.
	VouchedImages bool
	Incremental   bool
	Relocations   []hypervisor.Relocation
	// BytesSent returns what has gone over the route, if it is not nil. libvirt also counts the holes of disks.
	BytesSent func() uint64
	// BytesSaved returns how much of that was saved by compression, if it is not nil.
	BytesSaved func() uint64
	// Compressor is as in hypervisor.MigrateRequest.
	Compressor hypervisor.Compressor
	// HasSentMemory reports whether the copy of the memory has begun, if it is not nil.
	HasSentMemory func() bool
	// Explain returns why the destination has ended a migration, if it is not nil and that is known.
	Explain func(ctx context.Context) error
	// Cancel ends a migration that libvirt cannot abort; nil: it can.
	Cancel func()
	// DiscardMemory drops the memory that is on its way, if it is not nil. libvirt's abort has no effect once QEMU has
	// sent the last page, although a slow link may still need seconds to deliver it.
	DiscardMemory func()
	// CloseData ends the connections for disks and memory, if it is not nil. libvirt's abort waits for them.
	CloseData func()
	// CloseControl ends all connections, if it is not nil. libvirt cannot abort a call to the destination.
	CloseControl func()
	// IsPrepared reports whether the destination has begun to take disks or memory, if it is not nil.
	IsPrepared func() bool
	// AwaitsDestination reports whether data is on its way. If it is nil, that is assumed.
	AwaitsDestination func() bool
	// Close is called when libvirt has returned, if it is not nil. It returns why the route
	// failed, which libvirt may not know.
	Close func() error
}

// Manager runs all migrations from and to this host. Make it with New.
type Manager struct {
	opts    Options
	inbox   chan task
	calls   chan struct{} // one element for each call under way
	wg      sync.WaitGroup
	copies  atomic.Int32  // copies under way, for which Run does not wait
	cancels sync.Map      // a func(context.Context) that aborts each copy under way, by VM
	editing work.Locks    // of lockMetadata
	offline sync.Map      // of noteMethod
	stopped chan struct{} // closed when Run has stopped

	copyQueue  copyQueue
	routes     sync.Map // the *Route of each live copy that is under way, by VM
	memorySent sync.Map // Route.HasSentMemory of the copies under way that have one, by VM

	// Only the goroutine of Run uses these.
	sources     map[planner.VMID]negotiate.Source
	destination negotiate.Destination
	timers      map[timerKey]*time.Timer
	timelines   map[planner.VMID]*timeline
	waiting     map[timerKey]waitingSince
	progress    map[planner.VMID]*copyProgress
	endingSince map[planner.VMID]time.Duration          // see noteEnding
	edited      map[planner.VMID]bool                   // the definition was changed during the copy
	restoring   map[planner.VMID]bool                   // autostart is being switched on
	admitted    map[planner.VMID]negotiate.PrepareCheck // by the tunnel, and not by the hook yet
	copying     map[planner.VMID]*negotiate.Received    // see awaitsCopy; nil: nothing waits
	spaceTimer  *time.Timer                             // of watchSpace; nil while nothing is copied

	snapshot atomic.Pointer[publishedSnapshot]
}

type timerKey struct {
	side side
	kind negotiate.TimerKind
	vm   planner.VMID
}

// side is one of the two state machines.
type side uint8

const (
	sourceSide side = iota
	destinationSide
)

// task is one thing for the goroutine of Run to do. One of source, destination, event,
// override, cancel, diskFull, autostart, progress, overdue and access is set.
type task struct {
	vm          planner.VMID
	source      negotiate.SourceEvent
	destination negotiate.DestinationEvent
	event       *platform.Event
	override    *overrideRequest
	cancel      *negotiate.Cancel
	diskFull    *negotiate.Received
	autostart   autostartTask
	progress    *hypervisor.JobProgress
	overdue     *overdueCopy
	access      func()                    // uses the state that only Run may use
	result      *hypervisor.MigrateResult // set with a MigrationDone
	tunnel      bool                      // set with a PrepareCheck of the tunnel
	reply       chan<- error              // gets the outcome, if not nil
}

// New returns a Manager that does nothing before Run.
func New(o Options) *Manager {
	m := &Manager{
		opts:        o,
		inbox:       make(chan task, inboxSize),
		calls:       make(chan struct{}, maxCalls),
		stopped:     make(chan struct{}),
		sources:     map[planner.VMID]negotiate.Source{},
		destination: negotiate.NewDestination(o.Self, o.Limits),
		timers:      map[timerKey]*time.Timer{},
		timelines:   map[planner.VMID]*timeline{},
		progress:    map[planner.VMID]*copyProgress{},
		endingSince: map[planner.VMID]time.Duration{},
		edited:      map[planner.VMID]bool{},
		restoring:   map[planner.VMID]bool{},
		admitted:    map[planner.VMID]negotiate.PrepareCheck{},
		copying:     map[planner.VMID]*negotiate.Received{},
	}
	m.snapshot.Store(&publishedSnapshot{})
	return m
}

// Run takes up the migrations in the journal and works until ctx ends. It returns when
// its goroutines have ended. It fails only if the journal cannot be read at the start, or cannot
// be written for another cause than a full disk. What happens to single migrations goes to Notify.
func (m *Manager) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer close(m.stopped)
	if err := m.recoverJournal(ctx); err != nil {
		return err
	}
	for {
		m.publishSnapshot()
		m.watchSpace(ctx)
		select {
		case <-ctx.Done():
			m.waitForCalls()
			return nil
		case t := <-m.inbox:
			err := m.handleTask(ctx, t)
			if t.reply != nil {
				t.reply <- err
			}
		}
	}
}

// waitForCalls stops the timers and waits a little for the calls under way, but not for
// copies.
func (m *Manager) waitForCalls() {
	for _, t := range m.timers {
		t.Stop()
	}
	if m.spaceTimer != nil {
		m.spaceTimer.Stop()
	}
	done := make(chan struct{})
	go func() {
		m.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(stopTimeout):
		m.opts.Logger.Warn("stopping although libvirt has not answered all calls; the next agent checks what became of them")
	}
	if n := m.copies.Load(); n > 0 {
		m.opts.Logger.Info("stopping while VMs migrate; the next agent finds out what became of them", "migrations", n)
	}
}

// Start begins to move a VM away. It returns when that is in the journal. The error wraps
// ErrBusy, ErrUnderWay or errStopped, or says why the journal cannot be written. If ctx
// ends first, the migration may have begun.
func (m *Manager) Start(ctx context.Context, start negotiate.Start) error {
	return m.submitAndWait(ctx, task{vm: start.VM, source: start})
}

// submitAndWait submits a task and waits for its outcome.
func (m *Manager) submitAndWait(ctx context.Context, t task) error {
	reply := make(chan error, 1)
	t.reply = reply
	select {
	case m.inbox <- t:
	default:
		return migration.ErrBusy
	}
	select {
	case err := <-reply:
		return err
	case <-ctx.Done():
		return fmt.Errorf("wait for the migration manager: %w", ctx.Err())
	case <-m.stopped:
	}
	select { // this may have been its last task
	case err := <-reply:
		return err
	default:
		return errStopped
	}
}

// Receive takes a message of another host, whose identity the caller has checked. It
// returns at once. The answer is a message too.
func (m *Manager) Receive(from planner.HostID, body []byte) error {
	msg, err := negotiate.DecodeMessage(body)
	if err != nil {
		return err
	}
	ev := negotiate.Received{From: from, Message: msg}
	t := task{vm: msg.VM, source: ev}
	switch msg.Kind {
	case negotiate.Reserve, negotiate.Commit, negotiate.Abort, negotiate.Status:
		t = task{vm: msg.VM, destination: ev}
	case negotiate.DiskFull:
		t = task{vm: msg.VM, diskFull: &ev}
	}
	select {
	case m.inbox <- t:
		return nil
	default:
		return migration.ErrBusy
	}
}

// HandleEvent takes an event of libvirt: a VM has changed its state, or the connection to
// libvirt was lost or made. VMs that do not migrate are ignored.
func (m *Manager) HandleEvent(ev platform.Event) {
	m.submit(task{vm: planner.VMID(ev.ID), event: &ev})
}

// submit adds a task, and waits if there are too many. After the Manager has stopped it
// does nothing.
func (m *Manager) submit(t task) {
	select {
	case m.inbox <- t:
	case <-m.stopped:
	}
}

package hypervisor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"headroom/agent/ceph"
	"headroom/agent/host"
	"headroom/agent/libvirt/imagefile"
	"headroom/agent/platform"
	"headroom/agent/work"
)

// DefaultLogDir is where libvirt writes QEMU's logs.
const DefaultLogDir = "/var/log/libvirt/qemu"

const defaultRunDir = "/run/libvirt/qemu"

// Options configures a driver.
type Options struct {
	URI     string        // see ResolveURI
	Timeout time.Duration // of each call but Migrate; default 5 s
	RunDir  string        // folder of QEMU's PID files; default /run/libvirt/qemu
	ProcDir string        // default /proc
	LogDir  string        // folder of QEMU's logs; default DefaultLogDir
	// SharedPaths are folders that are the same on every host although the driver
	// cannot know it.
	SharedPaths []string
	// Direct means that VMs do not migrate through the tunnel: the hosts' libvirtd trust each other.
	Direct bool
	// SetsBalloonPeriod lets Memory give a statistics period to running VMs that have none.
	SetsBalloonPeriod bool
	Facts             Facts // nil: libvirt is always right
	Logger            *slog.Logger
}

// Limits for the calls of each pool that have not returned. libvirtd serves twenty calls
// of all its clients at a time (max_workers).
const (
	maxListCalls    = 4
	maxDomainCalls  = 8
	maxMigrateCalls = 4
)

// closeTimeout is how long Close waits for calls. The agent has to stop within five
// seconds, and needs up to three to leave the cluster.
const closeTimeout = time.Second

// Libvirt is the driver for the VMs of one libvirtd. All methods may be called
// concurrently.
type Libvirt struct {
	o       Options
	dialect *dialect
	// listPool is for listing all domains, domainPool for calls on one domain, and
	// migratePool for migrations. So none of these has to wait for another.
	listPool, domainPool, migratePool *callPool
	storagePool                       *callPool // for looks at disks, which may hang
	counterPool                       *callPool // for the counters of QEMUs, which may hang
	eventLink                         *eventLink
	events                            *platform.EventQueue
	completed                         mailbox[libvirt.DomainJobInfo] // jobs with their measurements
	passes                            mailbox[uint64]                // that have begun
	stopped                           mailbox[struct{}]              // domains whose last pages are copied
	killed                            sync.Map                       // IDs of the domains that this driver has killed, until their event
	exitRequests                      sync.Map                       // of noteExitRequest
	stop                              context.CancelFunc
	closeOnce                         sync.Once
	wg                                sync.WaitGroup
	pids                              qemuProcesses
	qemuVersions                      host.QEMUVersions
	mainLoops                         mainLoops
	seen                              lastSeen
	polled                            polledDomains
	changed                           changeTracker
	pools                             poolCache
	poolList                          poolList
	refreshes                         refreshLog
	finder                            diskIdentifier
	locator                           host.DiskLocator
	definitions                       definitionCache
	opened                            openedDisks
	cpus                              cpuCache
	networkDisks                      *networkDiskChecker
	cephMonitors                      ceph.KnownMonitors
	reaches                           reachCache
	qemuConf                          confCache
	files                             imagefile.Cache
	poolLocks, mountLocks             work.Locks
	trial                             sync.Mutex // held while ValidateDefinition has a VM defined

	mu       sync.Mutex
	info     *platform.HostInfo // guarded by mu
	infoAt   time.Time          // guarded by mu
	unlisted map[string]bool    // what libvirt failed to list the last time; guarded by mu
}

// eventLoop starts libvirt's event loop, once per process. libvirt cannot stop it.
var eventLoop = sync.OnceValue(func() error {
	if err := libvirt.EventRegisterDefaultImpl(); err != nil {
		return fmt.Errorf("libvirt event loop: %w", err)
	}
	go func() {
		for {
			if libvirt.EventRunDefaultImpl() != nil {
				time.Sleep(10 * time.Millisecond) // a signal interrupted it
			}
		}
	}()
	return nil
})

// Open returns a driver, which has to be closed. It returns no error if libvirtd does not
// answer: the driver then goes on trying to connect. Without the library it returns
// ErrLibvirtMissing.
func Open(ctx context.Context, o Options) (*Libvirt, error) {
	o.setDefaults()
	if _, err := LibraryVersion(); err != nil {
		return nil, err
	}
	if err := eventLoop(); err != nil {
		return nil, err
	}
	keepCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	d := &Libvirt{o: o, dialect: dialectOf(o.URI), stop: stop, events: platform.NewEventQueue(time.Now), unlisted: map[string]bool{}}
	d.finder = newDiskIdentifier(o.SharedPaths)
	d.networkDisks = newNetworkDiskChecker(d.identifyRBDImage)
	d.pids = qemuProcesses{RunDir: o.RunDir, ProcDir: o.ProcDir}
	d.mainLoops.ProcDir = o.ProcDir
	fresh := func() (*libvirt.Connect, error) { return dial(o.URI) }
	d.listPool, d.domainPool = newCallPool(maxListCalls, fresh), newCallPool(maxDomainCalls, fresh)
	d.migratePool = newCallPool(maxMigrateCalls, fresh)
	d.storagePool = newCallPool(maxStorageCalls, fresh)
	d.counterPool = newCallPool(maxCounterCalls, fresh)
	d.poolList.read = d.listPools
	d.eventLink = &eventLink{d: d, err: fmt.Errorf("%w yet", ErrNotConnected)}
	d.eventLink.connect(ctx)
	d.wg.Go(func() { d.eventLink.keepConnected(keepCtx) })
	return d, nil
}

func (o *Options) setDefaults() {
	o.URI = ResolveURI(o.URI)
	if o.Timeout <= 0 {
		o.Timeout = 5 * time.Second
	}
	if o.RunDir == "" {
		o.RunDir = defaultRunDir
	}
	if o.ProcDir == "" {
		o.ProcDir = "/proc"
	}
	if o.LogDir == "" {
		o.LogDir = DefaultLogDir
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

func (d *Libvirt) allPools() []*callPool {
	return []*callPool{d.listPool, d.domainPool, d.storagePool, d.counterPool, d.migratePool}
}

// LibraryVersion returns the version of the libvirt library, as major*1,000,000 +
// minor*1,000 + release, or ErrLibvirtMissing. It does not need libvirtd.
func LibraryVersion() (uint32, error) {
	v, err := libvirt.GetVersion()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrLibvirtMissing, err)
	}
	return v, nil
}

// registerCallbacks subscribes to changes of all domains, to the ends of their jobs, and to the
// passes of migrations. Xen does not know the last two.
func (d *Libvirt) registerCallbacks(c *watcher) error {
	for _, s := range []struct {
		name     string
		optional bool
		register func() (int, error)
	}{
		{"domain", false, func() (int, error) { return c.DomainEventLifecycleRegister(nil, d.onLifecycleEvent) }},
		{"job", true, func() (int, error) { return c.DomainEventJobCompletedRegister(nil, d.onJobCompleted) }},
		{"migration", true, func() (int, error) { return c.DomainEventMigrationIterationRegister(nil, d.onMigrationPass) }},
	} {
		id, err := s.register()
		if s.optional && hasErrorCode(err, libvirt.ERR_NO_SUPPORT) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s events: %w", s.name, err)
		}
		c.callbacks = append(c.callbacks, id)
	}
	return nil
}

var lifecycleKinds = map[libvirt.DomainEventType]platform.EventKind{
	libvirt.DOMAIN_EVENT_DEFINED: platform.EventDefined, libvirt.DOMAIN_EVENT_UNDEFINED: platform.EventUndefined,
	libvirt.DOMAIN_EVENT_STARTED: platform.EventStarted, libvirt.DOMAIN_EVENT_SUSPENDED: platform.EventSuspended,
	libvirt.DOMAIN_EVENT_RESUMED: platform.EventResumed, libvirt.DOMAIN_EVENT_STOPPED: platform.EventStopped,
	libvirt.DOMAIN_EVENT_CRASHED: platform.EventCrashed,
}

// onLifecycleEvent runs in libvirt's event loop and must not block.
func (d *Libvirt) onLifecycleEvent(_ *libvirt.Connect, dom *libvirt.Domain, ev *libvirt.DomainEventLifecycle) {
	out := platform.Event{Kind: lifecycleKinds[ev.Event]}
	if out.Kind == "" {
		out.Kind = platform.EventOther
	}
	out.ID, _ = dom.GetUUIDString()
	out.Name, _ = dom.GetName()
	d.changed.NoteChange(out.ID)
	switch {
	case out.ID == trialUUID:
		return
	case ev.Event == libvirt.DOMAIN_EVENT_SUSPENDED && ev.Detail == int(libvirt.DOMAIN_EVENT_SUSPENDED_MIGRATED),
		ev.Event == libvirt.DOMAIN_EVENT_STOPPED && ev.Detail == int(libvirt.DOMAIN_EVENT_STOPPED_MIGRATED),
		ev.Event == libvirt.DOMAIN_EVENT_RESUMED && ev.Detail == int(libvirt.DOMAIN_EVENT_RESUMED_MIGRATED):
		out.Detail = platform.ReasonMigrated
		if out.Kind == platform.EventSuspended {
			d.stopped.deliver(out.ID, struct{}{})
		}
	}

	d.noteExitRequest(out.ID, ev)
	if out.Kind == platform.EventStopped {
		out.Detail = cmp.Or(d.explainStop(out.ID, libvirt.DomainEventStoppedDetailType(ev.Detail)), out.Detail)
	}
	d.events.Emit(out)
}

// noteExitRequest remembers who has first asked a QEMU to exit. After a guest's shutdown, libvirt sends SIGTERM too.
func (d *Libvirt) noteExitRequest(id string, ev *libvirt.DomainEventLifecycle) {
	switch ev.Event {
	case libvirt.DOMAIN_EVENT_SHUTDOWN:
		d.exitRequests.LoadOrStore(id, libvirt.DomainEventShutdownDetailType(ev.Detail))
	case libvirt.DOMAIN_EVENT_STARTED, libvirt.DOMAIN_EVENT_RESUMED: // libvirt may reboot a guest by a shutdown and a reset
		d.exitRequests.Delete(id)
	}
}

// explainStop returns the detail of an EventStopped, or "" if it has none.
func (d *Libvirt) explainStop(id string, cause libvirt.DomainEventStoppedDetailType) string {
	_, isOwnKill := d.killed.LoadAndDelete(id)
	request, _ := d.exitRequests.LoadAndDelete(id)

	switch {
	case isOwnKill:
		return ""
	case cause == libvirt.DOMAIN_EVENT_STOPPED_SHUTDOWN && request == libvirt.DOMAIN_EVENT_SHUTDOWN_HOST:
		return platform.DetailTerminated
	case cause == libvirt.DOMAIN_EVENT_STOPPED_SHUTDOWN, cause == libvirt.DOMAIN_EVENT_STOPPED_DESTROYED:
		return platform.ReasonShutdown
	case cause == libvirt.DOMAIN_EVENT_STOPPED_FAILED, cause == libvirt.DOMAIN_EVENT_STOPPED_CRASHED:
		return platform.ReasonCrashed // also for an incoming migration that is aborted
	}
	return ""
}

// Events returns the channel of events, for one consumer. If the consumer is too slow,
// events are dropped and an EventLost follows.
func (d *Libvirt) Events() <-chan platform.Event { return d.events.Events() }

// Connected reports whether the driver is connected to libvirtd, and why not.
func (d *Libvirt) Connected() (bool, error) {
	err := d.eventLink.checkConnected()
	return err == nil, err
}

// Hanging returns the number of calls that timed out and have not returned.
func (d *Libvirt) Hanging() int {
	n := 0
	for _, p := range d.allPools() {
		n += p.CountHanging()
	}
	return n
}

// Close closes the connections, and waits for a short time for calls to return. It does
// not wait for migrations, which go on without the driver. The error is always nil.
func (d *Libvirt) Close() error {
	d.closeOnce.Do(d.closeAll)
	return nil
}

func (d *Libvirt) closeAll() {
	d.stop()
	d.wg.Wait()
	d.eventLink.close()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, p := range d.allPools() {
		p.CloseIdle()
		if p != d.migratePool && !p.Shut(ctx) {
			d.o.Logger.Warn("closing while calls to libvirt hang", "hanging", d.Hanging())
			return
		}
	}
}

package tunnel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/libvirt/compression"
	"headroom/agent/libvirt/hypervisor"
	"headroom/mesh"
	"headroom/planner"
)

const (
	// leaseInterval is how often an open tunnel asks whether its lease still lives.
	leaseInterval = time.Second
	// idleLimit ends a tunnel through which nothing is sent. libvirt sends a sign of life
	// every five seconds.
	idleLimit = 2 * time.Minute
	// A copy may take copyGrace, and what its memory and disks take at slowestCopy. Otherwise a
	// host could keep the others from sending VMs.
	copyGrace   = time.Hour
	slowestCopy = 8 // MiB/s
	// memoryPause is longer than the pauses of a copy that advances.
	memoryPause = 500 * time.Millisecond
	// maxRequest bounds the request for a stream.
	maxRequest = 4 << 10
)

// ErrNoLease says that a host may not send a VM, or not any more.
var ErrNoLease = errors.New("there is no lease for this migration")

// Destination connects the tunnels of other hosts with this host's libvirtd and QEMU.
type Destination struct {
	// FindLease returns what was agreed for a lease. The error wraps ErrNoLease unless the
	// lease lives and belongs to that host, VM and attempt.
	FindLease func(ctx context.Context, from planner.HostID, vm planner.VMID,
		attempt planner.Attempt, lease planner.LeaseID) (hypervisor.Arrival, error)
	// Admit records that the VM of a lease comes in now, or refuses it. It lets a VM in once for
	// each lease.
	Admit func(ctx context.Context, from planner.HostID, vm planner.VMID, attempt planner.Attempt, lease planner.LeaseID) error
	// GuardSpace is asked before so many bytes go to the disks of a VM, if it is not nil. An error ends the copy.
	GuardSpace func(vm planner.VMID, bytes int) error
	// IsAwaited reports whether libvirt still waits for a VM that was coming in.
	IsAwaited func(ctx context.Context, vm planner.VMID) (bool, error)
	// DestroyRest destroys what the hypervisor keeps of a VM that did not arrive, if libvirt has
	// lost it.
	DestroyRest func(ctx context.Context, vm string) error
	// Compression reads compressed streams; nil: they are refused. NoteCompression gets what it has saved in a copy.
	Compression     *compression.Service
	NoteCompression func(vm planner.VMID, bytes, saved uint64)
	// Folder and Transport are as in Source.
	Folder    string
	Transport hypervisor.Transport
	Logger    *slog.Logger

	mu      sync.Mutex
	tunnels map[planner.VMID]*tunnel // guarded by mu
}

// tunnel is an open tunnel of another host. It lives as long as its control connection.
type tunnel struct {
	from     mesh.HostID
	ask      request // for the control connection
	dataPath string
	diskPath string // "" if no disks are copied
	ctx      context.Context
	stop     context.CancelCauseFunc
	cleared  chan struct{} // closed when it has ended and left nothing
	conns    atomic.Int32  // for memory and disks
	usedAt   atomic.Int64  // since started, in nanoseconds
	memoryAt atomic.Int64  // the same for the last bytes of memory; 0: none have come
	received compression.Totals
	started  time.Time
	limit    time.Duration // of the whole migration
}

func newTunnel(from mesh.HostID, ask request, limit time.Duration) *tunnel {
	t := &tunnel{from: from, ask: ask, cleared: make(chan struct{}), started: time.Now(), limit: limit}
	t.ctx, t.stop = context.WithCancelCause(context.Background())
	return t
}

func (t *tunnel) touch() { t.usedAt.Store(int64(time.Since(t.started))) }

func (t *tunnel) touchMemory() {
	t.touch()
	t.memoryAt.Store(t.usedAt.Load())
}

// IsMemoryStalled reports whether the memory of an incoming VM has stopped coming, as while its source flushes the disks.
// For any other cause, the source soon ends the tunnel.
func (d *Destination) IsMemoryStalled() bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, t := range d.tunnels {
		memoryAt := time.Duration(t.memoryAt.Load())
		if memoryAt > 0 && time.Since(t.started)-memoryAt > memoryPause {
			return true
		}
	}

	return false
}

// Accept answers a request for a stream: it is a mesh.StreamHandler.
func (d *Destination) Accept(ctx context.Context, from mesh.HostID, body []byte) (func(mesh.Stream) error, error) {
	var ask request
	if len(body) > maxRequest {
		return nil, errors.New("the request is too long")
	}
	if err := json.Unmarshal(body, &ask); err != nil {
		return nil, fmt.Errorf("decode the request: %w", err)
	}
	arrival, err := d.findLease(ctx, from, ask)
	if err != nil {
		return nil, err
	}
	if !ask.Control {
		return d.acceptData(from, ask)
	}
	path, err := dataPath(d.Folder, arrival.Name, ask.Attempt)
	if err != nil {
		return nil, err
	}
	disks := ""
	if len(arrival.CopiedDisks()) > 0 {
		if disks, err = diskPath(d.Folder, arrival.Name, ask.Attempt); err != nil {
			return nil, err
		}
	}
	if err := PrepareDir(d.Folder, d.Transport.StateFolder); err != nil {
		return nil, err
	}
	return func(s mesh.Stream) error {
		t := newTunnel(from, ask, copyLimit(&arrival))
		t.dataPath, t.diskPath = path, disks
		defer t.stop(nil)
		defer d.removeTunnel(t)
		if err := d.addTunnel(t); err != nil {
			return err
		}
		if d.Transport.Tunnelled {
			s = compressStream(s, nil) // only answers go this way
		}
		defer d.noteCompression(t)
		return d.serveControl(t, s, arrival)
	}, nil
}

func (d *Destination) noteCompression(t *tunnel) {
	if saved := t.received.Saved(); saved > 0 {
		d.NoteCompression(t.ask.VM, t.received.Plain(), saved)
	}
}

func copyLimit(a *hypervisor.Arrival) time.Duration {
	size := a.MemoryMiB
	for _, disk := range a.CopiedDisks() {
		size += float64(disk.Image.Size) / (1 << 20)
	}
	return copyGrace + time.Duration(size/slowestCopy)*time.Second
}

// addTunnel refuses a second tunnel for a lease. It ends the tunnel of an earlier lease of the VM, and
// waits until nothing of that migration is left: the hypervisor takes a VM in once at a time.
func (d *Destination) addTunnel(t *tunnel) error {
	d.mu.Lock()
	old := d.tunnels[t.ask.VM]
	if old != nil && old.ask == t.ask {
		d.mu.Unlock()
		return fmt.Errorf("VM %s is coming in already", t.ask.VM)
	}
	if d.tunnels == nil {
		d.tunnels = map[planner.VMID]*tunnel{}
	}
	d.tunnels[t.ask.VM] = t
	d.mu.Unlock()
	if old == nil {
		return nil
	}
	old.stop(ErrNoLease)
	select {
	case <-old.cleared:
		return nil
	case <-time.After(clearLimit):
		return fmt.Errorf("an earlier migration of VM %s has not ended after %v", t.ask.VM, clearLimit)
	}
}

func (d *Destination) removeTunnel(t *tunnel) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.tunnels[t.ask.VM] == t {
		delete(d.tunnels, t.ask.VM)
	}
	close(t.cleared)
}

func (d *Destination) findLease(ctx context.Context, from mesh.HostID, ask request) (hypervisor.Arrival, error) {
	return d.FindLease(ctx, planner.HostID(from), ask.VM, ask.Attempt, ask.Lease)
}

// serveControl connects the source's libvirtd with this host's.
func (d *Destination) serveControl(t *tunnel, s mesh.Stream, a hypervisor.Arrival) error {
	if err := t.removeSockets(); err != nil {
		return fmt.Errorf("socket of an earlier migration: %w", err)
	}
	defer func() {
		if err := t.removeSockets(); err != nil {
			d.Logger.Warn("the socket of a migration is not removed", "err", err)
		}
	}()
	libvirtd, err := dialUnix(d.Transport.Sockets...)
	if err != nil {
		return fmt.Errorf("connect to this host's libvirtd: %w", err)
	}
	defer libvirtd.Close()
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		d.watchLease(t)
	}()
	defer func() { <-watched }()
	defer t.stop(nil)
	defer context.AfterFunc(t.ctx, func() { _, _ = s.Close(), libvirtd.Close() })()

	f := filter{name: a.Name, driverURI: d.driverURI(), checkVM: a.CheckDescription, checkCookie: a.CheckCookie,
		admit: func() error { return d.Admit(t.ctx, planner.HostID(t.from), t.ask.VM, t.ask.Attempt, t.ask.Lease) }}
	if d.Transport.Tunnelled {
		d.noteArrival(t, &f)
	} else {
		f.dataURI = dataURI(t.dataPath)
	}
	if t.diskPath != "" {
		f.disksURI = dataURI(t.diskPath)
		for _, disk := range a.CopiedDisks() {
			f.disks = append(f.disks, disk.Target)
		}
	}
	err = relay(s, libvirtd,
		func(to io.Writer, _ io.Reader) error { return f.copyCalls(to, s, t.touch) },
		func(to io.Writer, from io.Reader) error { return copyBytes(to, from, t.touch) })
	if f.prepared != 0 && !f.finished {
		if err := d.cancelArrival(context.WithoutCancel(t.ctx), arrival{VM: t.ask.VM, Name: a.Name}, t.notePath()); err != nil {
			d.warnOfRest(err)
		}
	}
	cause := context.Cause(t.ctx)
	if f.finished && errors.Is(cause, ErrNoLease) {
		return nil // libvirtd at the source waits for the end of QEMU, and has no more to say
	}
	if cause != nil {
		return fmt.Errorf("migration of %s: %w", a.Name, cause)
	}
	if errors.Is(err, errRefused) {
		return fmt.Errorf("migration of %s: %w", a.Name, err)
	}
	if err != nil {
		d.Logger.Info("the control connection of a migration broke", "vm", a.Name, "err", err)
	}
	return nil
}

func (d *Destination) driverURI() string { return d.Transport.Scheme + ":///system" }

func (t *tunnel) notePath() string { return t.dataPath + arrivalSuffix }

// noteArrival lets the filter keep a note while the memory of a VM comes in.
func (d *Destination) noteArrival(t *tunnel, f *filter) {
	admit := f.admit
	f.admit = func() error {
		if err := admit(); err != nil {
			return err
		}
		return arrival{VM: t.ask.VM, Name: f.name}.writeNote(t.notePath())
	}
	f.end = func() error { return removeFile(t.notePath()) }
}

// removeSockets removes the sockets on which QEMU listens. It does not do that itself.
func (t *tunnel) removeSockets() error {
	err := removeFile(t.dataPath)
	if t.diskPath != "" {
		err = errors.Join(err, removeFile(t.diskPath))
	}
	return err
}

// watchLease ends the tunnel when its lease has ended, or when it is idle.
func (d *Destination) watchLease(t *tunnel) {
	tick := time.NewTicker(leaseInterval)
	defer tick.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-tick.C:
		}
		if time.Since(t.started)-time.Duration(t.usedAt.Load()) > idleLimit {
			t.stop(fmt.Errorf("nothing was sent for %v", idleLimit))
		}
		if time.Since(t.started) > t.limit {
			t.stop(fmt.Errorf("the copy has taken more than %v", t.limit))
		}
		if _, err := d.findLease(t.ctx, t.from, t.ask); errors.Is(err, ErrNoLease) {
			t.stop(err)
		}
	}
}

// acceptData accepts a connection for the memory or the disks of a VM whose control connection
// is open.
func (d *Destination) acceptData(from mesh.HostID, ask request) (func(mesh.Stream) error, error) {
	d.mu.Lock()
	t := d.tunnels[ask.VM]
	d.mu.Unlock()
	forDisks, isCompressed := ask.Disks, ask.IsCompressed
	ask.Control, ask.Disks, ask.IsCompressed = true, false, false
	if t == nil || t.from != from || t.ask != ask {
		return nil, fmt.Errorf("no migration of VM %s has begun here", ask.VM)
	}
	path := t.dataPath
	if forDisks {
		path = t.diskPath
	}
	if path == "" {
		return nil, fmt.Errorf("the lease of VM %s is not for its disks", ask.VM)
	}
	if isCompressed && d.Compression == nil {
		return nil, compression.ErrDisabled
	}
	if t.conns.Add(1) > maxConns {
		t.conns.Add(-1)
		return nil, fmt.Errorf("a migration has more than %d connections", maxConns)
	}
	// The source opens its next stream after this one is accepted, so QEMU gets its connections
	// in their order.
	qemu, err := dialUnix(path)
	if err != nil {
		t.conns.Add(-1)
		return nil, fmt.Errorf("connect to the incoming VM: %w", err)
	}
	unwatch := context.AfterFunc(t.ctx, func() { _ = qemu.Close() }) // also if the stream breaks now
	return func(s mesh.Stream) error {
		if isCompressed {
			s = d.Compression.Decompress(s, &t.received)
		}
		defer t.conns.Add(-1)
		defer unwatch()
		defer qemu.Close()
		defer context.AfterFunc(t.ctx, func() { _ = s.Close() })()
		back := func(to io.Writer, from io.Reader) error { return copyBytes(to, from, t.touch) }
		forth := func(to io.Writer, from io.Reader) error {
			if forDisks && d.GuardSpace != nil {
				to = meteredWriter{to, func(bytes int) error { return d.GuardSpace(ask.VM, bytes) }}
			}
			if !forDisks {
				return copyBytes(to, from, t.touchMemory)
			}
			return back(to, from)
		}
		if err := relay(s, qemu, forth, back); err != nil {
			d.Logger.Debug("a connection of a migration broke", "vm", ask.VM, "err", err)
		}
		return nil
	}, nil
}

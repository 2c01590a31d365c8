package tunnel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"sync"
	"sync/atomic"

	"headroom/agent/libvirt/compression"
	"headroom/agent/libvirt/hypervisor"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// maxConns is how many connections a migration may have for its memory: QEMU opens one, and
// with parallel connections one more for each. For disks it opens one for each.
const maxConns = 65

// Source opens tunnels to other hosts.
type Source struct {
	// OpenStream is that of the mesh.
	OpenStream func(ctx context.Context, to mesh.HostID, kind string, request []byte) (mesh.Stream, error)
	// DropCopy is that of hypervisor.Libvirt. It is used if Transport.Tunnelled.
	DropCopy func(ctx context.Context, vm string) error
	// Folder has the sockets: DefaultFolder.
	Folder    string
	Transport hypervisor.Transport
	// IsReachable reports whether the agent of a host answers. If it is nil, a route does not watch its destination.
	IsReachable func(ctx context.Context, host mesh.HostID) bool
	// Compression is for memory and disks; nil: they are sent as they are.
	Compression *compression.Session
}

// Route is how one migration reaches its destination.
type Route struct {
	// ControlURI and DataURI are the URIs for libvirt. DataURI is "" if the memory travels in
	// the control connection, and DisksURI if no disks are copied.
	ControlURI, DataURI, DisksURI string

	source        *Source
	to            mesh.HostID
	ctx           context.Context // ends with Close
	stop          context.CancelFunc
	dataCtx       context.Context // also ends with CloseData
	stopData      context.CancelFunc
	memoryCtx     context.Context // ends only with DiscardMemory
	stopMemory    context.CancelFunc
	quiet         idleTimer // since the destination's last sign of life
	listeners     []*net.UnixListener
	wg            sync.WaitGroup
	sent          atomic.Uint64
	hasSentMemory atomic.Bool
	isPrepared    atomic.Bool
	pendingWrites atomic.Int64
	pacer         diskPacer

	mu     sync.Mutex
	err    error                  // why the first connection failed; guarded by mu
	server *fakeServer            // guarded by mu
	disks  map[*diskActivity]bool // guarded by mu
}

// Open makes the sockets of a migration, with one for disks if these are copied too. Nothing is
// sent before libvirt connects.
func (s *Source) Open(e negotiate.StartMigration, vmName string, withDisks bool) (*Route, error) {
	data, err := dataPath(s.Folder, vmName, e.Attempt)
	if err != nil {
		return nil, err
	}
	if err := PrepareDir(s.Folder, s.Transport.StateFolder); err != nil {
		return nil, err
	}
	control := filepath.Join(s.Folder, string(e.VM))
	r := &Route{ControlURI: controlURI(s.Transport.Scheme, control), source: s, to: mesh.HostID(e.To)}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.dataCtx, r.stopData = context.WithCancel(r.ctx)
	r.memoryCtx, r.stopMemory = context.WithCancel(context.Background())
	r.disks = map[*diskActivity]bool{}
	r.pacer.bytesPerSecond, r.pacer.pacedBytes = e.Tuning.DiskSpeed, e.Tuning.PacedBytes
	ask := request{VM: e.VM, Attempt: e.Attempt, Lease: e.Lease, IsCompressed: s.Compression != nil}
	if !s.Transport.Tunnelled {
		r.DataURI = dataURI(data)
		err = r.listen(data, ask, maxConns)
	}
	if err == nil && withDisks {
		err = r.listenForDisks(ask, vmName, e.Attempt)
	}
	if err == nil {
		ask.Control, ask.IsCompressed = true, false
		err = r.listen(control, ask, 1)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	if s.IsReachable != nil && !s.Transport.Tunnelled { // a fakeServer has its own limit
		limit := memorySilenceLimit
		if withDisks {
			limit = mirrorSilenceLimit
		}
		r.wg.Go(func() { r.watchDestination(limit) })
	}
	return r, nil
}

func (r *Route) listenForDisks(ask request, vmName string, attempt planner.Attempt) error {
	path, err := diskPath(r.source.Folder, vmName, attempt)
	if err != nil {
		return err
	}
	r.DisksURI, ask.Disks = dataURI(path), true
	return r.listen(path, ask, maxConns)
}

func controlURI(scheme, path string) string {
	return scheme + "+unix:///system?" + url.Values{"socket": {path}}.Encode()
}

func dataURI(path string) string { return (&url.URL{Scheme: "unix", Path: path}).String() }

// listen forwards the connections to a socket, at most limit at a time.
func (r *Route) listen(path string, ask request, limit int) error {
	if err := removeFile(path); err != nil {
		return fmt.Errorf("socket of an earlier migration: %w", err)
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return fmt.Errorf("socket of the migration: %w", err)
	}
	r.listeners = append(r.listeners, l) // Close removes the file
	if err := shareSocket(path, 0o660, r.source.Transport.StateFolder); err != nil {
		return err
	}
	r.wg.Go(func() {
		open := make(chan struct{}, limit)
		for {
			conn, err := l.AcceptUnix()
			if err != nil {
				return // closed
			}
			select {
			case open <- struct{}{}:
			default:
				_ = conn.Close() // nobody waits for the error
				continue
			}
			// One after the other: before version 8.0, QEMU knows its connections by their order.
			stream, err := r.source.OpenStream(r.ctx, r.to, StreamKind, ask.encode())
			r.wg.Go(func() {
				defer func() { <-open }()
				defer conn.Close()
				switch {
				case ask.Control && r.source.Transport.Tunnelled:
					r.forwardMessages(string(ask.VM), conn, stream, err)
				case err != nil:
					r.noteError(err)
				default:
					r.noteError(r.forwardBytes(ask, conn, stream))
				}
			})
		}
	})
	return nil
}

// forwardBytes copies what comes on a connection to the destination, and back.
func (r *Route) forwardBytes(ask request, conn *net.UnixConn, stream mesh.Stream) error {
	defer stream.Close()
	ctx := r.dataCtx
	if ask.Control {
		ctx = r.ctx
	} else {
		r.isPrepared.Store(true)
	}
	// The local end comes first: closing a stream can wait for the other host.
	defer context.AfterFunc(ctx, func() { _, _ = conn.Close(), stream.Close() })()
	if !ask.Control && !ask.Disks {
		defer context.AfterFunc(r.memoryCtx, func() { _ = stream.DiscardUnsent() })() // it fails only if the stream is closed
	}
	var disk diskActivity
	if ask.Disks {
		defer r.watchDisk(&disk)()
	}
	count := func(bytes int) error {
		r.sent.Add(uint64(bytes))
		switch {
		case ask.Disks:
			disk.unanswered.Add(int64(bytes))
			return r.pacer.wait(ctx, bytes)
		case !ask.Control:
			r.hasSentMemory.Store(true)
			r.pacer.liftLimit() // the memory follows the disks
			r.quiet.reset()     // it gets no replies, but stops when the send buffer is full
		}
		return nil
	}
	noteReply := func() {
		r.quiet.reset()
		disk.unanswered.Store(0)
	}
	back := func(to io.Writer, from io.Reader) error { return copyBytes(to, from, noteReply) }
	forth := func(to io.Writer, from io.Reader) error {
		return copyBytes(meteredWriter{watchedWriter{to, &r.pendingWrites}, count}, from, func() {})
	}
	return relay(conn, r.compress(ask, stream), forth, back)
}

func (r *Route) compress(ask request, stream mesh.Stream) mesh.Stream {
	switch {
	case !ask.IsCompressed:
		return stream
	case ask.Disks:
		return r.source.Compression.CompressDisks(stream)
	}
	return r.source.Compression.CompressMemory(stream)
}

// BytesSent returns what has gone to the destination so far. It is 0 if the memory travels in the control connection.
func (r *Route) BytesSent() uint64 { return r.sent.Load() }

// HasSentMemory reports whether QEMU has begun to send the memory, which follows the disks.
func (r *Route) HasSentMemory() bool { return r.hasSentMemory.Load() }

// IsPrepared reports whether the destination has begun to take disks or memory.
func (r *Route) IsPrepared() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isPrepared.Load() || r.server != nil && r.server.hasStreamed.Load()
}

func (r *Route) noteError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil && r.dataCtx.Err() == nil {
		r.err = err
	}
}

// Close ends all connections and removes the sockets. It returns why the first connection of
// the migration failed, if one has: libvirt only knows that it ended.
func (r *Route) Close() error {
	r.stop()
	for _, l := range r.listeners {
		if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			r.noteError(err)
		}
	}
	r.wg.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.server != nil {
		return errors.Join(r.err, r.server.failure())
	}
	return r.err
}

package tunnel

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
	"headroom/internal/guestspec"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const vmID = "00000000-0000-4000-8000-000000000001"

// hosts are a source and a destination with a libvirtd that repeats what it hears.
type hosts struct {
	t           *testing.T
	source      Source
	destination *Destination
	leaseEnded  atomic.Bool
	closed      atomic.Bool  // no VM is admitted
	powerless   atomic.Bool  // the destination does not answer any more
	admitted    atomic.Int32 // VMs
	withDisks   bool         // the VM brings a disk along
	heard       chan []byte  // all that libvirtd got on a connection
	dropped     chan string  // VMs whose copy the source has thrown away
	cleared     chan string  // VMs of which the destination has destroyed the rest
	served      chan error   // for each stream that the destination has served
	wg          sync.WaitGroup
}

func newHosts(t *testing.T, uri string) *hosts {
	t.Helper()
	dir, err := os.MkdirTemp("", "tunnel") // that of t is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	h := &hosts{t: t, heard: make(chan []byte, 8), served: make(chan error, 8), dropped: make(chan string, 8), cleared: make(chan string, 8)}
	transport := hypervisor.TransportOf(uri)
	transport.Sockets = []string{filepath.Join(dir, "absent"), filepath.Join(dir, "libvirtd")}
	if transport.StateFolder != "" {
		transport.StateFolder = dir
	}
	drop := func(_ context.Context, vm string) error { h.dropped <- vm; return nil }
	h.source = Source{OpenStream: h.openStream, DropCopy: drop, Folder: filepath.Join(dir, "s"), Transport: transport}
	h.destination = &Destination{FindLease: h.findLease, Admit: h.admit, IsAwaited: forgotten, DestroyRest: h.destroyRest,
		Folder: filepath.Join(dir, "d"), Transport: transport, Logger: slog.New(slog.DiscardHandler)}
	l := listen(t, transport.Sockets[1])
	h.wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			h.wg.Go(func() {
				defer conn.Close()
				var got bytes.Buffer
				_, _ = io.Copy(conn, io.TeeReader(conn, &got)) // ends with the connection
				h.heard <- got.Bytes()
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		h.wg.Wait()
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return h
}

// awaitedOnce returns an IsAwaited for a libvirtd that forgets the VM when it is told to.
func awaitedOnce() func(context.Context, planner.VMID) (bool, error) {
	var asked atomic.Int32
	return func(_ context.Context, vm planner.VMID) (bool, error) { return vm == vmID && asked.Add(1) == 1, nil }
}

func (h *hosts) destroyRest(_ context.Context, vm string) error {
	h.cleared <- vm
	return nil
}

func forgotten(context.Context, planner.VMID) (bool, error) { return false, nil }

func listen(t *testing.T, path string) net.Listener {
	t.Helper()
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func (h *hosts) admit(_ context.Context, _ planner.HostID, vm planner.VMID, _ planner.Attempt, _ planner.LeaseID) error {
	if vm != vmID || h.closed.Load() {
		return errors.New("this host takes no VM")
	}
	if h.admitted.Add(1) > 1 {
		return errors.New("the lease was used")
	}
	return nil
}

func (h *hosts) findLease(_ context.Context, from planner.HostID, vm planner.VMID,
	attempt planner.Attempt, lease planner.LeaseID) (hypervisor.Arrival, error) {
	if from != "source" || vm != vmID || attempt != 7 || lease != "lease" || h.leaseEnded.Load() {
		return hypervisor.Arrival{}, ErrNoLease
	}
	a := hypervisor.Arrival{ID: vmID, Name: "web", MemoryMiB: 1024}
	if h.withDisks {
		a.Disks = []platform.Disk{{Target: "vda", Source: "/images/web", Image: &guestspec.Image{Format: guestspec.FormatRaw, Size: 1 << 20}}}
	}
	return a, nil
}

// openStream takes the place of the mesh.
func (h *hosts) openStream(ctx context.Context, _ mesh.HostID, kind string, request []byte) (mesh.Stream, error) {
	serve, err := h.destination.Accept(ctx, "source", request)
	if err != nil {
		return nil, err
	}
	if kind != StreamKind {
		h.t.Errorf("stream of kind %q", kind)
	}
	ends, err := newStream()
	if err != nil {
		return nil, err
	}
	h.wg.Go(func() {
		defer ends[1].Close()
		h.served <- serve(localStream{ends[1]})
	})
	return &stream{localStream: localStream{ends[0]}, hosts: h}, nil
}

// localStream delivers each write at once.
type localStream struct{ *net.UnixConn }

func (localStream) DiscardUnsent() error { return nil }

// Backlog pretends that the link is slow.
func (localStream) Backlog() (unsent, buffer int) { return 1 << 20, 1 << 20 }

// stream is the source's end of a stream.
type stream struct {
	localStream
	hosts   *hosts
	limited atomic.Bool // writes have a deadline
}

func (s *stream) SetWriteDeadline(at time.Time) error {
	s.limited.Store(!at.IsZero())
	return s.UnixConn.SetWriteDeadline(at)
}

func (s *stream) Write(b []byte) (int, error) {
	if !s.hosts.powerless.Load() {
		return s.UnixConn.Write(b)
	}
	if !s.limited.Load() {
		s.hosts.t.Error("the source would wait for ever")
	}
	return 0, os.ErrDeadlineExceeded
}

// newStream returns both ends of a stream.
func newStream() (ends [2]*net.UnixConn, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return ends, err
	}
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "stream")
		c, err := net.FileConn(f)
		if err := errors.Join(err, f.Close()); err != nil {
			return ends, err
		}
		ends[i] = c.(*net.UnixConn)
	}
	return ends, nil
}

// open opens the route of a migration, and libvirt's connection.
func (h *hosts) open(lease planner.LeaseID) (*Route, *net.UnixConn) {
	h.t.Helper()
	r, err := h.source.Open(negotiate.StartMigration{VM: vmID, To: "destination", Attempt: 7, Lease: lease}, "web", h.withDisks)
	if err != nil {
		h.t.Fatal(err)
	}
	return r, dial(h.t, filepath.Join(h.source.Folder, vmID))
}

func dial(t *testing.T, path string) *net.UnixConn {
	t.Helper()
	c, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// exchange sends calls to libvirtd, which must come back.
func (h *hosts) exchange(control *net.UnixConn, calls []byte) {
	h.t.Helper()
	if _, err := control.Write(calls); err != nil {
		h.t.Fatal(err)
	}
	if _, err := io.ReadFull(control, make([]byte, len(calls))); err != nil {
		h.t.Fatalf("libvirtd's answers do not come back: %v", err)
	}
}

// call encodes a call: numbers have four bytes, texts their length and padding.
func call(procedure Procedure, parts ...any) []byte {
	b := binary.BigEndian.AppendUint32(nil, 0)
	for _, p := range append([]any{ProgramRemote, 1, int(procedure), 0, 7, 0}, parts...) {
		switch p := p.(type) {
		case int:
			b = binary.BigEndian.AppendUint32(b, uint32(p))
		case string:
			b = binary.BigEndian.AppendUint32(b, uint32(len(p)))
			b = append(append(b, p...), make([]byte, -len(p)&3)...)
		}
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)))
	return b
}

const (
	qemuURI     = "qemu:///system"
	xenURI      = "xen:///system"
	description = "<domain type='kvm'><name>web</name><uuid>" + vmID + "</uuid><memory unit='MiB'>1024</memory></domain>"
	cookie      = "<qemu-migration><name>web</name></qemu-migration>\x00"
	flags       = flagLive | flagPeer2Peer | flagPaused
)

func (h *hosts) dataPath() string { return h.destination.Folder + "/7.tunnelmigrate.dest.web" }

func (h *hosts) prepare() []byte {
	return call(ProcPrepare, 2, paramURI, 7, "unix://"+h.dataPath(), paramDescription, 7, description, cookie, flags)
}

// TestTunnel migrates: calls and memory arrive, and nothing is left afterwards.
func TestTunnel(t *testing.T) {
	h := newHosts(t, qemuURI)
	r, control := h.open("lease")
	if want := "qemu+unix:///system?socket="; !strings.HasPrefix(r.ControlURI, want) || r.DataURI != "unix://"+h.source.Folder+"/7.tunnelmigrate.dest.web" {
		t.Errorf("URIs %s and %s", r.ControlURI, r.DataURI)
	}
	finish := call(ProcFinish, 1, paramName, 7, "web", cookie, flags, 0)
	calls := bytes.Join([][]byte{call(ProcOpen, 1, qemuURI, 0), h.prepare(), finish}, nil)
	h.exchange(control, calls)

	if h.destination.IsMemoryStalled() {
		t.Error("the memory is stalled before its copy")
	}

	qemu := listen(t, h.dataPath())
	defer qemu.Close()
	memory := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	for range 3 { // parallel connections
		data := dial(t, strings.TrimPrefix(r.DataURI, "unix://"))
		go func() {
			_, _ = data.Write(memory) // the reader notices what is missing
			_ = data.CloseWrite()
		}()
		conn, err := qemu.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); err != nil || !bytes.Equal(got, memory) {
			t.Errorf("%d bytes of %d arrive: %v", len(got), len(memory), err)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}

	time.Sleep(memoryPause + 50*time.Millisecond)
	if !h.destination.IsMemoryStalled() {
		t.Error("the destination may stop while its source sends nothing")
	}

	if err := control.Close(); err != nil {
		t.Error(err)
	}
	if got := <-h.heard; !bytes.Equal(got, calls) {
		t.Errorf("libvirtd got %d bytes, want %d", len(got), len(calls))
	}
	if err := r.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	if left, err := os.ReadDir(h.source.Folder); err != nil || len(left) > 0 {
		t.Errorf("sockets are left: %v, %v", left, err)
	}
}

// TestConnectionsKeepTheirOrder serves the second connection of a copy before the first. QEMU
// before version 8.0 takes the connection that comes first for the main one.
func TestConnectionsKeepTheirOrder(t *testing.T) {
	h := newHosts(t, qemuURI)
	r, control := h.open("lease")
	calls := append(call(ProcOpen, 1, qemuURI, 0), h.prepare()...)
	h.exchange(control, calls)
	qemu := listen(t, h.dataPath())
	defer qemu.Close()
	var serve [2]func(mesh.Stream) error
	for i := range serve {
		var err error
		ask := request{VM: vmID, Attempt: 7, Lease: "lease"}
		if serve[i], err = h.destination.Accept(t.Context(), "source", ask.encode()); err != nil {
			t.Fatal(err)
		}
	}
	var conns [2]net.Conn
	for i := range serve {
		n := len(serve) - 1 - i
		ends, err := newStream()
		if err != nil {
			t.Fatal(err)
		}
		h.wg.Go(func() {
			defer ends[1].Close()
			if err := serve[n](localStream{ends[1]}); err != nil {
				t.Error(err)
			}
		})
		if _, err := ends[0].Write([]byte{byte(n)}); err != nil {
			t.Fatal(err)
		}
		defer ends[0].Close()
		if conns[i], err = qemu.Accept(); err != nil {
			t.Fatal(err)
		}
		defer conns[i].Close()
	}
	for i, conn := range conns {
		got := make([]byte, 1)
		if _, err := io.ReadFull(conn, got); err != nil || int(got[0]) != i {
			t.Errorf("QEMU's connection %d is the source's connection %d, %v", i, got[0], err)
		}
	}
	if err := errors.Join(control.Close(), r.Close()); err != nil {
		t.Error(err)
	}
}

// streamData encodes a piece of the data that a call has announced.
func streamData(procedure Procedure, data []byte) []byte {
	b := call(procedure)
	binary.BigEndian.PutUint32(b[16:], uint32(kindStream))
	b = append(b, data...)
	binary.BigEndian.PutUint32(b, uint32(len(b)))
	return b
}

// TestTunnelOfXen sends the memory in the control connection, more of it than calls may have,
// and not before the call that announces it.
func TestTunnelOfXen(t *testing.T) {
	h := newHosts(t, xenURI)
	const flags = flags | flagTunnelled
	prepare := call(ProcPrepareTunnel, 1, paramDescription, 7, description, "<libxl-migration><name>web</name></libxl-migration>\x00", flags)
	piece := streamData(ProcPrepareTunnel, make([]byte, maxMessage/2))
	r, control := h.open("lease")
	if want := "xen+unix:///system?socket="; !strings.HasPrefix(r.ControlURI, want) || r.DataURI != "" {
		t.Errorf("URIs %q and %q", r.ControlURI, r.DataURI)
	}
	finish := call(ProcFinish, 1, paramName, 7, "web", "", flags, 0)
	pieces := maxControl/len(piece) + 2
	go func() { // the reader notices what is missing
		_, _ = control.Write(prepare)
		for range pieces {
			_, _ = control.Write(piece)
		}
		_, _ = control.Write(finish)
	}()
	if n, err := io.CopyN(io.Discard, control, int64(len(prepare)+pieces*len(piece)+len(finish))); err != nil {
		t.Errorf("only %d bytes pass: %v", n, err)
	}
	if err := errors.Join(control.Close(), <-h.served, r.Close()); err != nil {
		t.Error(err)
	}
	<-h.heard
	if len(h.dropped) > 0 {
		t.Error("the memory of a VM that has moved would be thrown away")
	}

	if n := h.admitted.Load(); n != 1 {
		t.Errorf("the agent was asked %d times whether the VM may come in", n)
	}
	h.closed.Store(true)

	for name, calls := range map[string][]byte{
		"memory before the call":      piece,
		"memory of another call":      append(bytes.Clone(prepare), streamData(209, nil)...),
		"no admission":                prepare,
		"memory in another way":       call(ProcPrepare, 1, paramDescription, 7, description, "", flags),
		"memory from another address": call(ProcPrepareTunnel, 2, paramDescription, 7, description, paramURI, 7, "", "", flags),
	} {
		r, control := h.open("lease")
		if _, err := control.Write(calls); err != nil {
			t.Fatal(err)
		}
		if err := control.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(control) // only calls are answered
		_ = r.Close()
		if err := <-h.served; !errors.Is(err, errRefused) {
			t.Errorf("%s: %v", name, err)
		}
		<-h.heard
	}
}

// TestDestinationOfXenDies loses the destination while the memory is sent. libvirt can send
// the rest, and then learns that the migration has failed.
func TestDestinationOfXenDies(t *testing.T) {
	for name, end := range map[string]func(*hosts, *Route){
		"lease ended": func(h *hosts, _ *Route) { h.leaseEnded.Store(true); <-h.served },
		"cancelled":   func(h *hosts, r *Route) { r.Cancel(); <-h.served },
		"no power":    func(h *hosts, _ *Route) { h.powerless.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHosts(t, xenURI)
			const flags = flags | flagTunnelled
			r, control := h.open("lease")
			prepare := call(ProcPrepareTunnel, 1, paramDescription, 7, description, "", flags)
			piece := streamData(ProcPrepareTunnel, make([]byte, 1<<16))
			binary.BigEndian.PutUint32(piece[24:], uint32(statusContinue))
			h.exchange(control, append(prepare, piece...))
			end(h, r)

			last := streamData(ProcPrepareTunnel, nil)
			finish := call(ProcFinish, 1, paramName, 7, "web", "", flags, 0)
			for range 100 { // more than the buffers of the sockets hold
				if _, err := control.Write(piece); err != nil {
					t.Fatalf("libvirt cannot send the rest: %v", err)
				}
			}
			if _, err := control.Write(append(last, finish...)); err != nil {
				t.Fatal(err)
			}
			if m, err := readMessage(control, maxMessage, nil); err != nil || m.Kind != kindStream || m.Status != statusOK {
				t.Errorf("the end of the memory is answered by %+v, %v", m, err)
			}
			m, err := readMessage(control, maxMessage, nil)
			if err != nil || m.Procedure != ProcFinish || m.Status != statusError {
				t.Errorf("the migration does not fail: %+v, %v", m, err)
			}
			if why := errorText(m); !strings.Contains(why, "migration has failed") {
				t.Errorf("it fails with %q", why)
			}
			if err := control.Close(); err != nil {
				t.Error(err)
			}
			if err := r.Close(); err == nil {
				t.Error("nobody learns why")
			}
			<-h.heard
			h.expectCancel() // libvirtd there is told on a new connection
		})
	}
}

// TestLibvirtGivesUp lets libvirt end the connection before all memory is sent, as it does when the
// network is cut. It has stopped reading its own copy then.
func TestLibvirtGivesUp(t *testing.T) {
	h := newHosts(t, xenURI)
	r, control := h.open("lease")
	h.exchange(control, call(ProcPrepareTunnel, 1, paramDescription, 7, description, "", flags|flagTunnelled))
	if err := control.Close(); err != nil {
		t.Fatal(err)
	}
	if vm := <-h.dropped; vm != vmID {
		t.Errorf("the copy of VM %s is thrown away", vm)
	}
	<-h.served
	_ = r.Close()
	<-h.heard
	h.expectCancel()
}

// expectCancel checks that libvirtd hears of a VM that does not come, and that nothing is left of it.
func (h *hosts) expectCancel() {
	h.t.Helper()
	if vm := <-h.cleared; vm != vmID {
		h.t.Errorf("the rest of VM %s is destroyed", vm)
	}
	heard := bytes.NewReader(<-h.heard)
	for {
		m, err := readMessage(heard, maxMessage, nil)
		if err != nil {
			h.t.Fatalf("libvirtd keeps the rest of the VM: %v", err)
		}
		if m.Procedure != ProcFinish {
			continue
		}
		if f, err := decodeFinish(m.Args); err != nil || !f.Cancelled || f.Params[paramName] != "web" {
			h.t.Errorf("the last call is %+v, %v", f, err)
		}
		return
	}
}

// TestNextAgentCancelsArrival kills the agent of the destination while a VM comes in.
func TestNextAgentCancelsArrival(t *testing.T) {
	const flags = flags | flagTunnelled
	prepare := call(ProcPrepareTunnel, 1, paramDescription, 7, description, "", flags)
	finish := call(ProcFinish, 1, paramName, 7, "web", "", flags, 0)
	for name, tt := range map[string]struct{ complete, forgotten bool }{
		"the memory comes in":         {},
		"libvirtd has started again":  {forgotten: true},
		"all memory has come in here": {complete: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHosts(t, xenURI)
			r, control := h.open("lease")
			h.exchange(control, prepare)
			if tt.complete {
				h.exchange(control, finish)
			}
			next := &Destination{Folder: h.destination.Folder + "2", Transport: h.destination.Transport, Logger: h.destination.Logger,
				IsAwaited: awaitedOnce(), DestroyRest: h.destroyRest}
			if tt.forgotten {
				_, _ = next.IsAwaited(t.Context(), vmID)
			}
			// The next agent finds the files as they are now.
			if err := os.CopyFS(next.Folder, os.DirFS(h.destination.Folder)); err != nil {
				t.Fatal(err)
			}
			_, _ = control.Close(), r.Close()
			<-h.served
			<-h.heard
			if !tt.complete {
				h.expectCancel() // by this agent, which was not killed after all
			}

			if err := next.CancelArrivals(t.Context()); err != nil {
				t.Fatal(err)
			}
			switch {
			case tt.forgotten:
				<-h.cleared // libvirtd was killed too
			case !tt.complete:
				h.expectCancel()
			}
			if left, err := os.ReadDir(next.Folder); err != nil || len(left) > 0 {
				t.Errorf("these files are left: %v, %v", left, err)
			}
			if len(h.heard) > 0 {
				t.Error("libvirtd is told of a VM that it does not await")
			}
		})
	}
}

// TestForeignCalls sends what is no part of the migration. It does not reach libvirtd, the
// caller gets the reason, and the connection ends.
func TestForeignCalls(t *testing.T) {
	h := newHosts(t, qemuURI)
	uri := "unix://" + h.dataPath()
	prepare := func(uri, xml, cookie string, flags int, more ...any) []byte {
		parts := append([]any{2 + len(more)/3, paramURI, 7, uri, paramDescription, 7, xml}, more...)
		return call(ProcPrepare, append(parts, cookie, flags)...)
	}
	other := strings.Replace(description, "0001<", "0002<", 1)
	for name, c := range map[string]struct {
		call []byte
		want string
	}{
		"destroy a VM":          {call(12, "db"), "not part of a migration"},
		"older prepare":         {call(211), "not part of a migration"},
		"memory of Xen's kind":  {call(ProcPrepareTunnel, 1, paramDescription, 7, description, cookie, flags), "run the same"},
		"another libvirtd":      {call(ProcOpen, 1, "qemu+ssh://other/system", 0), "qemu+ssh"},
		"memory over TCP":       {prepare("tcp:0.0.0.0:49152", description, cookie, flags), "tcp:"},
		"an open port":          {prepare(uri, description, cookie, flags, "listen_address", 7, "0.0.0.0"), "listen_address"},
		"another VM":            {prepare(uri, other, cookie, flags), "the lease is for web"},
		"another VM, in cookie": {prepare(uri, description, "<qemu-migration>"+other+"</qemu-migration>", flags), "the lease is for web"},
		"a copy that runs":      {prepare(uri, description, cookie, flagLive|flagPeer2Peer), "before headroom allows it"},
		"copied disks":          {prepare(uri, description, cookie, flags|1<<6), "flags 0x40"},
		"no description":        {call(ProcPrepare, 1, paramURI, 7, uri, cookie, flags), "does not describe"},
		"finish another VM":     {call(ProcFinish, 1, paramName, 7, "db", cookie, flags, 0), "not of web"},
		"nonsense":              {call(ProcPrepare, 99), "malformed"},
	} {
		t.Run(name, func(t *testing.T) {
			r, control := h.open("lease")
			// The second call does not pass either.
			if _, err := control.Write(append(c.call, call(ProcClose)...)); err != nil {
				t.Fatal(err)
			}
			if err := control.CloseWrite(); err != nil {
				t.Fatal(err)
			}
			answer, err := io.ReadAll(control)
			if err != nil || !bytes.Contains(answer, []byte(c.want)) {
				t.Errorf("answer %q, %v; want %q", answer, err, c.want)
			}
			if got := <-h.heard; len(got) > 0 {
				t.Errorf("libvirtd got %q", got)
			}
			_ = r.Close() // it says that the connection ended
			if err := <-h.served; !errors.Is(err, errRefused) {
				t.Errorf("the mesh cannot count it: %v", err)
			}
		})
	}
}

// TestOneMigrationPerLease: the protocol lets a VM in once, and the second try does not reach
// libvirtd.
func TestOneMigrationPerLease(t *testing.T) {
	h := newHosts(t, qemuURI)
	r, control := h.open("lease")
	if _, err := control.Write(append(h.prepare(), h.prepare()...)); err != nil {
		t.Fatal(err)
	}
	if err := control.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if answer, err := io.ReadAll(control); err != nil || !bytes.Contains(answer, []byte("the lease was used")) {
		t.Errorf("answer %q, %v", answer, err)
	}
	if got := <-h.heard; !bytes.Equal(got, h.prepare()) {
		t.Errorf("libvirtd got %d bytes, want one call of %d", len(got), len(h.prepare()))
	}
	_ = r.Close() // it says that the connection ended
}

// TestNoLeaseNoTunnel tries to open a tunnel without a lease, and lets a lease end.
func TestNoLeaseNoTunnel(t *testing.T) {
	h := newHosts(t, qemuURI)
	r, control := h.open("other")
	if _, err := io.ReadAll(control); err != nil {
		t.Error(err)
	}
	if err := r.Close(); !errors.Is(err, ErrNoLease) {
		t.Errorf("another lease: %v", err)
	}

	r, control = h.open("lease")
	h.exchange(control, h.prepare())
	if _, err := h.destination.Accept(t.Context(), "thief", request{VM: vmID, Attempt: 7, Lease: "lease"}.encode()); !errors.Is(err, ErrNoLease) {
		t.Errorf("another host: %v", err)
	}
	h.leaseEnded.Store(true)
	if err := control.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(control); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is open although its lease has ended")
	}
	_ = r.Close() // it says that the connection ended
}

// TestLeaseEndsWithItsMigration lets the lease end after libvirt's last call. The connection may
// still be open then, and that is no offence.
func TestLeaseEndsWithItsMigration(t *testing.T) {
	for _, finished := range []bool{true, false} {
		h := newHosts(t, qemuURI)
		r, control := h.open("lease")
		calls := h.prepare()
		if finished {
			calls = append(calls, call(ProcFinish, 1, paramName, 7, "web", cookie, flags, 0)...)
		}
		h.exchange(control, calls)
		h.leaseEnded.Store(true)
		if err := <-h.served; errors.Is(err, ErrNoLease) == finished {
			t.Errorf("libvirt has finished %t: %v", finished, err)
		}
		_ = r.Close() // it says that the connection ended
	}
}

// TestNextMigrationWaits begins a migration while the rest of an earlier one is cleared up. Xen would
// refuse a second VM of that name.
func TestNextMigrationWaits(t *testing.T) {
	for name, isCleared := range map[string]bool{"cleared": true, "libvirtd does not answer": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &Destination{}
				first := newTunnel("source", request{VM: vmID, Attempt: 1}, time.Hour)
				if err := d.addTunnel(first); err != nil {
					t.Fatal(err)
				}
				if err := d.addTunnel(newTunnel("source", first.ask, time.Hour)); err == nil {
					t.Error("a lease has two tunnels")
				}
				second, added := newTunnel("source", request{VM: vmID, Attempt: 2}, time.Hour), make(chan error, 1)
				go func() { added <- d.addTunnel(second) }()
				synctest.Wait()
				if err := context.Cause(first.ctx); !errors.Is(err, ErrNoLease) {
					t.Errorf("the first tunnel ends with %v", err)
				}
				if len(added) > 0 {
					t.Error("the second migration begins before the first has ended")
				}
				if isCleared {
					d.removeTunnel(first)
				}
				if err := <-added; (err == nil) != isCleared {
					t.Errorf("the second migration: %v", err)
				}
			})
		})
	}
}

// TestMemoryFirst sends memory before libvirt has connected.
func TestMemoryFirst(t *testing.T) {
	h := newHosts(t, qemuURI)
	_, err := h.destination.Accept(t.Context(), "source", request{VM: vmID, Attempt: 7, Lease: "lease"}.encode())
	if err == nil || !strings.Contains(err.Error(), "no migration") {
		t.Errorf("error %v", err)
	}
}

// TestEndlessCopy: a source that copies for ever loses its place.
func TestEndlessCopy(t *testing.T) {
	large := hypervisor.Arrival{MemoryMiB: 48 << 10, Disks: []platform.Disk{{}, {Image: &guestspec.Image{Size: 16 << 30}}}}
	if got := copyLimit(&large); got != copyGrace+8192*time.Second {
		t.Errorf("64 GiB may take %v", got)
	}
	h := newHosts(t, qemuURI)
	tt := newTunnel("source", request{VM: vmID, Attempt: 7, Lease: "lease"}, time.Hour)
	tt.started = tt.started.Add(-2 * time.Hour)
	tt.touch()
	h.destination.watchLease(tt)
	if err := context.Cause(tt.ctx); err == nil || !strings.Contains(err.Error(), "more than 1h") {
		t.Errorf("the tunnel ended with %v", err)
	}
}

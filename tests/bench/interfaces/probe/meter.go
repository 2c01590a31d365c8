package probe

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"headroom/agent"
	"headroom/mesh"
	"headroom/tests/bench/runner"
)

// Cost is what the client and all agents together spend on a request or a start.
type Cost struct {
	Name       string
	CPUSeconds float64
	// PeerCPUSeconds is the part of CPUSeconds in which other hosts answer the asked one.
	PeerCPUSeconds float64
	AllocatedBytes uint64
	// Calls and MeshBytes are between hosts, and SocketBytes between the client and the agents.
	Calls       int64
	MeshBytes   int64
	SocketBytes int64
	// OutputBytes is the size of the page, or of what the command prints.
	OutputBytes int64
	// PlanSteps is only set for Plan.
	PlanSteps int
}

// meter counts the traffic of all hosts.
type meter struct {
	calls, meshBytes, socketBytes, outputBytes atomic.Int64

	askedHost atomic.Pointer[string]
	peerTime  atomic.Int64 // a time.Duration

	// turns has a byte for each measurement, and costs gets its result.
	turns    io.Reader
	costs    io.Writer
	profiler *profiler
	liveHeap uint64 // after the last collection between two requests
}

// takeTurn reports the cost to which measure adds.
func (m *meter) takeTurn(name string, measure func(*Cost)) Cost {
	synctest.Wait()

	if _, err := m.turns.Read(make([]byte, 1)); err != nil {
		log.Fatalf("wait for the turn: %v", err)
	}

	cost := Cost{Name: name}
	measure(&cost)

	if err := json.NewEncoder(m.costs).Encode(cost); err != nil {
		log.Fatalf("report a cost: %v", err)
	}

	return cost
}

func (m *meter) measureWork(name string, work func()) Cost {
	return m.takeTurn(name, func(cost *Cost) {
		defer m.profiler.begin(name)()

		m.addWork(cost, work)
	})
}

// addWork includes what work has left to other goroutines.
func (m *meter) addWork(cost *Cost, work func()) {
	var before, after runtime.MemStats

	synctest.Wait()

	for _, counter := range []*atomic.Int64{&m.calls, &m.meshBytes, &m.socketBytes, &m.outputBytes, &m.peerTime} {
		counter.Store(0)
	}

	runtime.ReadMemStats(&before)

	began := runner.CPUTime()

	work()
	synctest.Wait()

	cost.CPUSeconds += (runner.CPUTime() - began).Seconds()

	runtime.ReadMemStats(&after)

	cost.PeerCPUSeconds += time.Duration(m.peerTime.Load()).Seconds()
	cost.AllocatedBytes += after.TotalAlloc - before.TotalAlloc
	cost.Calls += m.calls.Load()
	cost.MeshBytes += m.meshBytes.Load()
	cost.SocketBytes += m.socketBytes.Load()
	cost.OutputBytes += m.outputBytes.Load()
}

// collectGarbage keeps that of earlier requests from starting a collection, which would drown a small request.
func (m *meter) collectGarbage() {
	var stats runtime.MemStats

	runtime.ReadMemStats(&stats)

	if stats.HeapAlloc > m.liveHeap+m.liveHeap/3 {
		runtime.GC()
		runtime.ReadMemStats(&stats)
		m.liveHeap = stats.HeapAlloc
	}
}

type meteredMesh struct {
	agent.Mesh
	meter *meter
	host  string
}

// Handle implements agent.Mesh.
func (m meteredMesh) Handle(method string, handle mesh.Handler) {
	m.Mesh.Handle(method, func(ctx context.Context, from mesh.HostID, body []byte) ([]byte, error) {
		if asked := m.meter.askedHost.Load(); asked == nil || *asked == m.host {
			return handle(ctx, from, body)
		}

		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		began := readThreadTime()
		defer func() { m.meter.peerTime.Add(readThreadTime() - began) }()

		return handle(ctx, from, body)
	})
}

func readThreadTime() (nanoseconds int64) {
	var used unix.Timespec

	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used) // every Linux has this clock

	return used.Nano()
}

// Call implements agent.Mesh.
func (m meteredMesh) Call(ctx context.Context, to mesh.HostID, method string, body []byte) ([]byte, error) {
	answer, err := m.Mesh.Call(ctx, to, method, body)
	m.meter.calls.Add(1)
	m.meter.meshBytes.Add(int64(len(body) + len(answer)))

	return answer, err
}

type meteredListener struct {
	net.Listener
	meter *meter
}

// Accept implements net.Listener.
func (l meteredListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	return meteredConn{conn, l.meter}, nil
}

type meteredConn struct {
	net.Conn
	meter *meter
}

// Write implements net.Conn.
func (c meteredConn) Write(data []byte) (int, error) {
	c.meter.socketBytes.Add(int64(len(data)))
	return c.Conn.Write(data)
}

// profiler writes CPU profiles. Its goroutine runs outside virtual time, until the program ends.
type profiler struct {
	names chan string
	done  chan struct{}
}

// startProfiler returns nil without a directory.
func startProfiler(dir string) *profiler {
	if dir == "" {
		return nil
	}

	p := &profiler{names: make(chan string), done: make(chan struct{})}
	go p.writeProfiles(dir)

	return p
}

func (p *profiler) writeProfiles(dir string) {
	for name := range p.names {
		file, err := os.Create(filepath.Join(dir, strings.NewReplacer("/", "_", " ", "_").Replace(name)+".pprof"))
		if err == nil {
			err = pprof.StartCPUProfile(file)
		}

		if err != nil {
			log.Fatal(err)
		}

		p.done <- struct{}{}

		<-p.names
		pprof.StopCPUProfile()
		file.Close()

		p.done <- struct{}{}
	}
}

func (p *profiler) begin(name string) (end func()) {
	toggle := func() {
		if p != nil {
			p.names <- name

			<-p.done
		}
	}
	toggle()

	return toggle
}

package proxmox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/history/historytest"
	"headroom/mesh/meshtest"
	"headroom/planner"
	"headroom/tests/proxmox/judge"
	"headroom/tests/testutil"
)

// simulatedLinkSpeed is that of 10 Gbit/s, in bytes/s.
const simulatedLinkSpeed = 1.1e9

// simulation is the mock without a lab: whole agents with the real driver run in this process, in virtual time.
// The guests and the nodes' kernels are simulated, and the API answers at once. Cluster.Agents is nil.
type simulation struct {
	*Cluster
	t     *testing.T
	hosts map[string]*simulatedNode
	// operator is connected to the first node that is up.
	operator *api.Client
	agentLog io.Writer
	// editOptions changes the parts of the agents that start from now on, and wrapAPI their way to the API; nil: nothing does.
	editOptions func(*agent.Options)
	wrapAPI     func(node string, direct http.RoundTripper) http.RoundTripper
	network     meshtest.Network
}

type simulatedNode struct {
	kernel    *kernel
	mesh      *meshtest.Node
	store     historytest.Recorder
	journal   historytest.Journal
	boots     int
	socket    atomic.Pointer[http.Transport]
	stopAgent func()
}

// simulate calls play with an empty cluster of version 9, whose token has the guide's privileges. play starts the agents.
func simulate(t *testing.T, nodes []judge.Node, play func(*simulation)) {
	synctest.Test(t, func(t *testing.T) {
		s := &simulation{Cluster: &Cluster{state: newState(), dir: t.TempDir()}, t: t, hosts: map[string]*simulatedNode{}, agentLog: io.Discard}
		s.machines = simulatedMachines{s}
		s.operator = api.NewOperatorClient(api.Operator{Name: "operator"}, s.dialAgent)
		s.ctx, s.close = context.WithCancel(context.Background())
		seesStorage(&s.state)
		s.rrdAge = 2 * time.Hour // a month would cost more than all the rest
		for _, n := range nodes {
			k := &kernel{t: t, root: filepath.Join(s.dir, n.Name), memoryMiB: n.MemoryMiB, processes: map[int]*simulatedProcess{}}
			k.writeFile("etc/headroom/proxmox.token", token)
			k.writeSockets()
			s.nodes = append(s.nodes, n.Name)
			s.hardware[n.Name] = hardware{cores: judge.NodeCores, threads: judge.NodeCores, memoryMiB: n.MemoryMiB}
			s.hosts[n.Name] = &simulatedNode{kernel: k, mesh: s.network.Add(n.Name), stopAgent: func() {}}
		}
		s.managing.Go(s.runHA)
		s.managing.Go(s.runKernels)
		defer s.shutDown()
		time.Sleep(time.Microsecond) // so that no agent samples at the instant of a tick
		play(s)
	})
}

func (s *simulation) shutDown() {
	for _, n := range s.hosts {
		n.stopAgent()
	}
	s.close()
	s.managing.Wait()
	s.working.Wait()
	time.Sleep(2 * time.Minute) // for the timers of connections
	if wrong := s.SchemaErrors(); len(wrong) > 0 {
		s.t.Errorf("a request that the API does not know: %s", wrong[0])
	}
}

func (s *simulation) runKernels() {
	for s.ctx.Err() == nil {
		time.Sleep(kernelTick)
		for _, n := range s.hosts {
			s.change(n.kernel.advance)
		}
	}
}

// startAgents returns when all guests have forecasts.
func (s *simulation) startAgents() {
	for _, name := range s.nodes {
		s.startAgent(name)
	}
	time.Sleep(2 * time.Minute)
}

// startAgent uses the default settings, but for a short warm-up, one sample in ten seconds and one forecast in thirty.
func (s *simulation) startAgent(name string) {
	n, cfg := s.hosts[name], config.Default()
	cfg.Agent.Mode, cfg.Agent.DataDir = "advise", n.kernel.root
	cfg.Sampling.Interval, cfg.Planner.Bandwidth = config.DurationOf(kernelTick), simulatedLinkSpeed
	cfg.Forecast.Warmup, cfg.Forecast.BootTime = 6, config.DurationOf(0)
	cfg.Forecast.Step, cfg.Forecast.Horizon = config.DurationOf(30*time.Second), 4
	listener, client := testutil.ListenInMemory()
	options := agent.Options{Config: cfg, ID: planner.HostID(n.mesh.Self()), Name: name, Version: "test", Listener: listener,
		Sampler: n.kernel, Host: n.kernel, Switch: bootedMachine(n.boots), Mesh: n.mesh, Store: &n.store, Journal: &n.journal,
		Logger: slog.New(slog.NewTextHandler(s.agentLog, nil)).With("node", name), Random: rand.New(rand.NewPCG(1, uint64(name[len(name)-1])))}

	var transport http.RoundTripper = directTransport{s.newHandler(name)}
	if s.wrapAPI != nil {
		transport = s.wrapAPI(name, transport)
	}
	options.SimulateProxmox(n.kernel.root, transport)
	if s.editOptions != nil {
		s.editOptions(&options)
	}

	a, err := agent.New(options)
	if err != nil {
		s.t.Fatal(err)
	}
	n.mesh.Join()
	n.socket.Store(client.Transport.(*http.Transport))
	ctx, cancel := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if err := a.Run(ctx); err != nil {
			s.t.Errorf("agent of %s: %v", name, err)
		}
	})
	n.stopAgent = sync.OnceFunc(func() {
		n.socket.Store(nil)
		cancel()
		running.Wait()
		n.mesh.Leave()
	})
}

func (s *simulation) clientOf(node string) *api.Client {
	client, _ := s.operator.At(node) // only that of a local socket cannot
	return client
}

func (s *simulation) dialAgent(ctx context.Context, nameOrID string) (net.Conn, error) {
	for _, name := range s.nodes {
		n := s.hosts[name]
		isMeant := nameOrID == "" || nameOrID == name || nameOrID == string(n.mesh.Self())
		if socket := n.socket.Load(); isMeant && socket != nil {
			return socket.DialContext(ctx, "", "")
		}
	}
	return nil, errors.New("connection refused")
}

// cutPower fails a node with its agent.
func (s *simulation) cutPower(name string) {
	s.hosts[name].mesh.SetCutOff(true) // so that the agent has no last word
	s.change(func() { s.failNode(name) })
	s.hosts[name].stopAgent()
	s.hosts[name].mesh.Fail()
}

// cutNetwork leaves a node running, with its agent.
func (s *simulation) cutNetwork(name string) {
	s.hosts[name].mesh.SetCutOff(true)
	s.change(func() { s.cutOffNode(name) })
}

// rebootNode takes a node's guests, agent and vote.
func (s *simulation) rebootNode(name string) {
	s.hosts[name].stopAgent()
	s.change(func() {
		s.offline[name] = true
		s.stopGuestsOn(name)
	})
	time.Sleep(time.Minute)
	s.change(func() { s.offline[name] = false })
	s.hosts[name].boots++
	s.startAgent(name)
}

// directTransport calls a handler without a connection.
type directTransport struct{ handler http.Handler }

func (d directTransport) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	defer func() {
		if cause := recover(); cause == http.ErrAbortHandler {
			err = io.ErrUnexpectedEOF
		} else if cause != nil {
			panic(cause)
		}
	}()
	recorder := httptest.NewRecorder()
	d.handler.ServeHTTP(recorder, r)
	return recorder.Result(), nil
}

// bootedMachine is a power.Switch that only has a boot ID.
type bootedMachine int

func (m bootedMachine) BootID() string                               { return fmt.Sprint(int(m)) }
func (bootedMachine) WhyStaysOn([]int) string                        { return "it is simulated" }
func (bootedMachine) ListPorts() []string                            { return nil }
func (bootedMachine) FindPendingReboot() string                      { return "" }
func (bootedMachine) SwitchOff(context.Context, time.Duration) error { return errors.ErrUnsupported }
func (bootedMachine) Wake(context.Context, []string, string, []string) error {
	return errors.ErrUnsupported
}

// simulatedMachines runs guests on simulated kernels.
type simulatedMachines struct{ *simulation }

func (s simulatedMachines) startVM(g *guest, node string, more ...string) (*process, error) {
	var args []string
	s.change(func() {
		g.removeBridge()
		args = []string{"kvm", "-smbios", fmt.Sprint("type=1,", g.config["smbios1"]), "-cpu", fmt.Sprint(g.config["cpu"])}
	})
	return s.hosts[node].kernel.startProcess(g, s.inventPID(), strings.Join(append(args, more...), "\x00")), nil
}

func (s simulatedMachines) startContainer(g *guest) (*process, error) {
	g.removeBridge()
	return s.hosts[g.node].kernel.startProcess(g, s.inventPID(), ""), nil
}

// removeBridge disconnects a guest, because the driver would look for its bridge on the real machine.
func (g *guest) removeBridge() {
	g.config["net0"] = strings.Replace(fmt.Sprint(g.config["net0"]), ",bridge=vmbr0", "", 1)
}

func (s simulatedMachines) copyMemory(t *task, _, _ *process, socket string, _ float64) error {
	const speed = simulatedLinkSpeed / (1 << 20)
	var total float64
	s.change(func() { total = float64(s.guests[t.vmid].memoryMiB) })
	s.writeLog(t, "start migrate command to unix:%s", socket)
	for sent := 0.0; sent < total; sent += speed {
		if s.writeLog(t, "migration active, transferred %.1f MiB of %.1f MiB VM-state, %.1f MiB/s", sent, total, speed) {
			return errors.New("online migrate failure - interrupted by signal")
		}
		time.Sleep(time.Second)
	}
	s.writeLog(t, "average migration speed: %.1f MiB/s - downtime 40 ms", speed)
	s.writeLog(t, "migration status: completed")
	return nil
}

func (simulatedMachines) resumeVM(*process) error { return nil }

// Package cluster runs agents on the hosts of a lab (package lab), for the demo and the
// end-to-end tests. It does what an operator would do, with the built program: it creates keys
// and certificates, writes configurations, installs libvirt's hook and starts the agents
// with the user, groups and capabilities of the packaged unit.
// Package simcluster does the same for simulated hosts.
//
// New prepares the hosts of a lab. Node.Start starts an agent; Stop and Kill end it and wait
// for it. Taking the lab down ends the agents too.
//
// Of the agent's packages it must import only agent/api, because the tests are about the
// program.
package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
)

// Name is the name of the cluster.
const Name = "demo"

// Cluster is a lab with an agent on every host.
type Cluster struct {
	Lab   *lab.Lab
	Nodes []*Node
	bin   string
	pki   string // folder of the certificate authority and the gossip key
}

// Node is one host's agent.
type Node struct {
	Host   *lab.Host
	Client *api.Client
	// Program is the path of headroom on this host. Change it only while the agent does not run.
	Program string
	// Wrapper is a command through which root runs the program, for example to give it other mounts.
	Wrapper []string
	// Service has the privileges of the agent's next start.
	Service Service

	dir string

	mu   sync.Mutex
	cmd  *exec.Cmd     // nil when not running; guarded by mu
	done chan struct{} // closed when cmd has ended; guarded by mu
}

// New creates keys, certificates and configurations for the hosts of l, and installs libvirt's
// hook. bin is the path of the headroom program.
func New(ctx context.Context, l *lab.Lab, bin string) (*Cluster, error) {
	bin, err := filepath.Abs(bin)
	if err != nil {
		return nil, fmt.Errorf("binary: %w", err)
	}
	c := &Cluster{Lab: l, bin: bin, pki: filepath.Join(l.Host(0).Dir(), "pki")}
	if err := runProgram(ctx, bin, "cert", "ca", "--dir", c.pki, "--cluster", Name); err != nil {
		return nil, err
	}
	if err := runProgram(ctx, bin, "cert", "key", "--out", filepath.Join(c.pki, "gossip.key")); err != nil {
		return nil, err
	}
	for _, h := range l.Hosts() {
		n, err := c.newNode(ctx, h)
		if err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, n)
	}
	if err := c.Configure("advise", nil); err != nil {
		return nil, err
	}
	return c, c.forEachNode(func(n *Node) error { return n.installHook(ctx, l) })
}

// installHook installs libvirt's hook, and restarts libvirtd if necessary.
func (n *Node) installHook(ctx context.Context, l *lab.Lab) error {
	out, err := n.Headroom(ctx, "hook", "install", "--config", n.configPath(), "--json")
	if err != nil {
		return err
	}
	var r struct {
		Restart bool `json:"restart_libvirtd"`
	}
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		return fmt.Errorf("hook install printed %q: %w", out, err)
	}
	if !r.Restart {
		return nil
	}
	return errors.Join(l.KillLibvirtd(ctx, n.Host), n.Host.StartLibvirtd(ctx))
}

func (c *Cluster) newNode(ctx context.Context, h *lab.Host) (*Node, error) {
	dir := filepath.Join(h.Dir(), "agent")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("agent folder: %w", err)
	}
	if err := runProgram(ctx, c.bin, "cert", "host", "--dir", c.pki, "--out", dir, "--id", h.MachineID(), "--name", h.Name(), "--ip", h.Addr()); err != nil {
		return nil, err
	}
	for _, name := range []string{"gossip.key", "ca.pem"} {
		b, err := os.ReadFile(filepath.Join(c.pki, name))
		if err != nil {
			return nil, fmt.Errorf("copy %s: %w", name, err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			return nil, fmt.Errorf("copy %s: %w", name, err)
		}
	}
	service, err := ReadService()
	if err != nil {
		return nil, err
	}
	return &Node{Host: h, dir: dir, Program: c.bin, Service: service, Client: api.NewClient(filepath.Join(dir, "s"))}, nil
}

func runProgram(ctx context.Context, bin string, args ...string) error {
	if out, err := exec.CommandContext(ctx, bin, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("headroom %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// AuthorityDir returns the folder with the key of the cluster's CA.
func (c *Cluster) AuthorityDir() string { return c.pki }

// Credentials returns the path of the operator certificate that IssueCredentials writes.
func (c *Cluster) Credentials() string { return filepath.Join(c.pki, "operator.pem") }

// IssueCredentials issues an operator certificate. The agents must be running.
func (c *Cluster) IssueCredentials(ctx context.Context) error {
	first := c.Nodes[0].Host
	_, err := first.Exec(ctx, c.bin, "cert", "operator", "lab", "--force", "--dir", c.pki, "--host", first.Addr()+":7947", "--out", c.Credentials())
	return err
}

// Dir returns the folder with the agent's configuration, log and data.
func (n *Node) Dir() string { return n.dir }

// Socket returns the path of the agent's socket.
func (n *Node) Socket() string { return filepath.Join(n.dir, "s") }

// Log returns the path of the agent's log.
func (n *Node) Log() string { return filepath.Join(n.dir, "agent.log") }

// Configure writes the configuration of every agent. They forecast one minute and decide every
// second. extra replaces settings; its keys are such as "planner.high", its values TOML.
func (c *Cluster) Configure(mode string, extra map[string]string) error {
	join := make([]string, len(c.Nodes))
	for i, n := range c.Nodes {
		join[i] = fmt.Sprintf("%q", n.Host.Addr()+":7946")
	}
	for _, n := range c.Nodes {
		text := renderTOML(n.defaultSettings(mode, strings.Join(join, ", ")), extra)
		if err := os.WriteFile(n.configPath(), []byte(text), 0o600); err != nil {
			return fmt.Errorf("write configuration: %w", err)
		}
	}
	return nil
}

func (n *Node) configPath() string { return filepath.Join(n.dir, "headroom.toml") }

// Start starts the agent, and returns when it answers on its socket.
func (n *Node) Start(ctx context.Context) error { return n.StartUnder(ctx) }

// StartUnder is Start with another command, such as unshare, that runs as root before the agent.
func (n *Node) StartUnder(ctx context.Context, command ...string) error {
	log, err := os.OpenFile(n.Log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("agent log: %w", err)
	}
	defer log.Close()

	dropPrivileges, err := n.prepareService(ctx)
	if err != nil {
		return err
	}

	_, err = os.Stat(filepath.Join(n.dir, "data", "journal"))
	isFirstStart := err != nil

	agent := []string{n.Program, "agent", "--config", n.configPath()}
	cmd := n.Host.Command(context.WithoutCancel(ctx), slices.Concat(n.Wrapper, command, dropPrivileges, agent)...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the agent of %s: %w", n.Host.Name(), err)
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the agent's log says how it ended
		close(done)
	}()
	n.mu.Lock()
	n.cmd, n.done = cmd, done
	n.mu.Unlock()

	if err := n.awaitReady(ctx, done); err != nil || !isFirstStart {
		return err
	}
	return n.acceptUnmarked(ctx)
}

// acceptUnmarked makes the statement that a new cluster needs, unless the agent is standalone or of the last release.
func (n *Node) acceptUnmarked(ctx context.Context) error {
	_, err := n.Client.AcceptUnmarked(ctx, api.UnmarkedRequest{})
	if errors.Is(err, api.ErrConflict) || errors.Is(err, api.ErrNotFound) {
		return nil
	}
	return err
}

// PID returns that of the agent, which must be running.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cmd.Process.Pid
}

// startLimit is how long an agent may take to start.
const startLimit = time.Minute

// stopLimit is how long an agent may take to stop: it waits for its migrations.
const stopLimit = 150 * time.Second

func (n *Node) awaitReady(ctx context.Context, done <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if _, err := n.Client.Status(ctx); err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-done:
			return fmt.Errorf("the agent of %s ended: %s", n.Host.Name(), n.logTail())
		case <-ctx.Done():
			return fmt.Errorf("the agent of %s does not answer: %w: %s", n.Host.Name(), ctx.Err(), n.logTail())
		}
	}
}

// logTail returns the last lines of the agent's log.
func (n *Node) logTail() string {
	b, err := os.ReadFile(n.Log())
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}

// Stop ends the agent with SIGTERM, if it runs, and returns how long that took.
func (n *Node) Stop() (time.Duration, error) { return n.stopWith(syscall.SIGTERM) }

// Kill ends the agent with SIGKILL.
func (n *Node) Kill() error {
	_, err := n.stopWith(syscall.SIGKILL)
	return err
}

func (n *Node) stopWith(s syscall.Signal) (time.Duration, error) {
	n.mu.Lock()
	cmd, done := n.cmd, n.done
	n.cmd = nil
	n.mu.Unlock()
	if cmd == nil {
		return 0, nil
	}
	begun := time.Now()
	if err := cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return 0, fmt.Errorf("signal the agent of %s: %w", n.Host.Name(), err)
	}
	select {
	case <-done:
		return time.Since(begun), nil
	case <-time.After(stopLimit):
		_ = cmd.Process.Kill() // fails if it has ended meanwhile
		<-done
		return time.Since(begun), fmt.Errorf("the agent of %s did not stop on %v within %v", n.Host.Name(), s, stopLimit)
	}
}

// Start starts every agent.
func (c *Cluster) Start(ctx context.Context) error {
	return c.forEachNode(func(n *Node) error { return n.Start(ctx) })
}

// Stop stops every agent.
func (c *Cluster) Stop() error {
	return c.forEachNode(func(n *Node) error {
		_, err := n.Stop()
		return err
	})
}

// forEachNode calls fn for all nodes concurrently, and joins the errors.
func (c *Cluster) forEachNode(fn func(*Node) error) error {
	errs := make([]error, len(c.Nodes))
	var wg sync.WaitGroup
	for i, n := range c.Nodes {
		wg.Go(func() { errs[i] = fn(n) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// RemoveData deletes the data of all agents, which must not run.
func (c *Cluster) RemoveData() error {
	return c.forEachNode(func(n *Node) error { return os.RemoveAll(filepath.Join(n.dir, "data")) })
}

// Reset kills all agents, and starts them without their data in mode advise. extra is as for Configure.
func (c *Cluster) Reset(ctx context.Context, extra map[string]string) error {
	if err := errors.Join(c.Kill(), c.RemoveData(), c.Configure("advise", extra)); err != nil {
		return err
	}
	return c.Start(ctx)
}

// Kill ends every agent with SIGKILL.
func (c *Cluster) Kill() error { return c.forEachNode((*Node).Kill) }

// Node returns the node with the given host name.
func (c *Cluster) Node(name string) (*Node, error) {
	for _, n := range c.Nodes {
		if n.Host.Name() == name {
			return n, nil
		}
	}
	return nil, fmt.Errorf("host %q: %w", name, lab.ErrNotFound)
}

// Headroom runs a command of the headroom program on the host, and returns its standard output.
// The error contains its standard error.
func (n *Node) Headroom(ctx context.Context, args ...string) (string, error) {
	cmd := n.Host.Command(ctx, slices.Concat(n.Wrapper, []string{n.Program, "--socket", n.Socket()}, args)...)
	var errOut strings.Builder
	cmd.Stderr = &errOut
	out, err := cmd.Output()
	if err != nil {
		return string(out), fmt.Errorf("headroom %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(errOut.String()))
	}
	return string(out), nil
}

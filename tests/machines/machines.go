package machines

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// runDir is a folder of the group's mount namespace, in memory.
const runDir = "/run/machines"

// MaxMachines is the number of addresses that machines know.
const MaxMachines = 8

//go:embed namespace.sh
var namespaceScript string

// Group is a number of running machines on one network.
type Group struct {
	init     *exec.Cmd
	stdin    io.Closer
	machines []*Machine
}

// Available says what this machine lacks for running others; nil means nothing.
func Available() error {
	if os.Geteuid() != 0 {
		return errors.New("whole machines need root")
	}
	for _, program := range []string{"mmdebstrap", "mke2fs", "qemu-img", "ssh", "ssh-keygen", "nsenter", "ip"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("whole machines need %s: run `.ci/deps machines`", program)
		}
	}
	return nil
}

// Up starts machines hv1, hv2 and so on with these releases, and returns when libvirt
// answers on all of them. If it fails, nothing is left.
func Up(ctx context.Context, releases ...Release) (*Group, error) {
	if len(releases) == 0 || len(releases) > MaxMachines {
		return nil, fmt.Errorf("%d machines: want 1 to %d", len(releases), MaxMachines)
	}
	if err := Prepare(ctx, releases); err != nil {
		return nil, err
	}
	g, err := newGroup()
	if err != nil {
		return nil, err
	}
	for i, r := range releases {
		g.machines = append(g.machines, &Machine{group: g, Release: r, number: i + 1})
	}
	if err := g.forEach(ctx, func(ctx context.Context, m *Machine) error { return m.start(ctx) }); err != nil {
		return nil, errors.Join(err, g.Down())
	}
	return g, nil
}

// newGroup makes the namespaces.
func newGroup() (*Group, error) {
	cmd := exec.Command("bash", "-c", namespaceScript)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Setsid: true}
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("namespaces of the machines: %w", err)
	}
	g := &Group{init: cmd, stdin: in}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		return nil, errors.Join(fmt.Errorf("namespaces of the machines are not ready: %w", err), g.Down())
	}
	return g, nil
}

// ID tells groups apart for [Enter]. It is the process ID of the group's first process.
func (g *Group) ID() int { return g.init.Process.Pid }

// Down ends all machines at once.
func (g *Group) Down() error {
	err := g.stdin.Close()
	var exit *exec.ExitError
	if e := g.init.Wait(); e != nil && !errors.As(e, &exit) {
		err = errors.Join(err, e)
	}
	return err
}

// Wait returns when the machines have ended.
func (g *Group) Wait() error { return g.init.Wait() }

// Machine returns machine hvN, counted from 1. It panics if there is none.
func (g *Group) Machine(n int) *Machine { return g.machines[n-1] }

// Machines returns all machines in order.
func (g *Group) Machines() []*Machine { return append([]*Machine(nil), g.machines...) }

// Command returns a program of this machine that runs on the network of the group, where this machine has
// the address 10.77.0.1. Its paths must be absolute.
func (g *Group) Command(ctx context.Context, args ...string) *exec.Cmd {
	enter := []string{"--target", fmt.Sprint(g.init.Process.Pid), "--mount", "--net", "--pid", "--"}
	cmd := exec.CommandContext(ctx, "nsenter", append(enter, args...)...)
	// A killed ssh or QEMU may have children that hold its output open.
	cmd.WaitDelay = time.Second
	return cmd
}

// outsidePath returns the path by which a file below runDir is found outside the
// namespaces.
func (g *Group) outsidePath(name string) string {
	return filepath.Join(fmt.Sprintf("/proc/%d/root", g.init.Process.Pid), runDir, name)
}

// Install installs a Debian package on all machines, as apt does for a user.
func (g *Group) Install(ctx context.Context, deb string) error {
	return g.forEach(ctx, func(ctx context.Context, m *Machine) error {
		if err := m.CopyTo(ctx, deb, "/root/headroom.deb"); err != nil {
			return err
		}
		return m.RunQuietly(ctx, "apt-get install -y /root/headroom.deb")
	})
}

// forEach calls do for all machines at the same time, and returns the first error.
func (g *Group) forEach(ctx context.Context, do func(context.Context, *Machine) error) error {
	calls, ctx := errgroup.WithContext(ctx)
	for _, m := range g.machines {
		calls.Go(func() error { return do(ctx, m) })
	}
	return calls.Wait()
}

// lastLines returns the last lines of a text, for error messages.
func lastLines(text string, n int) string {
	all := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(all[max(0, len(all)-n):], "\n")
}

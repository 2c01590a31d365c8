package harm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
	"headroom/tests/lab/faults"
)

// moment is a moment of a migration.
type moment int

const (
	negotiating moment = iota // the agents have begun to talk
	copying                   // the VM's memory is being copied
	leaving                   // libvirt ends the VM at its source, and the copy does not run yet
	viewing                   // the copy runs, and libvirt at the source waits for a viewer that is asleep
)

// breakdowns are the situations in which something breaks while the VM moves.
var breakdowns = []situation{
	{name: "the source's agent is killed before the copy", at: negotiating, destroy: killAgents(0), repair: startAgents(0)},
	{name: "the source's agent is killed during the copy", at: copying, destroy: killAgents(0), repair: startAgents(0)},
	{name: "the source's agent is killed after the copy", at: leaving, destroy: killAgents(0), repair: startAgents(0)},
	{name: "the destination's agent is killed before the copy", at: negotiating, destroy: killAgents(1), repair: startAgents(1)},
	{name: "the destination's agent is killed during the copy", at: copying, destroy: killAgents(1), repair: startAgents(1)},
	{name: "the destination's agent is killed after the copy", at: leaving, destroy: killAgents(1), repair: startAgents(1)},
	{name: "both agents are killed after the copy", at: leaving, destroy: killAgents(0, 1), repair: startAgents(0, 1)},
	{name: "the source's agent is stopped during the copy", at: copying, destroy: func(_ context.Context, p *play) error {
		_, err := p.cluster.Nodes[0].Stop()
		return err
	}, repair: startAgents(0)},
	{name: "the source's libvirtd is killed during the copy", at: copying, destroy: killLibvirtd(0), repair: startLibvirtd(0)},
	{name: "the source's libvirtd is killed after the copy", at: leaving, destroy: killLibvirtd(0), repair: startLibvirtd(0)},
	{name: "the destination's libvirtd is killed during the copy", at: copying, destroy: killLibvirtd(1), repair: startLibvirtd(1)},
	{name: "the destination's libvirtd is killed after the copy", at: leaving, destroy: killLibvirtd(1), repair: startLibvirtd(1)},
	{name: "the source's libvirtd is killed while it waits for a console", vm: device(lab.SPICEConsole), prepare: openConsole, undo: closeConsole,
		at: viewing, destroy: killLibvirtd(0), repair: startLibvirtd(0), wantSource: "! virsh domstate $vm"},
	{name: "the source's agent is killed while libvirt waits for a console", vm: device(lab.SPICEConsole), prepare: openConsole, undo: closeConsole,
		at: viewing, destroy: killAgents(0), repair: startAgents(0), wantSource: "! virsh domstate $vm"},
	{name: "the copy's QEMU is killed", at: copying, destroy: func(ctx context.Context, p *play) error { return p.lab.KillVM(ctx, p.lab.Host(1), p.id) }},
	{name: "the network breaks during the copy", at: copying, destroy: func(_ context.Context, p *play) error { return p.lab.CutLink(p.lab.Host(1)) },
		repair: func(_ context.Context, p *play) error { return p.lab.HealLink(p.lab.Host(1)) }},
	{name: "the migration is aborted with virsh",
		at: copying, destroy: func(ctx context.Context, p *play) error { return p.exec(ctx, 0, "virsh domjobabort $vm") },
		wantSource: "virsh migrate-getmaxdowntime $vm | grep -x 300"},
	{name: "the storage server hangs during the copy",
		at: copying, destroy: signalStorage(2, "glusterfsd", syscall.SIGSTOP), repair: signalStorage(2, "glusterfsd", syscall.SIGCONT)},
	{name: "another VM's destination has died in mid-copy", prepare: func(ctx context.Context, p *play) error {
		if err := createOther(0, lab.VMOptions{})(ctx, p); err != nil {
			return err
		}
		if !faults.PollUntil(ctx, pollInterval, reasonLimit, func() bool {
			_, err := p.cluster.Nodes[0].Client.Migrate(ctx, p.id+"-other", api.MigrateRequest{To: "h2"})
			return err == nil
		}) {
			return errors.New("the other VM does not begin to move")
		}
		return errors.Join(p.awaitCopy(ctx, p.id+"-other"), p.cluster.Nodes[2].Kill(), killLibvirtd(2)(ctx, p))
	}, undo: func(ctx context.Context, p *play) error {
		return errors.Join(startLibvirtd(2)(ctx, p), p.cluster.Nodes[2].Start(ctx), destroyOther(ctx, p))
	}},
}

// breakDown waits for the situation's moment, destroys something, and repairs it later.
func (p *play) breakDown(ctx context.Context) error {
	var err error
	switch p.at {
	case copying:
		err = p.awaitCopy(ctx, p.id)
	case leaving:
		err = p.awaitLeaving(ctx)
	case viewing:
		if !faults.PollUntil(ctx, pollInterval, migrationLimit, func() bool { return p.exec(ctx, 1, "virsh domstate $vm | grep running") == nil }) {
			return errors.New("the copy does not run")
		}
		err = p.exec(ctx, 0, "virsh domstate $vm | grep paused")
	}
	if err == nil {
		err = p.destroy(ctx, p)
	}
	if err == nil && p.repair != nil {
		time.Sleep(repairAfter)
		err = p.repair(ctx, p)
	}
	return err
}

// awaitCopy waits until a part of a VM's memory is copied. The whole takes some seconds.
func (p *play) awaitCopy(ctx context.Context, vm string) error {
	if !faults.PollUntil(ctx, pollInterval, reasonLimit, func() bool {
		where, err := p.lab.HostsRunning(vm)
		return err == nil && len(where) == 2
	}) {
		return errors.New("no copy begins")
	}
	time.Sleep(time.Second)
	return nil
}

// awaitLeaving waits for the line in the VM's log that libvirt writes before it ends QEMU.
func (p *play) awaitLeaving(ctx context.Context) error {
	log := p.lab.Host(0).OutsidePath("/var/log/libvirt/qemu/" + p.id + ".log")
	if !faults.PollUntil(ctx, time.Millisecond, migrationLimit, func() bool {
		text, err := os.ReadFile(log)
		return err == nil && strings.Contains(string(text), "reason=migrated")
	}) {
		return errors.New("the copy does not end")
	}
	return nil
}

func openConsole(ctx context.Context, p *play) (err error) {
	p.viewer, err = p.lab.Host(0).OpenConsole(ctx, p.id, "")
	return err
}

func closeConsole(_ context.Context, p *play) error {
	if p.viewer == nil {
		return nil
	}
	return p.viewer.Close()
}

func killAgents(hosts ...int) func(context.Context, *play) error {
	return func(_ context.Context, p *play) error {
		var err error
		for _, h := range hosts {
			err = errors.Join(err, p.cluster.Nodes[h].Kill())
		}
		return err
	}
}

func startAgents(hosts ...int) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error {
		var err error
		for _, h := range hosts {
			err = errors.Join(err, p.cluster.Nodes[h].Start(ctx))
		}
		return err
	}
}

func killLibvirtd(host int) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error { return p.lab.KillLibvirtd(ctx, p.lab.Host(host)) }
}

func restartLibvirtd(host int) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error {
		return errors.Join(killLibvirtd(host)(ctx, p), startLibvirtd(host)(ctx, p))
	}
}

func startLibvirtd(host int) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error { return p.lab.Host(host).StartLibvirtd(ctx) }
}

// signalVM sends a signal to a VM's QEMU on h0.
func (p *play) signalVM(vm string, s syscall.Signal) error {
	pid, err := p.lab.Host(0).VMPID(vm)
	if err != nil || pid <= 0 {
		return fmt.Errorf("QEMU of %s has PID %d: %w", vm, pid, err)
	}
	return syscall.Kill(pid, s)
}

// signalStorage returns a function that sends a signal to a program of the shared storage on a
// host.
func signalStorage(host int, program string, s syscall.Signal) func(context.Context, *play) error {
	return func(_ context.Context, p *play) error {
		h := p.lab.Host(host)
		pids, err := os.ReadFile(filepath.Join(h.SystemCgroup(), "cgroup.procs"))
		if err != nil {
			return err
		}
		for _, pid := range strings.Fields(string(pids)) {
			args, _ := os.ReadFile(filepath.Join("/proc", pid, "cmdline")) // the process may have ended
			if !strings.HasPrefix(string(args), program+"\x00") {
				continue
			}
			n, err := strconv.Atoi(pid)
			if err != nil {
				return err
			}
			return syscall.Kill(n, s)
		}
		return fmt.Errorf("%s does not run on %s", program, h.Name())
	}
}

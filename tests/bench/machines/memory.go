package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/tests/machines"
)

const (
	memoryGuestMiB = 256
	guestDataMiB   = 128
	balloonedMiB   = 128
	neighbourName  = "neighbour"
	// memorySettles lets the agents sample a change. Their mean of the host's own use needs longer.
	memorySettles = 15 * time.Second
)

// memoryCase is a state of the guest's memory on the source.
type memoryCase struct {
	name                               string
	isShared, hasBalloon, hasNeighbour bool
	// prepare runs on the source once the guests have started.
	prepare string
}

var memoryCases = []memoryCase{
	{name: "swap", prepare: swapGuestOut},
	{name: "KSM", hasNeighbour: true, prepare: mergePages},
	{name: "shared", isShared: true},
	{name: "balloon", hasBalloon: true},
}

// swapGuestOut also empties the swap cache, from which pages would return without taking memory.
const swapGuestOut = `cd /sys/fs/cgroup/machine.slice/*` + guestName + `.scope
	until [ $(cat memory.current) -lt 30000000 ]; do [ $SECONDS -lt 120 ] || exit 1; echo 40M > memory.reclaim; done
`

// mergePages leaves KSM running at the kernel's default rate.
var mergePages = fmt.Sprintf(`cd /sys/kernel/mm/ksm && echo 4000 > pages_to_scan && echo 1 > run
	until [ $(cat pages_sharing) -ge %d ]; do [ $SECONDS -lt 300 ] || exit 1; sleep 2; done
	echo 100 > pages_to_scan`, (guestDataMiB-2)*256)

var prepareSource = fmt.Sprintf("fallocate -l 1G /swap && chmod 600 /swap && mkswap -q /swap && swapon /swap && "+
	"head -c %dM /dev/urandom > /root/data && sync", guestDataMiB)

// fillGuest copies the data into the memory of a guest, which is QEMU's only mapping of that size.
const fillGuest = `pid=$(cat /run/libvirt/qemu/%s.pid)
	start=$(awk '/^[0-9a-f]+-/ {split($1, range, "-")} /^Size:/ && $2 == %d {print range[1]}' /proc/$pid/smaps)
	[ -n "$start" ] && dd if=/root/data of=/proc/$pid/mem bs=1M seek=$((0x$start + (16 << 20))) oflag=seek_bytes conv=notrunc`

const resetMemory = `for g in $(virsh list --all --name); do virsh "destroy $g; undefine $g"; done
	rm -f /var/log/libvirt/qemu/*.console; echo 2 > /sys/kernel/mm/ksm/run`

// prepareHost removes the reserve, so that the usable memory follows what the agent takes for the host's own use.
// The rest spares the emulated processors, on which AppArmor delays each start of a guest by minutes.
const prepareHost = machines.AvoidFirstCPU + " && " + machines.SkipAptHooks + " && " + machines.CoalesceTimers + ` && mkdir /etc/headroom &&
	printf '[libvirt]\ntimeout = "30s"\n[sampling]\ninterval = "5s"\n[planner]\nreserve_memory_mib = 0\n' > /etc/headroom/headroom.toml &&
	echo 'security_driver = "none"' >> /etc/libvirt/qemu.conf && systemctl restart libvirtd`

// measureMemory migrates a guest once for each case, and records the memory of both hosts.
func measureMemory(ctx context.Context, o options) (err error) {
	release := cmp.Or(o.release, machines.Bookworm)
	g, err := machines.Up(ctx, release, release)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Down()) }()

	r := &pair{options: o, from: g.Machine(1), to: g.Machine(2)}
	if err := r.runOnBoth(ctx, prepareHost); err != nil {
		return err
	}
	if err := g.Install(ctx, o.deb); err != nil {
		return err
	}
	if err := r.from.RunQuietly(ctx, prepareSource); err != nil {
		return err
	}

	for _, c := range memoryCases {
		if !o.memoryCase.MatchString(c.name) {
			continue
		}
		if err := r.measureMemoryCase(ctx, c); err != nil {
			return fmt.Errorf("memory, %s: %w", c.name, err)
		}
	}
	return nil
}

func (r *pair) runOnBoth(ctx context.Context, command string) error {
	var both errgroup.Group
	both.Go(func() error { return r.from.RunQuietly(ctx, command) })
	both.Go(func() error { return r.to.RunQuietly(ctx, command) })
	return both.Wait()
}

func (r *pair) measureMemoryCase(ctx context.Context, c memoryCase) error {
	if err := c.startGuests(ctx, r.from); err != nil {
		return err
	}

	source, destination := newMemoryRecord(r.from), newMemoryRecord(r.to)
	if err := readSettledMemory(ctx, stepBefore, source, destination); err != nil {
		return err
	}

	// The limit makes the copy last for several of the agents' samples.
	migrate := fmt.Sprintf("virsh migrate --live --persistent --undefinesource --bandwidth 8 %s qemu+tcp://%s/system", guestName, r.to.Name())
	if err := watchMemory(ctx, func() error { return r.from.RunQuietly(ctx, migrate) }, source, destination); err != nil {
		return err
	}
	if err := readSettledMemory(ctx, stepAfter, source, destination); err != nil {
		return err
	}

	return errors.Join(
		r.addResult(result{Part: "memory-source", Release: r.from.Release, Variant: c.name, Figures: source.figures}),
		r.addResult(result{Part: "memory-destination", Release: r.to.Release, Variant: c.name, Figures: destination.figures}),
		r.runOnBoth(ctx, resetMemory))
}

func (c memoryCase) startGuests(ctx context.Context, m *machines.Machine) error {
	names := []string{guestName}
	if c.hasNeighbour {
		names = append(names, neighbourName)
	}
	start := startFilledGuest
	if c.hasBalloon {
		start = bootBalloonedGuest
	}

	for _, name := range names {
		guest := machines.Guest{Name: name, Demand: "constant:0", MemoryMiB: memoryGuestMiB, HasSharedMemory: c.isShared, Interval: 5 * time.Second}
		if err := m.DefineGuest(ctx, guest); err != nil {
			return err
		}
		if err := start(ctx, m, name); err != nil {
			return err
		}
	}
	return m.RunQuietly(ctx, c.prepare+"\nsync")
}

// startFilledGuest leaves the guest paused: on an emulated machine, a running guest dies when its host takes a page away.
func startFilledGuest(ctx context.Context, m *machines.Machine, name string) error {
	return m.RunQuietly(ctx, "virsh start --paused "+name+" && "+fmt.Sprintf(fillGuest, name, memoryGuestMiB<<10))
}

func bootBalloonedGuest(ctx context.Context, m *machines.Machine, name string) error {
	if err := m.RunQuietly(ctx, fmt.Sprintf("virsh setmem %s %dM --config", name, balloonedMiB)); err != nil {
		return err
	}
	if err := m.BootGuest(ctx, name); err != nil {
		return err
	}

	const awaitBalloon = "until virsh dommemstat %s | grep -qx 'actual %d'; do [ $SECONDS -lt 300 ] || exit 1; sleep 3; done"
	return m.RunQuietly(ctx, fmt.Sprintf(awaitBalloon, name, balloonedMiB<<10))
}

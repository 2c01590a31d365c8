package machines_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab/wire"
	"headroom/tests/machines"
)

const (
	signalGuestAddress = "192.0.2.10"
	workingSetMiB      = 128
	// A load runs for signalSettleTime before a window of signalWindowTime begins.
	signalSettleTime = 15 * time.Second
	signalWindowTime = time.Minute
)

// bridgeUplink puts the guests on a bridge whose uplink has 10 Mbit/s.
const bridgeUplink = `ip link add br0 type bridge && ip link set br0 address $(cat /sys/class/net/eth0/address) up &&
	ip address flush eth0 && ip link set eth0 master br0 && ip address add %s/24 dev br0 && ip address add 192.0.2.2/24 dev br0 &&
	ethtool -s eth0 speed 10 duplex full && ethtool -K eth0 tso off gso off &&
	tc qdisc replace dev eth0 root handle 1: tbf rate 10mbit burst 16k latency 1s && tc qdisc replace dev eth0 parent 1:1 fq_codel &&
	virsh net-destroy default && virsh net-undefine default &&
	echo "<network><name>default</name><forward mode='bridge'/><bridge name='br0'/></network>" | virsh net-define /dev/stdin &&
	virsh net-start default`

// attachSlowDisk gives the guest a disk that serves one request at a time, in 8 ms.
const attachSlowDisk = `modprobe null_blk gb=1 memory_backed=1 irqmode=2 completion_nsec=8000000 hw_queue_depth=1 &&
	echo mq-deadline > /sys/block/nullb0/queue/scheduler && echo 64 > /sys/block/nullb0/queue/nr_requests &&
	echo 0 > /sys/block/nullb0/queue/iosched/read_expire && echo 1 > /sys/block/nullb0/queue/iosched/fifo_batch &&
	virsh attach-disk web /dev/nullb0 vda --driver qemu --subdriver raw --cache none --targetbus virtio --config`

// separateEmulator leaves the second CPU to the guest. On an emulated CPU, QEMU's answers to libvirt take much of its time.
const separateEmulator = `virsh vcpupin web 0 1 --live &&
	systemctl set-property --runtime $(basename /sys/fs/cgroup/machine.slice/machine-qemu*) AllowedCPUs=0-1 &&
	virsh emulatorpin web 0 --live`

// signalSite is a machine with an agent, and one guest that takes loads.
type signalSite struct{ m *machines.Machine }

func startSignalSite(t *testing.T, release machines.Release) signalSite {
	t.Helper()
	g := startPreparedMachines(t, func(g *machines.Group) {
		m := g.Machine(1)
		guest := machines.Guest{Name: "web", Demand: "constant:0.01", MemoryMiB: 256, LoadAddress: signalGuestAddress}
		if err := m.DefineGuest(t.Context(), guest); err != nil {
			t.Fatal(err)
		}
		run(t, m, attachSlowDisk)
	}, release)

	s := signalSite{g.Machine(1)}
	t.Log("kernel", run(t, s.m, "uname -r"))
	run(t, s.m, fmt.Sprintf(bridgeUplink, s.m.Address()))
	stop, err := g.ServeTraffic(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)

	if err := s.m.BootGuest(t.Context(), "web"); err != nil {
		t.Fatal(err)
	}
	run(t, s.m, separateEmulator)
	s.start(t, wire.Load{Operation: wire.GrowMemory, From: 1, To: 1, Hold: time.Second})
	return s
}

func (s signalSite) start(t *testing.T, load wire.Load) {
	t.Helper()
	if err := s.m.StartLoad(t.Context(), signalGuestAddress, load); err != nil {
		t.Fatal(err)
	}
}

// startSteadyLoad replaces the load of an operation, and returns a function that ends it.
func (s signalSite) startSteadyLoad(t *testing.T, operation wire.Operation, rate float64) (stop func()) {
	t.Helper()
	s.start(t, wire.Load{Operation: operation, From: rate, To: rate, Hold: time.Hour})
	return func() { s.start(t, wire.Load{Operation: operation, From: 1, To: 1}) }
}

func (s signalSite) readCounters(t *testing.T) wire.Counters {
	t.Helper()
	counters, err := s.m.ReadGuestCounters(t.Context(), signalGuestAddress)
	if err != nil {
		t.Fatal(err)
	}
	return counters
}

func (s signalSite) growWorkingSet(t *testing.T) {
	t.Helper()
	before := s.readCounters(t)
	s.start(t, wire.Load{Operation: wire.GrowMemory, From: workingSetMiB, To: workingSetMiB, Hold: time.Second, IsTimed: true})
	for s.readCounters(t).Operations < before.Operations+workingSetMiB {
		time.Sleep(5 * time.Second)
	}
}

// startNeighbour runs a script on the host until the test ends.
func (s signalSite) startNeighbour(t *testing.T, properties, script string) {
	t.Helper()
	run(t, s.m, fmt.Sprintf("systemd-run -q -u neighbour %s bash -c '%s'", properties, script))
	t.Cleanup(func() { s.restore(t, "systemctl stop neighbour") })
}

// restore runs a command after the test's context has ended.
func (s signalSite) restore(t *testing.T, command string) {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	if err := s.m.RunQuietly(ctx, command); err != nil {
		t.Error(err)
	}
}

// measureOperation returns the mean duration of an operation.
func (s signalSite) measureOperation(t *testing.T, operation wire.Operation, rate float64) time.Duration {
	t.Helper()
	defer s.startSteadyLoad(t, operation, rate)()

	w := signalWindow{from: s.readCounters(t)}
	time.Sleep(signalSettleTime)
	w.to = s.readCounters(t)
	return w.operationTime()
}

// signalWindow has both views of a load: the guest's counters at its ends, and what the agent has stored in between.
type signalWindow struct {
	from, to wire.Counters
	history  api.Timeline
	// swapInBytesPerSecond is the mean of some answers of the agent, because its history does not show that.
	swapInBytesPerSecond float64
}

func (s signalSite) observe(t *testing.T, operation wire.Operation, rate float64) (w signalWindow) {
	t.Helper()
	const polls = 6
	defer s.startSteadyLoad(t, operation, rate)()
	time.Sleep(signalSettleTime)

	w.from = s.readCounters(t)
	begun := time.Now()
	for poll := range time.Duration(polls) {
		time.Sleep(time.Until(begun.Add((poll + 1) * signalWindowTime / polls)))
		vm, err := s.m.VM(t.Context(), "web")
		if err != nil {
			t.Fatal(err)
		}
		if vm.SwapInBps != nil {
			w.swapInBytesPerSecond += *vm.SwapInBps / polls
		}
	}
	w.to = s.readCounters(t)

	out := run(t, s.m, fmt.Sprintf("headroom history web --json --step 10s --since %.0fs", w.seconds()))
	if err := json.Unmarshal([]byte(out), &w.history); err != nil {
		t.Fatal(out, err)
	}
	t.Logf("%s took %v; the guest used %.2f cores", operation, w.operationTime(), w.meanOf(api.MetricCPU))
	return w
}

func (w *signalWindow) seconds() float64 { return (w.to.Uptime - w.from.Uptime).Seconds() }

func (w *signalWindow) shareOf(part time.Duration) float64 { return part.Seconds() / w.seconds() }

func (w *signalWindow) operationTime() time.Duration {
	return (w.to.OperationTime - w.from.OperationTime) / time.Duration(max(1, w.to.Operations-w.from.Operations))
}

// findStall returns the share of the time by which the guest's operations took longer than without contention.
func (w *signalWindow) findStall(calm time.Duration) float64 {
	return w.shareOf((w.operationTime() - calm) * time.Duration(w.to.Operations-w.from.Operations))
}

// meanOf is NaN if the agent has stored no value.
func (w *signalWindow) meanOf(metric api.Metric) float64 {
	sum, count := 0.0, 0.0
	for _, series := range w.history.Series {
		for _, value := range series.Mean {
			if series.Metric == metric && !math.IsNaN(value) {
				sum += value
				count++
			}
		}
	}
	return sum / count
}

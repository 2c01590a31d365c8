package machines_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"headroom/tests/machines"
	"headroom/tests/require"
)

const (
	// Two guests of memoryGuestMiB have more than a machine has for them.
	memoryGuestMiB = 900
	// memorySettles is when the agent's mean of the host's own use has made three quarters of a change.
	memorySettles = 90 * time.Second
	// qemuMiB is about what the two QEMUs need beside their guests. That counts as a VM's while it occupies
	// less than its memory, and else as the host's.
	qemuMiB = 200
	ksm     = "/sys/kernel/mm/ksm/"
)

// TestMemoryOnDebian compares the agent's figures with the kernel's under KSM, a balloon and swap. Each of them
// changes several hundred MiB, and none may change what VMs can have of the host.
func TestMemoryOnDebian(t *testing.T) {
	require.Asked(t, require.Migrations)
	m := startMachines(t, machines.Trixie).Machine(1)
	if err := m.WriteFile(t.Context(), "/etc/headroom/headroom.toml",
		"[libvirt]\ntimeout = \"30s\"\n[forecast]\nboot_time = \"0s\"\n[planner]\nreserve_memory_mib = 0\nmemory_overcommit = 2\n"); err != nil {
		t.Fatal(err)
	}
	run(t, m, "systemctl restart headroom")
	start := func(name string) {
		if err := m.StartGuest(t.Context(), machines.Guest{Name: name, Demand: "constant:0.01", MemoryMiB: memoryGuestMiB, Preallocated: true}); err != nil {
			t.Fatal(err)
		}
	}
	waitMerged := func(mib int) {
		waitFor(t, m, 10*time.Minute, fmt.Sprintf("[ $(cat %spages_sharing) -gt %d ]", ksm, mib*256))
	}
	start("a")
	usable := checkMemory(t, m, "one VM", "a")
	check := func(step string, guests ...string) {
		if now := checkMemory(t, m, step, guests...); math.Abs(now-usable) > qemuMiB {
			t.Errorf("%s: VMs can have %.0f MiB, and at first %.0f", step, now, usable)
		}
	}

	run(t, m, "cd "+ksm+" && echo 2000 > pages_to_scan && echo 1 > run")
	waitMerged(memoryGuestMiB - 150)
	start("b")
	waitMerged(2 * (memoryGuestMiB - 150))
	check("KSM", "a", "b")
	if plan := run(t, m, "headroom plan"); !strings.Contains(plan, "the risk is 0.00") {
		t.Errorf("the host lacks nothing, and plans:\n%s", plan)
	}

	run(t, m, "virsh setmem a 300M --live")
	waitFor(t, m, 5*time.Minute, "virsh dommemstat a | grep -qx 'actual 307200'")
	check("a balloon", "a", "b")

	// ksmtuned stops KSM where memory is free. Its counters then keep the pages of a VM that has left.
	run(t, m, "echo 0 > "+ksm+"run && virsh destroy b")
	check("KSM stopped", "a")

	run(t, m, "echo 2 > "+ksm+"run && virsh destroy a")
	if err := m.BootGuest(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	run(t, m, "fallocate -l 1G /swap && chmod 600 /swap && mkswap -q /swap && swapon /swap")
	waitFor(t, m, 5*time.Minute, "cd /sys/fs/cgroup/machine.slice; echo 100M > memory.reclaim; [ $(cat memory.swap.current) -gt 500000000 ]")
	check("swap", "a")
	checkJournals(t, m)
}

// checkMemory compares what the agent says of the guests with the kernel, and returns what VMs can have in MiB.
func checkMemory(t *testing.T, m *machines.Machine, step string, guests ...string) float64 {
	t.Helper()
	time.Sleep(memorySettles)
	status, err := m.Status(t.Context())
	if err != nil || status.Host.MemoryUse == nil {
		t.Fatalf("%s: no memory in the status: %v", step, err)
	}
	use := status.Host.MemoryUse
	t.Logf("%s: %+v\n%s", step, *use, run(t, m, "headroom vms; free -m; grep . "+ksm+"{run,pages_sharing}"))
	if want := float64(len(guests) * memoryGuestMiB); use.AllocatedMiB != want {
		t.Errorf("%s: %.0f MiB are allocated, want %.0f", step, use.AllocatedMiB, want)
	}
	for _, name := range guests {
		vm, err := m.VM(t.Context(), name)
		if err != nil || vm.RSSMiB == nil {
			t.Fatalf("%s: nothing of %s is resident: %v", step, name, err)
		}
		text := run(t, m, "awk '/^VmRSS/ {print $2 / 1024}' /proc/$(cat /run/libvirt/qemu/"+name+".pid)/status")
		if want, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err != nil || math.Abs(*vm.RSSMiB-want) > 16 {
			t.Errorf("%s: %.0f MiB of %s are resident, and the kernel says %s", step, *vm.RSSMiB, name, text)
		}
	}
	return use.UsableMiB
}

package bpf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func pointerTo(b []byte) unsafe.Pointer { return unsafe.Pointer(&b[0]) }

// sampleOne returns the sample of the first target.
func sampleOne(t testing.TB, s *Sampler) Sample {
	t.Helper()
	list, err := s.Sample(nil)
	if err != nil {
		t.Fatal(err)
	}
	return list[0]
}

func setTarget(t testing.TB, s *Sampler, pid int) {
	t.Helper()
	if err := s.SetTargets([]Target{{ID: "vm", PID: pid}}); err != nil {
		t.Fatal(err)
	}
}

// sampleAtRest takes a sample while the process is at rest: /proc shows the same before
// and after, and so do two samples. A sample counts the time of a thread that runs or waits now,
// which /proc shows when it stops. It returns both.
func sampleAtRest(t *testing.T, s *Sampler, pid int) (sample Sample, cpu [numRoles]time.Duration, wait time.Duration) {
	t.Helper()
	waitUntil(t, "the helper to be still", func() bool {
		cpu0, wait0 := procfsTotals(t, pid)
		// The time of a running thread is an estimate. It may be some microseconds too high,
		// and stays so until the thread runs again. So take no sample before all sleep.
		if slices.ContainsFunc(threadIDs(pid), func(tid int) bool { return !isAsleep(tid) }) {
			return false
		}
		if cpu1, _ := procfsTotals(t, pid); cpu1 != cpu0 {
			return false
		}
		first := sampleOne(t, s)
		sample = sampleOne(t, s)
		cpu, wait = procfsTotals(t, pid)
		return cpu0 == cpu && wait0 == wait && first.CPU() == sample.CPU() && first.Wait == sample.Wait
	})
	return sample, cpu, wait
}

func TestTiersAgreeWithProcfs(t *testing.T) {
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			s := openTier(t, tier)
			h := startTestProcess(t)
			for _, name := range []string{"CPU 0/KVM", "CPU 1/TCG", "IO iothread1", "vhost-1234", "worker"} {
				h.startThread(name)
			}
			setTarget(t, s, h.pid())
			before, cpu0, wait0 := sampleAtRest(t, s, h.pid())
			if !before.Valid {
				t.Fatalf("not sampled: %s", before.Reason)
			}
			wait0 += falseWaits(s) // /proc adds them when the threads wake
			h.command("spin", "CPU 0/KVM", "60")
			h.command("spin", "CPU 1/TCG", "40")
			h.command("spin", "IO iothread1", "30")
			h.command("spin", "vhost-1234", "20")
			h.command("spin", "worker", "10")
			after, cpu1, wait1 := sampleAtRest(t, s, h.pid())

			got := [numRoles]time.Duration{
				roleVCPU:     after.VCPU - before.VCPU,
				roleIOThread: after.IOThread - before.IOThread,
				roleVhost:    after.Vhost - before.Vhost,
				roleEmulator: after.Emulator - before.Emulator,
			}
			for r := range got {
				want := cpu1[r] - cpu0[r]
				// The tier procfs has the CPU time of exited threads only in ticks. It
				// may show it late, but never too much.
				if got[r] != want {
					t.Errorf("CPU of role %d is %v, /proc says %v", r, got[r], want)
				}
			}
			if got[roleVCPU] < 100*time.Millisecond {
				t.Errorf("vCPUs used %v of the 100 ms that they were busy", got[roleVCPU])
			}
			if got, want := finishedWaits(s), wait1; got != want {
				t.Errorf("waits that ended are %v, /proc says %v", got, want)
			}
			if got, want := after.Wait-before.Wait, wait1-wait0; got < want/2 {
				t.Errorf("wait is %v, /proc says %v", got, want)
			}
			if after.Threads != len(threadIDs(h.pid())) || after.RSS < 1<<20 {
				t.Errorf("threads %d, RSS %d", after.Threads, after.RSS)
			}
			if !after.Has(SignalRoles) {
				t.Error("roles are absent although there are vCPU threads")
			}
		})
	}
}

// finishedWaits returns the waits that have ended, as the tier read them. Wait also
// includes the wait that has not ended. That part may be higher than what the kernel
// counts later (see schedClock.elapsedSince), so a test cannot check it exactly.
func finishedWaits(s *Sampler) (sum time.Duration) {
	k, ok := s.reader.(*bpfReader)
	if !ok {
		for i := range s.processes[0].counters.threads {
			sum += time.Duration(s.processes[0].counters.threads[i].wait)
		}
		return sum
	}
	for i := range k.threads[:k.sample.UsedRecords] {
		sum += time.Duration(k.threads[i].Wait)
	}
	return sum
}

// falseWaits returns the sleeps in the last sample that the kernel takes for waits.
func falseWaits(s *Sampler) (sum time.Duration) {
	if k, ok := s.reader.(*bpfReader); ok {
		var r threadReading
		for i := range k.threads[:k.sample.UsedRecords] {
			k.toThreadReading(&r, &k.threads[i])
			sum += time.Duration(r.falseWait)
		}
	}
	return sum
}

func TestCountersIncludeExitedThreads(t *testing.T) {
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			s := openTier(t, tier)
			h := startTestProcess(t)
			setTarget(t, s, h.pid())
			base := sampleOne(t, s)
			last := base
			check := func() {
				t.Helper()
				next := sampleOne(t, s)
				checkNoneFell(t, &last, &next)
				last = next
			}
			for i := range 5 {
				name := fmt.Sprintf("CPU %d/KVM", i)
				tid := h.startThread(name)
				h.command("spin", name, "20")
				check() // sampled while alive
				h.command("spin", name, "20")
				h.stopThread(name, tid)
				check() // exited after the last sample
				tid = h.startThread("brief")
				h.command("spin", "brief", "20")
				h.stopThread("brief", tid)
				check() // exited before any sample
			}
			// 60 ms per round. The tier procfs counts short-lived threads in ticks, and may miss
			// one of each.
			if got := last.CPU() - base.CPU(); got < 300*time.Millisecond-5*time.Duration(userTick) {
				t.Errorf("CPU of exited threads is lost: %v of 300 ms", got)
			}
			// Go may use an old thread with another name, and the tier procfs reads a
			// name only three times.
			if got := last.VCPU - base.VCPU; got < 100*time.Millisecond && tier != TierProcfs {
				t.Errorf("vCPU time is %v, want at least the 100 ms that were sampled", got)
			}
		})
	}
}

// If one thread ends and another starts, the number of threads stays the same. The tier
// procfs must notice it.
func TestProcfsNoticesReplacedThread(t *testing.T) {
	s := openTier(t, TierProcfs)
	h := startTestProcess(t)
	setTarget(t, s, h.pid())
	for i := range 5 {
		name := fmt.Sprintf("CPU %d/KVM", i)
		tid := h.startThread(name)
		sampleOne(t, s)
		h.stopThread(name, tid)
		fresh := h.startThread("CPU 9/KVM")
		if got := sampleOne(t, s); !got.Valid {
			t.Fatal(got.Reason)
		}
		var open []int
		for _, th := range s.reader.(*procfsReader).files[s.processes[0]].threads {
			open = append(open, int(th.tid))
		}
		// Go may also start threads of its own.
		if slices.Contains(open, tid) || !slices.Contains(open, fresh) {
			t.Errorf("reads threads %v, with %d that ended or without %d that started", open, tid, fresh)
		}
	}
}

// checkNoneFell fails the test if a counter is lower than before.
func checkNoneFell(t *testing.T, before, after *Sample) {
	t.Helper()
	pairs := map[string][2]uint64{
		"vcpu":      {uint64(before.VCPU), uint64(after.VCPU)},
		"emulator":  {uint64(before.Emulator), uint64(after.Emulator)},
		"wait":      {uint64(before.Wait), uint64(after.Wait)},
		"vcpu wait": {uint64(before.VCPUWait), uint64(after.VCPUWait)},
		"voluntary": {before.VoluntarySwitches, after.VoluntarySwitches},
		"faults":    {before.MinorFaults, after.MinorFaults},
		"written":   {before.WriteBytes, after.WriteBytes},
	}
	for name, p := range pairs {
		if p[1] < p[0] {
			t.Errorf("%s fell from %d to %d", name, p[0], p[1])
		}
	}
}

func TestFaultsSwitchesAndBytes(t *testing.T) {
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			s := openTier(t, tier)
			h := startTestProcess(t)
			setTarget(t, s, h.pid())
			before := sampleOne(t, s)
			h.command("write", filepath.Join(t.TempDir(), "f"))
			after := sampleOne(t, s)
			if got := after.MinorFaults - before.MinorFaults; got < 256 {
				t.Errorf("%d faults for a new MiB, want at least 256", got)
			}
			// The kernel may count up to 32 pages per CPU late.
			if !after.Has(SignalRSS) || after.RSS == 0 {
				t.Errorf("RSS is %d, absent: %v", after.RSS, after.Absent)
			}
			if after.Has(SignalIO) {
				if got := after.WriteBytes - before.WriteBytes; got != 0 && got < 1<<20 {
					t.Errorf("%d bytes written, want 1 MiB (or none on tmpfs)", got)
				}
			}
			if after.Has(SignalSwitches) && after.VoluntarySwitches == before.VoluntarySwitches {
				t.Error("no voluntary switch though the helper waited for a command")
			}
		})
	}
}

func TestProcessGone(t *testing.T) {
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			s := openTier(t, tier)
			h := startTestProcess(t)
			setTarget(t, s, h.pid())
			if got := sampleOne(t, s); !got.Valid {
				t.Fatal(got.Reason)
			}
			// Until Wait is called, the process is a zombie.
			pidfd, err := unix.PidfdOpen(h.pid(), 0)
			if err != nil {
				t.Fatal(err)
			}
			defer unix.Close(pidfd)
			_ = h.cmd.Process.Kill()
			waitUntil(t, "the helper to exit", func() bool { return hasExited(pidfd) })
			for _, state := range []string{"zombie", "reaped"} {
				got := sampleOne(t, s)
				if got.Valid || !strings.Contains(got.Reason, "is gone") || got.CPU() != 0 {
					t.Errorf("%s: %+v", state, got)
				}
				_ = h.cmd.Wait()
			}
			setTarget(t, s, h.pid())
			if got := sampleOne(t, s); got.Valid || !strings.Contains(got.Reason, "is gone") {
				t.Errorf("set anew: %+v", got)
			}
		})
	}
}

func TestReusedPIDIsNotTheVM(t *testing.T) {
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			s := openTier(t, tier)
			h := startTestProcess(t)
			pid := h.pid()
			setTarget(t, s, pid)
			if got := sampleOne(t, s); !got.Valid {
				t.Fatal(got.Reason)
			}
			h.kill()
			for range 200 {
				if err := os.WriteFile("/proc/sys/kernel/ns_last_pid", []byte(strconv.Itoa(pid-1)), 0); err != nil {
					skipOrFail(t, "cannot choose the next PID: %v", err)
				}
				other := startTestProcess(t)
				if other.pid() == pid {
					if got := sampleOne(t, s); got.Valid {
						t.Errorf("another process is taken for the VM: %+v", got)
					}
					return
				}
				other.kill()
			}
			skipOrFail(t, "the PID went to others each time")
		})
	}
}

func TestQuotaShowsAsWait(t *testing.T) {
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			s := openTier(t, tier)
			h := startTestProcess(t)
			tid := h.startThread("CPU 0/KVM")
			setCPUQuota(t, h, 20)
			setTarget(t, s, h.pid())
			var before, after Sample
			var late time.Duration
			for enough := false; !enough; {
				before, after, late, enough = sampleWhile(t, s, func() { h.command("spin", "CPU 0/KVM", "200") })
			}
			wall, used, waited := after.At-before.At, after.VCPU-before.VCPU, after.VCPUWait-before.VCPUWait
			t.Logf("thread %d: wall %v, used %v, waited %v: %+.1f %%", tid, wall, used, waited,
				100*(float64(used+waited)/float64(wall)-1))
			if waited < 2*used {
				t.Errorf("with a quota of 0.2 CPUs it used %v and waited only %v", used, waited)
			}
			// The quota stops the thread for 80 ms at a time. If waits counted only
			// when they end, 40 ms would be missing on average.
			t.Logf("median of the missing time: %v", late)
			if after.Has(SignalPendingWait) && late > 20*time.Millisecond {
				t.Errorf("%v of the wait are missing", late)
			}
			// The thread never sleeps, so CPU time and wait add up to the elapsed time.
			// Only the tier procfs misses the last wait.
			if sum := used + waited; sum > wall*105/100 || sum < wall*80/100 {
				t.Errorf("used %v and waited %v in %v", used, waited, wall)
			}
		})
	}
}

// sampleWhile takes samples while a thread works. It returns the first and the last one in
// which the virtual CPU was busy, and the median of the time that was neither CPU time nor
// wait. On a busy machine, a sample may be interrupted for long between reading the clock
// and the thread. Such samples are ignored, and there may be too few others.
func sampleWhile(t *testing.T, s *Sampler, work func()) (first, last Sample, late time.Duration, enough bool) {
	t.Helper()
	done := make(chan bool)
	go func() {
		work()
		close(done)
	}()
	var busy []Sample
	for idle := sampleOne(t, s); ; runtime.Gosched() {
		select {
		case <-done:
			var missing []time.Duration
			for _, at := range busy {
				// Skip the samples after its last CPU time, when it may have stopped.
				if at.VCPU < busy[len(busy)-1].VCPU {
					last = at
					used, waited := at.VCPU-busy[0].VCPU, at.VCPUWait-busy[0].VCPUWait
					missing = append(missing, at.At-busy[0].At-used-waited)
				}
			}
			if len(missing) < 10 {
				return first, last, 0, false
			}
			slices.Sort(missing)
			return busy[0], last, missing[len(missing)/2], true
		default:
			next := sampleOne(t, s)
			took := readClock(unix.CLOCK_MONOTONIC) - next.At
			if next.VCPU > idle.VCPU+time.Millisecond && took < 5*time.Millisecond {
				busy = append(busy, next)
			}
		}
	}
}

// setCPUQuota moves a process into a cgroup with a CPU quota. The test removes the
// cgroup at its end.
func setCPUQuota(t *testing.T, h *testProcess, percent int) string {
	t.Helper()
	quota := map[string]string{"cpu.cfs_period_us": "100000", "cpu.cfs_quota_us": strconv.Itoa(percent * 1000)}
	if onlyCgroupV2() {
		quota = map[string]string{"cpu.max": strconv.Itoa(percent*1000) + " 100000"}
	}
	dir := newCgroup(t, h, "cpu")
	for file, text := range quota {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0); err != nil {
			skipOrFail(t, "cannot set a CPU quota: %v", err)
		}
	}
	return dir
}

// onlyCgroupV2 reports whether the machine has only cgroup v2.
func onlyCgroupV2() bool {
	_, err := os.Stat("/sys/fs/cgroup/cgroup.controllers")
	return err == nil
}

// newCgroup moves a process into a new cgroup. The test removes the cgroup at its end.
func newCgroup(t *testing.T, h *testProcess, controller string) string {
	t.Helper()
	root := "/sys/fs/cgroup"
	if onlyCgroupV2() {
		enableController(t, root, controller)
	} else {
		root = filepath.Join(root, controller)
	}
	dir := filepath.Join(root, fmt.Sprintf("headroom-test-%d", h.pid()))
	if err := os.Mkdir(dir, 0o755); err != nil {
		skipOrFail(t, "no cgroup with the controller %s: %v", controller, err)
	}
	t.Cleanup(func() {
		h.kill()
		if err := os.Remove(dir); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Errorf("cgroup is left behind: %v", err)
		}
	})
	if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(h.pid())), 0); err != nil {
		t.Fatal(err)
	}
	return dir
}

// enableController turns a controller on for the child cgroups of a cgroup v2. It stays
// on, because other children may use it by the end of the test.
func enableController(t *testing.T, dir, controller string) {
	t.Helper()
	if controller == "blkio" {
		controller = "io" // its name in v2
	}
	if err := os.WriteFile(filepath.Join(dir, "cgroup.subtree_control"), []byte("+"+controller), 0); err != nil {
		skipOrFail(t, "no cgroup with the controller %s: %v", controller, err)
	}
}

func TestHelperProcessesOfTheCgroupCount(t *testing.T) {
	s := openBPF(t)
	vm, swtpm := startTestProcess(t), startTestProcess(t)
	swtpm.startThread("worker")
	dir := setCPUQuota(t, vm, 90)
	if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(swtpm.pid())), 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(swtpm.kill)
	targets := []Target{{ID: "vm", PID: vm.pid(), CgroupPath: dir}}
	set := func() {
		if err := s.SetTargets(targets); err != nil {
			t.Fatal(err)
		}
	}
	set()
	before := sampleOne(t, s)
	swtpm.command("spin", "worker", "50")
	with := sampleOne(t, s)
	if got := with.CPU() - before.CPU(); got < 50*time.Millisecond {
		t.Errorf("the helper process used 50 ms, %v count", got)
	}
	// Another VM in the same cgroup must count only for itself.
	other := startTestProcess(t)
	if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(other.pid())), 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(other.kill)
	targets = append(targets, Target{ID: "other", PID: other.pid(), CgroupPath: dir})
	set()
	if got := len(s.processes); got != 3 {
		t.Errorf("%d processes are read, want 2 VMs and 1 helper", got)
	}
	targets = targets[:1]
	other.kill()
	swtpm.kill()
	gone := sampleOne(t, s)
	checkNoneFell(t, &with, &gone)
	set()
	forgotten := sampleOne(t, s)
	checkNoneFell(t, &gone, &forgotten)
	if forgotten.Threads != len(threadIDs(vm.pid())) {
		t.Errorf("%d threads after the helper process left", forgotten.Threads)
	}
}

func TestSampleAllocatesNothing(t *testing.T) {
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			s := openTier(t, tier)
			h := startTestProcess(t)
			h.command("fill", "12")
			setTarget(t, s, h.pid())
			var list []Sample
			pass := func() {
				var err error
				if list, err = s.Sample(list); err != nil {
					t.Fatal(err)
				}
			}
			for range maxNameReads + 1 {
				pass()
			}
			if n := testing.AllocsPerRun(100, pass); n != 0 {
				t.Errorf("%v allocations a pass", n)
			}
			if c := s.Cost(); c.Samples < 100 || c.MeanCPU <= 0 || c.LastCPU <= 0 {
				t.Errorf("the cost of the samples is missing: %+v", c)
			}
		})
	}
}

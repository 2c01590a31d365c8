package machines_test

import (
	"testing"
	"time"

	"headroom/tests/machines"
)

// samplerTests are the tests of package bpf that must pass on the kernel of each release.
// The part after the slash is the tier.
var samplerTests = map[machines.Release]string{
	machines.Bookworm: "(TestFaultsSwitchesAndBytes|TestKnownThreadsAgreeWithWalk|TestWaitTailCountsSingleWaits|TestExitsOfARealVM)/iter",
	machines.Trixie:   "(TestTiersAgreeWithProcfs|TestSleepOfMovedThreadIsNoWait|TestTapsCountFramesAndDrops|TestExitsOfARealVM|TestUnnamedVCPU)/syscall",
}

// TestSamplerOnDebian runs tests of package bpf on stock kernels. There a test that is
// skipped fails.
func TestSamplerOnDebian(t *testing.T) {
	requireMachines(t)
	program := buildTests(t, "headroom/bpf")
	g := bootMachines(t.Context(), t, machines.Bookworm, machines.Trixie)
	for _, m := range g.Machines() {
		t.Run(string(m.Release), func(t *testing.T) {
			t.Parallel()
			if err := m.CopyTo(t.Context(), program, "/root/bpf.test"); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			// /tmp may be in memory, and the tests need a block device.
			run(t, m, "chmod +x bpf.test && HEADROOM_REQUIRE=bpf TMPDIR=/var/tmp ./bpf.test -test.run '"+samplerTests[m.Release]+"'")
			t.Logf("took %v", time.Since(start))
		})
	}
}

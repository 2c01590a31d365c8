package bpf

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func startIdleProcess(t *testing.T) int {
	t.Helper()
	cmd := exec.Command("sleep", "300")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd.Process.Pid
}

// startTargetWithHelpers mocks a VM whose cgroup has other processes, such as vhost workers.
func startTargetWithHelpers(t *testing.T, id string, helpers int) Target {
	target := Target{ID: id, PID: startIdleProcess(t), CgroupPath: t.TempDir()}
	var pids []byte
	for range helpers {
		pids = fmt.Appendln(pids, startIdleProcess(t))
	}
	if err := os.WriteFile(filepath.Join(target.CgroupPath, "cgroup.procs"), pids, 0o600); err != nil {
		t.Fatal(err)
	}
	return target
}

func openForTwoTargets(t *testing.T, tier Tier) *Sampler {
	s, err := Open(Options{Tiers: []Tier{tier}, MaxTargets: 2})
	if err != nil {
		skipOrFail(t, "tier %s does not work here: %v", tier, err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func setAndSample(t *testing.T, s *Sampler, targets ...Target) []Sample {
	t.Helper()
	if err := s.SetTargets(targets); err != nil {
		t.Fatal(err)
	}
	samples, err := s.Sample(nil)
	if err != nil {
		t.Fatal(err)
	}
	return samples
}

func TestExcessHelpersAreLeftOutAndReported(t *testing.T) {
	full := startTargetWithHelpers(t, "full", maxHelpers)
	beyond := startTargetWithHelpers(t, "beyond", maxHelpers+3)
	for _, tier := range allTiers {
		t.Run(string(tier), func(t *testing.T) {
			for _, got := range setAndSample(t, openForTwoTargets(t, tier), full, beyond) {
				if !got.Valid || got.Threads != 1+maxHelpers || got.Has(SignalHelpers) != (got.ID == full.ID) {
					t.Errorf("%+v", got)
				}
			}
		})
	}
}

func TestVMBeyondThreadLimitIsReportedAndRecovers(t *testing.T) {
	process := startTestProcess(t)
	for i := range 2 * threadsPerTarget {
		process.startThread(fmt.Sprint("worker", i))
	}
	large := Target{ID: "large", PID: process.pid()}
	small := Target{ID: "small", PID: startIdleProcess(t)}
	for _, tier := range []Tier{TierSyscall, TierIter} {
		t.Run(string(tier), func(t *testing.T) {
			s := openForTwoTargets(t, tier)
			if got := setAndSample(t, s, large, small)[0]; got.Valid || !got.OverLimit {
				t.Errorf("beyond the limit: %+v", got)
			}
			if got := setAndSample(t, s, small)[0]; !got.Valid || got.OverLimit {
				t.Errorf("after the large VM has left: %+v", got)
			}
		})
	}
}

package peers

import (
	"testing"
	"time"

	"headroom/planner"
)

func TestHostWithdrawsAfterFailuresOfSeveralSources(t *testing.T) {
	var f arrivalFailures
	now := time.Unix(1e9, 0)
	fail := func(from planner.HostID) bool { return f.noteArrival(from, false, now) }
	for range 10 {
		if fail("a") {
			t.Fatal("one host alone makes another withdraw its slots")
		}
	}
	if !fail("b") || f.whyWithdrawn(now.Add(firstDoubt-1)) == "" || f.whyWithdrawn(now.Add(firstDoubt)) != "" {
		t.Errorf("after a second host's failure: %q until %v", f.whyWithdrawn(now), f.until.Sub(now))
	}
	now = now.Add(firstDoubt)
	if fail("a") || !fail("b") || f.until.Sub(now) != 2*firstDoubt {
		t.Errorf("when both fail again: withdrawn for %v", f.until.Sub(now))
	}
	if f.noteArrival("c", true, now); f.whyWithdrawn(now) != "" || fail("a") || fail("b") {
		t.Error("a VM has arrived, and earlier failures still count")
	}
}

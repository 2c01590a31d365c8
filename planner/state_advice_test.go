package planner

import (
	"fmt"
	"testing"
	"time"

	"headroom/predict"
)

func (w *world) roundAfter(d time.Duration, host HostID) Decision {
	w.now = w.now.Add(d)
	return w.round(host)
}

func TestAdviceStandsWhileItIsValid(t *testing.T) {
	for _, mode := range []Mode{ModeAdvise, ModeApprove} {
		w := site("a", "b", "c", "d", "e", "f", "g", "h", "i")
		w.policy.Mode = mode
		for i := range 10 {
			w.put("a", VMID(fmt.Sprint("vm", i)), 2, 4)
		}
		first := w.round("a")
		w.setCores(first.VM, 1.5)
		w.put(first.To, "other", 3, 4)
		for range 10 {
			if d := w.roundAfter(2*time.Minute, "a"); d.VM != first.VM || d.To != first.To {
				t.Fatalf("%s: %s to %s replaces %s to %s", mode, d.VM, d.To, first.VM, first.To)
			}
		}
		w.setCores("other", 16)
		second := w.roundAfter(2*time.Minute, "a")
		if second.To == first.To || second.To == "" {
			t.Fatalf("%s: the destination is full: %s", mode, explain(second))
		}
		w.setCores(second.VM, 0.1)
		if d := w.roundAfter(2*time.Minute, "a"); d.VM == second.VM || d.VM == "" {
			t.Errorf("%s: the VM hardly helps any more: %s", mode, explain(d))
		}
	}
}

func TestAdviceForBalanceOutlastsABurst(t *testing.T) {
	w := site("a", "b")
	w.policy.Mode = ModeAdvise
	w.fill("a", 10, 4)
	w.round("a")
	first := w.roundAfter(11*time.Minute, "a")
	if first.Cause != CauseBalance {
		t.Fatal(explain(first))
	}
	w.findVM(first.VM).Observed.CPU.Now = predict.Present{Known: true, Demand: 0.1, Burst: true, BurstSize: 1}
	if d := w.roundAfter(6*time.Minute, "a"); d.VM != first.VM || d.Action != ActionAdvise {
		t.Errorf("advice about %s was replaced: %s", first.VM, explain(d))
	}
	w.policy.Mode = ModeAuto
	if d := w.roundAfter(2*time.Minute, "a"); d.VM == first.VM {
		t.Errorf("the VM migrates during its burst: %s", explain(d))
	}
}

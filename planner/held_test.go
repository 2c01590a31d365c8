package planner

import (
	"testing"
	"time"
)

func TestHeldCapacityIsTakenButKeepsNoVMOut(t *testing.T) {
	p, now := DefaultPolicy(), time.Unix(1e9, 0)
	h := Host{ID: "h", Complete: true, Capacity: Capacity{CPU: 8, Memory: 8192},
		Held: []Need{{VM: "held", Memory: 6144, CPU: ConstantDemand(5)}}}
	for memory, fits := range map[MiB]bool{2048: true, 2049: false} {
		o := MakeOffer(now, h, Need{VM: "vm", From: "other", Memory: memory, CPU: ConstantDemand(0.1)}, p)
		if (len(o.Refusals) == 0) != fits {
			t.Errorf("a VM of %v MiB: refusals %v", memory, o.Refusals)
		}
	}
	if pending, _ := h.Scenarios(now); pending.Demand.At(0, 0) != 5 {
		t.Errorf("the held room counts as %v cores, want 5", pending.Demand.At(0, 0))
	}
}

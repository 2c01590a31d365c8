package planner

import (
	"testing"
	"time"
)

func TestLimitBindsAtItsDefaultValueIfAskedFor(t *testing.T) {
	for _, binding := range [][]Limit{nil, {LimitCooldown}} {
		w := site("a", "b")
		w.policy.Binding = binding
		for _, id := range []VMID{"x", "y"} {
			w.put("a", id, 9, 4).History.LastMoved = w.now.Add(-time.Minute)
		}
		w.recordDemand(12)
		if d := w.round("a"); (d.To == "") != (binding != nil) {
			t.Errorf("binding %v: %s", binding, explain(d))
		}
	}
}

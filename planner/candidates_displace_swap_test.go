package planner

import (
	"testing"
	"time"
)

// Host a needs 18 of its 16 cores, and b 11. Each VM of a is too large for b.
func tightSite() *world {
	w := site("a", "b")
	w.put("a", "x", 9, 4)
	w.put("a", "y", 9, 4)
	w.put("b", "p", 5.5, 4)
	w.put("b", "q", 5.5, 4)
	return w
}

func TestTwoVMsAreSwapped(t *testing.T) {
	w := tightSite()
	migrations := w.playAll(30*time.Minute, nil)
	if len(migrations) != 2 || migrations[0].To != "a" || migrations[1].To != "b" || w.hosts["a"].findVM(migrations[0].VM) == nil {
		t.Fatalf("%d moves: %v", len(migrations), migrations)
	}
	if d := w.round("a"); d.Inputs.Risk > 0 {
		t.Error(explain(d))
	}
}

func TestNoSwap(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"that gains nothing": func(w *world) {
			w.hosts["b"].VMs = nil
			w.put("b", "z", 14, 4)
		},
		"for advice":              func(w *world) { w.findVM("x").Policy.Mode, w.findVM("y").Policy.Mode = ModeAdvise, ModeAdvise },
		"of pinned VMs":           func(w *world) { w.findVM("p").Policy.Pin, w.findVM("q").Policy.Pin = PinHere, PinHere },
		"without memory for both": func(w *world) { w.hosts["a"].Capacity.Memory = 10 << 10 },
	} {
		w := tightSite()
		prepare(w)
		if migrations := w.playAll(10*time.Minute, nil); len(migrations) > 0 {
			t.Errorf("%s: %s", name, explain(migrations[0]))
		}
	}
}

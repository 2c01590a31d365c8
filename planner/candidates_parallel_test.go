package planner

import "testing"

func TestAssumedDirtyRateDoesNotBlockADrain(t *testing.T) {
	for _, isMeasured := range []bool{false, true} {
		w := site("a", "b")
		vm := w.put("a", "db", 1, 48)
		vm.DirtyRate, vm.HasDirtyRate = w.policy.Bandwidth, isMeasured
		*w.hosts["a"] = w.hosts["a"].WithDrain(DrainOrder{})
		checkMigration(t, w.round("a"), CauseDrain, !isMeasured)
	}
}

// TestBusyVMHasTheLinkToItself starts a second migration of a drain, or waits.
func TestBusyVMHasTheLinkToItself(t *testing.T) {
	for _, busy := range []VMID{"", "first", "second"} {
		w := site("a", "b")
		w.policy.MaxDrainOutgoing = 4
		var request DrainOrder
		for _, id := range []VMID{"first", "second"} {
			request.Steps = append(request.Steps, DrainStep{VM: id, To: "b"})
			if vm := w.put("a", id, 1, 1); id == busy {
				vm.DirtyRate = 0.4 * w.policy.Bandwidth
			}
		}
		*w.hosts["a"] = w.hosts["a"].WithDrain(request)
		w.hosts["a"].Outgoing = []VMID{"first"}
		checkMigration(t, w.round("a"), CauseDrain, busy == "")
	}
}

func TestDrainRetriesABusyHostOnce(t *testing.T) {
	w := site("a", "b")
	w.put("a", "web", 1, 1)
	*w.hosts["a"] = w.hosts["a"].WithDrain(DrainOrder{Steps: []DrainStep{{VM: "web", To: "b"}}})
	w.round("a") // a new drain forgets all refusals
	busy := []RefusedDestination{{Host: "b", Refusals: []Refusal{refuse(RefuseConcurrency, "receives another VM")}}}
	for _, retries := range []bool{true, false} {
		w.states["a"] = w.states["a"].NoteRefused(w.now, "web", busy, w.policy)
		checkMigration(t, w.round("a"), CauseDrain, retries)

		check := NewDrainCheck(w.now, *w.hosts["a"], DrainOrder{}, []Peer{{ID: "b", Alive: true, Free: map[string]int{}}}, w.states["a"], w.policy)
		if why := check.WhyNotTo(check.FindGuest("web"), "b"); hasKind(why, RefuseBackoff) == retries {
			t.Errorf("the round retries: %t; the plan finds %v", retries, why)
		}
	}
}

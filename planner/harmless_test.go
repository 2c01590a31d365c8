package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/predict"
)

// Each VM has four CPUs of its host to itself, and nothing contends. Only the memory is uneven.
func TestBalancingPutsNoVMOnTheCPUsOfAnother(t *testing.T) {
	w := site("a", "b")
	for host, gib := range map[HostID]MiB{"a": 14, "b": 2} {
		h := w.hosts[host]
		h.Capacity.CPU, h.NUMANodes = 64, []NUMANode{{Memory: 64 << 10}}
		for cpu := range 64 {
			h.NUMANodes[0].CPUs = append(h.NUMANodes[0].CPUs, cpu)
		}
		for i := range 4 {
			vm := w.put(host, VMID(fmt.Sprint(host, i)), 3.5, gib)
			vm.VCPUs, vm.Placement.CPUs = 4, []int{4 * i, 4*i + 1, 4*i + 2, 4*i + 3}
		}
		if crowded := ListCrowdedCPUs(*h, w.policy); len(crowded) > 0 {
			t.Fatal(crowded)
		}
	}
	migrations := w.playAll(time.Hour, nil)
	for id, h := range w.hosts {
		if crowded := ListCrowdedCPUs(*h, w.policy); len(crowded) > 0 {
			t.Errorf("on %s after an hour and %d moves: %v", id, len(migrations), crowded)
		}
	}
}

// Proxmox VE asks each QEMU for its state every ten seconds. An idle VM then uses 0.007 cores for a second instead of 0.002.
func TestIdleVMsThatArePolledMoveForBalancing(t *testing.T) {
	for name, polled := range map[string]float64{"not polled": 0.002, "polled": 0.007} {
		t.Run(name, func(t *testing.T) {
			tracker := predict.NewSurgeTracker(time.Second, nil)
			for range 90 {
				tracker.Observe(polled)
				for range 9 {
					tracker.Observe(0.002)
				}
			}
			w := unbalancedSite()
			for _, h := range w.hosts {
				for i := range h.VMs {
					h.VMs[i].Observed.CPU.Now = tracker.Present()
				}
			}
			if len(w.playAll(time.Hour, nil)) == 0 {
				t.Errorf("no VM moves in an hour, with a gap of %.2f; each has %+v", w.memoryGap(), tracker.Present())
			}
		})
	}
}

// A follower is noted when the move of its leader is decided. If that move fails and the leader is
// shut down within the hour, the follower must not move to a host on which the leader never ran.
func TestNoVMFollowsALeaderThatNeverMoved(t *testing.T) {
	w := site("a", "b")
	w.put("a", "app", 4, 4).Policy.Affinity = []string{"cache"}
	w.put("a", "cache", 2, 4)
	w.put("a", "big", 13, 32).Policy.Pin = PinHere
	first := w.round("a")
	if first.Action != ActionMove || first.VM != "app" {
		t.Fatalf("control: %s", explain(first))
	}
	a := w.hosts["a"]
	a.Learned = a.Learned.Note(MigrationResult{At: w.now, VM: "app", To: first.To, Why: "libvirt refused"})

	w.now = w.now.Add(5 * time.Minute)
	a.VMs = slices.DeleteFunc(a.VMs, func(vm VM) bool { return vm.ID != "cache" }) // shut down: the host is calm
	if d := w.round("a"); d.Action == ActionMove {
		t.Errorf("%s moves to %s: %s", d.VM, d.To, d.Reason)
	}
}

func TestBalancingSendsNoBusyVMToSlowCores(t *testing.T) {
	for cores, wantsMigration := range map[float64]bool{0.5: true, 1.8: false} {
		w := site("fast", "slow")
		w.hosts["fast"].CoreSpeed, w.hosts["slow"].CoreSpeed = 2, 1
		for i := range 4 {
			w.put("fast", VMID(fmt.Sprint("vm", i)), cores, 12).VCPUs = 2
		}
		if migrations := w.playAll(30*time.Minute, nil); (len(migrations) > 0) != wantsMigration {
			t.Errorf("%d VMs migrate that use %v of 2 virtual CPUs", len(migrations), cores)
		}
		if text := w.round("fast").ExplainVM("vm0", w.policy); !wantsMigration && !strings.Contains(text, "too slow") {
			t.Errorf("explain says %q", text)
		}
	}
}

package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"headroom/predict"
)

// setCores changes the present demand of a VM, and its forecast.
func (w *world) setCores(id VMID, cores float64) {
	vm := w.findVM(id)
	vm.VCPUs = max(vm.VCPUs, int(cores)+1)
	vm.CPU, vm.NowCPU = demandShape{level: cores}.forecast(), Cores(cores)
}

// recordDemand gives all VMs a history of some steps, in which they needed what they need now.
func (w *world) recordDemand(steps int) {
	for _, h := range w.hosts {
		for i := range h.VMs {
			vm := &h.VMs[i]
			vm.Observed.CPU.Past = slices.Repeat([]float32{float32(vm.NowCPU)}, steps)
			vm.Observed.CPU.PastUntil = w.now
		}
	}
}

func TestVMMigratesAgainOnlyForContentionThatHasLasted(t *testing.T) {
	for name, c := range map[string]struct {
		from           HostID
		ago            []time.Duration
		steps          int
		wantsMigration bool
	}{
		"return for a surge":          {"b", []time.Duration{time.Hour}, 0, false},
		"return after five minutes":   {"b", []time.Duration{time.Hour}, 1, true},
		"late return":                 {"b", []time.Duration{3 * time.Hour}, 0, true},
		"onwards at once":             {"c", []time.Duration{time.Minute}, 0, false},
		"onwards later":               {"c", []time.Duration{time.Hour}, 0, true},
		"third in an hour":            {"c", []time.Duration{20 * time.Minute, 50 * time.Minute}, 4, false},
		"third after an hour":         {"c", []time.Duration{20 * time.Minute, 61 * time.Minute}, 4, true},
		"possibly around three hosts": {"c", []time.Duration{time.Hour, 90 * time.Minute}, 0, false},
	} {
		w := site("a", "b")
		w.put("a", "big", 14, 8).Policy.Pin = PinHere
		history := &w.put("a", "web", 4, 4).History
		history.LastFrom, history.LastMoved = c.from, w.now.Add(-c.ago[0])
		for _, ago := range c.ago {
			history.Migrations = append(history.Migrations, w.now.Add(-ago))
		}
		w.recordDemand(c.steps)
		if d := w.round("a"); (d.Action == ActionMove) != c.wantsMigration {
			t.Errorf("%s: %s", name, explain(d))
		}
	}
}

func TestVMsStayInAnOverloadedClusterUntilAHostIsAdded(t *testing.T) {
	w := site("a", "b", "c")
	var ids []VMID
	for i := range 18 {
		ids = append(ids, w.put(w.ids()[i%3], VMID(fmt.Sprint("vm", i)), float64(1+i/3)*0.85, 4).ID)
	}
	w.recordDemand(PastSteps)
	random := rand.New(rand.NewPCG(1, 1))
	var migrations []Decision
	for range 60 {
		for _, id := range ids {
			seen := &w.findVM(id).Observed.CPU
			seen.PastUntil = w.now
			w.setCores(id, float64(seen.Past[0])*(0.6+0.8*random.Float64()))
		}
		migrations = append(migrations, w.playAll(time.Minute, nil)...)
	}
	if len(migrations) > 3 {
		t.Errorf("%d migrations in an hour between hosts at 112 %%", len(migrations))
	}
	w.hosts["new"] = testHost("new", 16, 64<<10)
	if w.playAll(5*time.Minute, nil); len(w.hosts["new"].VMs) < 2 {
		t.Errorf("the new host got %d VMs", len(w.hosts["new"].VMs))
	}
}

func TestRecurringBurstsAreRelievedByASwap(t *testing.T) {
	w := site("a", "b")
	w.put("a", "pinned-a", 10, 4).Policy.Pin = PinHere
	w.put("a", "large", 7, 4)
	w.put("b", "pinned-b", 7, 4).Policy.Pin = PinHere
	w.put("b", "small", 4, 4)
	w.recordDemand(PastSteps)
	w.setCores("large", 4)
	if migrations := w.playAll(time.Minute, nil); len(migrations) > 0 {
		t.Fatalf("without bursts: %s", explain(migrations[0]))
	}
	w.findVM("large").Observed.CPU.Now = predict.Present{Known: true, Demand: 4, Burst: true, BurstSize: 4}
	migrations := w.playAll(15*time.Minute, nil)
	if len(migrations) != 2 || w.hostOf("large").ID != "b" || w.hostOf("small").ID != "a" {
		t.Errorf("%d migrations, and large runs on %s", len(migrations), w.hostOf("large").ID)
	}
}

func TestBalancingResumesWhenABurstEnds(t *testing.T) {
	w := site("a", "b")
	w.put("a", "pinned", 1, 24).Policy.Pin = PinHere
	w.put("a", "web", 1, 16).Observed.CPU.Now = predict.Present{Known: true, Demand: 1, Burst: true, BurstSize: 1}
	if migrations := w.playAll(12*time.Minute, nil); len(migrations) > 0 {
		t.Fatalf("during the burst: %s", explain(migrations[0]))
	}
	w.findVM("web").Observed.CPU.Now.Burst = false
	if migrations := w.playAll(time.Minute, nil); len(migrations) != 1 {
		t.Errorf("%d migrations in the minute after the burst, want 1", len(migrations))
	}
}

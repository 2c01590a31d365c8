package planner

import "testing"

// TestHugePagesAreCountedApart asks a host with 4 GiB of ordinary memory and 4 GiB of huge
// pages, of which a VM uses half.
func TestHugePagesAreCountedApart(t *testing.T) {
	h := testHost("b", 4, 4096)
	h.HugePages = []HugePages{{SizeKiB: 2048, Memory: 4096}}
	db := testVM("db", 2048, demandShape{level: 0.1})
	db.HugePageKiB = 2048
	h.VMs = []VM{db}
	for _, c := range []struct {
		memory  MiB
		page    int
		refused bool
	}{{4000, 0, false}, {2000, 2048, false}, {2100, 2048, true}, {100, 1 << 20, true}} {
		vm := testVM("web", c.memory, demandShape{level: 0.1})
		vm.HugePageKiB = c.page
		o := MakeOffer(epoch, *h, NeedOf(vm, *testHost("a", 4, 8192)), DefaultPolicy())
		if refused := len(o.Refusals) > 0; refused != c.refused || refused && o.Refusals[0].Kind != RefuseMemory {
			t.Errorf("%.0f MiB in pages of %d KiB: %+v, want refused %t", c.memory, c.page, o.Refusals, c.refused)
		}
	}
}

// Each host has 64 GiB, and VMs that occupy 80 together. It is KSM that lets them.
func TestOvercommitCountsWhatKSMSaves(t *testing.T) {
	for merged, wantsMigration := range map[MiB]bool{0: false, 40 << 10: true} {
		w := site("a", "b")
		for _, id := range w.ids() {
			w.fill(id, 10, 8)
			h := w.hosts[id]
			h.MemoryOvercommit, h.MergedMemory = 1.5, merged
			for i := range h.VMs {
				h.VMs[i].Mem = demandShape{level: 8 << 10}.forecast()
			}
		}
		if d := w.round("a"); (d.Inputs.Risk == 0) != wantsMigration {
			t.Errorf("%v MiB merged: a risk of %v", merged, d.Inputs.Risk)
		}
		w.hosts["a"].Draining = true
		if d := w.round("a"); (d.To == "b") != wantsMigration {
			t.Errorf("%v MiB merged: %s", merged, explain(d))
		}
	}
}

// Only a has kept the line memory_overcommit = 1, and b is full by allocation.
func TestHostThatForbidsOvercommitDoesNotShiftItsExcess(t *testing.T) {
	w := site("a", "b")
	w.fill("a", 9, 8)
	w.fill("b", 6, 10)
	w.hosts["b"].HasNoCeiling = true
	for i := range w.hosts["b"].VMs {
		w.hosts["b"].VMs[i].MemoryNeed = 2048
	}

	if d := w.round("a"); d.To != "" {
		t.Error(explain(d))
	}
}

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

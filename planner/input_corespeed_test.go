package planner

import (
	"testing"
	"time"
)

// TestOfferCountsWithTheSpeedOfCores: a VM that needs 2 cores would need 4 on a host whose
// cores are half as fast. There is no room for that, though 3 cores are free.
func TestOfferCountsWithTheSpeedOfCores(t *testing.T) {
	h := Host{ID: "b", Capacity: Capacity{CPU: 4, Memory: 8192}, Complete: true, View: ClusterView{Stable: true}}
	for _, tt := range []struct {
		source, here float64
		vcpus        int
		usable       Cores // in cores of the source
		takes        bool
	}{
		{0, 100, 8, 4, true},
		{100, 0, 8, 4, true},
		{110, 100, 8, 4, true}, // measured of equal cores
		{200, 100, 8, 2, false},
		{200, 100, 1, 2, true}, // it cannot use more than 2: one for its virtual CPU, one for QEMU
		{100, 200, 8, 8, true},
		{1e9, 1, 8, 1, false}, // a lie counts as at most 4 times
	} {
		h.CoreSpeed = tt.here
		need := Need{VM: "web", From: "a", VCPUs: tt.vcpus, Memory: 1024, CPU: ConstantDemand(2), CoreSpeed: tt.source}.OnCoresOf(h.CoreSpeed)
		if again := need.OnCoresOf(h.CoreSpeed); again.CPU.Peak != need.CPU.Peak {
			t.Errorf("%+v: converted twice", tt)
		}
		o := MakeOffer(time.Unix(0, 0), h, need, DefaultPolicy())
		if takes := len(o.Refusals) == 0; takes != tt.takes {
			t.Errorf("%+v: refusals %v", tt, o.Refusals)
		}
		if got := o.OnCoresOf(tt.source).Usable.CPU; got != tt.usable {
			t.Errorf("%+v: %v cores are usable", tt, got)
		}
	}
}

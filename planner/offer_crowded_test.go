package planner

import (
	"slices"
	"strings"
	"testing"
)

// TestVMsThatFightForPinnedCPUsAreSeen: the host uses 2.6 of 16 cores, and 1.8 of them are
// wanted from CPU 3 alone.
func TestVMsThatFightForPinnedCPUsAreSeen(t *testing.T) {
	h := testHost("a", 16, 1<<15)
	h.VMs = []VM{testVM("db", 128, demandShape{level: 0.9}), testVM("web", 128, demandShape{level: 0.9}),
		testVM("free", 128, demandShape{level: 0.4}), testVM("wide", 128, demandShape{level: 0.4})}
	h.VMs[0].Placement.CPUs, h.VMs[1].Placement.CPUs, h.VMs[3].Placement.CPUs = []int{3}, []int{3}, []int{3, 4, 5, 6}
	want := []string{"db and web are pinned to CPU 3 and need up to 1.80 cores there"}
	if got := ListCrowdedCPUs(*h, DefaultPolicy()); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if d := decide(h, &Peer{ID: "b"}, State{}, DefaultPolicy()); !strings.Contains(explain(d), want[0]) {
		t.Errorf("the decision does not say it: %s", explain(d))
	}
	h.VMs[1].Placement.CPUs = []int{4}
	if got := ListCrowdedCPUs(*h, DefaultPolicy()); len(got) > 0 {
		t.Errorf("with a CPU each: %q", got)
	}
}

package admission

import (
	"testing"

	"headroom/agent/host"
	"headroom/planner"
)

// newHost has 16 GiB, of which 10 are resident. Copying a or b takes 4 more.
func newHost() (*planner.Host, *host.Memory) {
	return &planner.Host{Capacity: planner.Capacity{Memory: 16 << 10}, VMs: []planner.VM{
		{ID: "a", Memory: 5 << 10, Resident: 1 << 10, GrowsWhenCopied: true},
		{ID: "b", Memory: 5 << 10, Resident: 1 << 10, GrowsWhenCopied: true},
		{ID: "private", Memory: 12 << 10, Resident: 8 << 10},
	}}, &host.Memory{AvailableMiB: 6 << 10}
}

func TestOnlyACopyThatDoesNotFitWaits(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*planner.Host, *host.Memory)
		waits  bool
	}{
		"enough is free":      {func(*planner.Host, *host.Memory) {}, false},
		"the machine is full": {func(_ *planner.Host, m *host.Memory) { m.AvailableMiB = 4 << 10 }, true},
		"the cgroup is full":  {func(h *planner.Host, _ *host.Memory) { h.Capacity.Memory = 13 << 10 }, true},
		"another copy runs":   {func(h *planner.Host, _ *host.Memory) { h.Outgoing = []planner.VMID{"b"} }, true},
		"a VM arrives": {func(h *planner.Host, _ *host.Memory) {
			h.Leases = []planner.Lease{{Need: planner.Need{Memory: 3 << 10}}}
		}, true},
		"it is fully resident": {func(h *planner.Host, m *host.Memory) {
			h.VMs[0].Resident = h.VMs[0].Memory
			m.AvailableMiB = 0
		}, false},
	} {
		h, memory := newHost()
		c.change(h, memory)

		marked := new(CopyGuard).markWaiting(h, memory)
		if (marked[0].Blockers.KeepBusy().FormatFirst() != "") != c.waits || marked[2].Blockers.KeepBusy().FormatFirst() != "" {
			t.Errorf(
				"%s: the shared VM waits for %q, and the private one for %q",
				name,
				marked[0].Blockers.KeepBusy().FormatFirst(),
				marked[2].Blockers.KeepBusy().FormatFirst(),
			)
		}
	}
}

func TestTwoCopiesDoNotShareTheFreeMemory(t *testing.T) {
	var guard CopyGuard
	h, memory := newHost()

	if err := guard.Reserve(&h.VMs[0], h, memory); err != nil {
		t.Fatal(err)
	}
	if guard.Reserve(&h.VMs[1], h, memory) == nil {
		t.Error("the second copy may begin")
	}
}

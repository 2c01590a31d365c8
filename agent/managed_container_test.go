package agent

import (
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/state"
)

// startContainer runs dns on h0, with a limit that no host has.
func (m *fakeManager) startContainer(g fakeGuest) {
	g.node, g.isRunning, g.memoryMiB = "h0", true, 1<<30
	m.change(func() { m.guest = g })
	m.f.runFor(2 * state.InventoryInterval)
}

func (f *fleet) findContainer(host int) api.VM {
	f.t.Helper()
	guests := f.hosts[host].Guests()
	i := slices.IndexFunc(guests, func(g api.VM) bool { return g.IsContainer })
	if i < 0 {
		f.t.Fatalf("h%d lists no container", host)
	}
	return guests[i]
}

func TestContainerIsListedApartFromVMs(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
		m.startContainer(fakeGuest{usedMiB: 200})
		h := f.hosts[0]
		status, overview := h.Status(), h.Overview(0)
		counts := []int{len(h.VMs()), status.Host.VMs, status.Drain.VMs, overview.VMCount, len(overview.VMs),
			status.Host.Containers, len(overview.Containers), len(status.Drain.Others.Running)}
		if slices.Min(counts) != 1 || slices.Max(counts) != 1 {
			t.Errorf("one VM and one container count as %v", counts)
		}
		for restarts, moves := range map[bool]int{false: 1, true: 2} {
			plan, err := h.PreviewDrain(f.t.Context(), api.DrainRequest{RestartContainers: restarts})
			if err != nil || plan.Fits != restarts || len(plan.Moves) != moves || (plan.Others == nil) != restarts {
				t.Errorf("with restarts %v: %+v, %v", restarts, plan, err)
			}
		}
	})
}

func TestContainerCountsWithItsPeakEverywhere(t *testing.T) {
	for peak, fits := range map[float64]bool{512: true, 1 << 29: false} {
		underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
			m.startContainer(fakeGuest{usedMiB: peak})
			m.startContainer(fakeGuest{usedMiB: 10})
			h, ctx := f.hosts[0], f.t.Context()
			capacity, err := h.Capacity(ctx, api.CapacityQuery{})
			if err != nil || capacity.Hosts[0].Fits != fits || capacity.OtherGuests != 0 || capacity.Hosts[0].VMs != 1 {
				t.Errorf("N+1 with %v MiB: %+v, %v", peak, capacity, err)
			}
			if plan, err := h.PreviewDrain(ctx, api.DrainRequest{RestartContainers: true}); err != nil || plan.Fits != fits {
				t.Errorf("dry run with %v MiB: %+v, %v", peak, plan, err)
			}
			if _, err := h.Migrate(ctx, "dns", api.MigrateRequest{To: "h1", RestartContainers: true}); (err == nil) != fits {
				t.Errorf("migration with %v MiB: %v", peak, err)
			}
			for second := 0; fits && second < 30; second++ {
				f.runFor(time.Second)
				if got := f.hosts[1].Status().Host.MemoryUse.AllocatedMiB; got != peak {
					t.Errorf("after %d s, the destination has allocated %v MiB", second, got)
				}
			}
		})
	}
}

func TestVMMakesWayForAContainer(t *testing.T) {
	underManager(t, "auto", func(f *fleet, m *fakeManager, web string) {
		m.startContainer(fakeGuest{usedMiB: 10, apartFrom: []string{"web"}})
		if end := f.awaitEnd(); end.VM != web || end.Outcome != "moved" || m.readGuest().node != "h0" || m.countRequests() != 1 {
			t.Errorf("%+v", end)
		}
	})
}

// h0 stands for an older agent, which knows the container by its number alone.
func TestContainerKeepsTheIDOfAnOlderAgent(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
		m.startContainer(fakeGuest{usedMiB: 10, idOn: map[string]string{"h1": "first", "h2": "first"}})
		f.startRestart()
		f.awaitEnd()
		if _, err := f.hosts[1].Migrate(f.t.Context(), "dns", api.MigrateRequest{To: "h2", RestartContainers: true}); err != nil {
			f.t.Fatal(err)
		}
		f.runFor(30 * time.Second)
		f.stopAgent(2)
		f.startAgent(2, "advise")
		f.runFor(2 * state.InventoryInterval)
		if id := f.findContainer(2).ID; id != "dns" || f.countLeases(2) > 0 {
			t.Errorf("it has the ID %s, and its host %d leases", id, f.countLeases(2))
		}
		m.change(func() { m.guest.idOn = map[string]string{"h2": "second"} })
		f.runFor(2 * state.InventoryInterval)
		if id := f.findContainer(2).ID; id != "second" {
			t.Errorf("the next container with its number has the ID %s", id)
		}
	})
}

package agent

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/driver"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/internal/blocker"
)

// fakeGuest is the container "dns". The fake manager, like Incus, leaves its restart to the driver.
type fakeGuest struct {
	node                  string // empty: it does not exist
	isRunning, failsStart bool
	memoryMiB, usedMiB    float64
	apartFrom             []string
	idOn                  map[string]string // by node; without an entry, it has its former ID
	localDisks            string
	busyUntil             time.Time // the end of its last operation
}

// guestStep is how long the container takes to stop, to move and to start.
const guestStep = 4 * time.Second

func (m *fakeManager) readGuest() (g fakeGuest) {
	m.change(func() { g = m.guest })
	return g
}

func (n *fakeManagerNode) ListOffline(_ context.Context, name string) ([]platform.Domain, error) {
	if name != "" && name != "dns" {
		return nil, nil
	}
	return n.listGuest(false), nil
}

// listGuest returns the container if it is on this node and in that state.
func (n *fakeManagerNode) listGuest(isRunning bool) []platform.Domain {
	g := n.m.readGuest()
	if g.node != n.name || g.isRunning != isRunning {
		return nil
	}
	dom := platform.Domain{ID: "dns", Name: "dns", Reference: "dns", State: platform.ShutOff,
		MaxMemoryMiB: g.memoryMiB, Hardware: platform.Hardware{Platform: "fake cluster"}}
	dom.AddBlocker(blocker.New(blocker.LocalDisks, g.localDisks))
	if g.isRunning {
		dom.State = platform.Running
		dom.ID = cmp.Or(g.idOn[n.name], dom.ID)
		dom.Container = &platform.Container{CgroupDir: "/nonexistent", ReportedMiB: g.usedMiB, FormerID: "dns"}
		dom.Metadata.AntiAffinity = g.apartFrom
	}
	return []platform.Domain{dom}
}

func (n *fakeManagerNode) CheckOfflineMigration(context.Context, managed.Request) error { return nil }

func (n *fakeManagerNode) requestOffline(o managed.Request) (task string, err error) {
	n.m.change(func() {
		n.m.requests, err = append(n.m.requests, o), n.m.answer
		if n.m.guest.isRunning {
			n.m.f.t.Error("a running container is migrated")
		}
		if err == nil && !n.m.fails {
			n.m.guest.node, n.m.guest.busyUntil = o.To, time.Now().Add(guestStep)
		}
	})
	return "task", err
}

func (n *fakeManagerNode) followOffline() managed.Place {
	g := n.m.readGuest()
	if time.Now().Before(g.busyUntil) {
		return managed.Place{IsMoving: true}
	}
	return managed.Place{Node: g.node, IsLive: g.isRunning}
}

func (n *fakeManagerNode) StopGuest(ctx context.Context, _ string) error {
	return n.setRunning(ctx, false)
}

func (n *fakeManagerNode) StartGuest(ctx context.Context, _ string) error {
	if n.m.readGuest().failsStart {
		return fmt.Errorf("%w: no such device", managed.ErrRefused)
	}
	return n.setRunning(ctx, true)
}

func (n *fakeManagerNode) setRunning(ctx context.Context, isRunning bool) error {
	n.m.change(func() {
		if time.Now().Before(n.m.guest.busyUntil) {
			n.m.f.t.Error("the container is stopped or started during another operation")
		}
		n.m.guest.isRunning, n.m.guest.busyUntil = isRunning, time.Now().Add(guestStep)
	})
	driver.Sleep(ctx, guestStep)
	return ctx.Err()
}

func (f *fleet) startRestart() {
	f.t.Helper()
	if _, err := f.hosts[0].Migrate(f.t.Context(), "dns", api.MigrateRequest{To: "h1", RestartContainers: true}); err != nil {
		f.t.Fatal(err)
	}
}

// In mode auto, web would make way for the huge container.
func TestOfflineGuestMigratesOnlyWithItsFlags(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
		const huge = 1 << 30
		for _, c := range []struct {
			guest   fakeGuest
			request api.MigrateRequest
			want    string
		}{
			{fakeGuest{}, api.MigrateRequest{RestartContainers: true}, "add --offline"},
			{fakeGuest{isRunning: true}, api.MigrateRequest{Offline: true}, "add --restart-containers"},
			{fakeGuest{localDisks: "its disk is local"}, api.MigrateRequest{Offline: true}, "its disk is local"},
			{fakeGuest{}, api.MigrateRequest{Offline: true, To: "h0"}, "dns is already on h0"},
			{fakeGuest{isRunning: true, memoryMiB: huge}, api.MigrateRequest{RestartContainers: true}, "GiB are free"},
			{fakeGuest{memoryMiB: huge, localDisks: "local"}, api.MigrateRequest{Offline: true, WithDisks: true, To: "h1"}, "<nil>"},
		} {
			c.guest.node = "h0"
			m.change(func() { m.guest = c.guest })
			f.runFor(2 * state.InventoryInterval)
			if _, err := f.hosts[0].Migrate(f.t.Context(), "dns", c.request); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%+v: %v", c, err)
			}
		}
		begun := time.Now()
		end := f.awaitEnd()
		if end.Outcome != "moved" || end.Method != api.MethodOffline || m.countRequests() != 1 || m.readGuest().isRunning {
			t.Errorf("%+v after %d orders", end, m.countRequests())
		}
		if arrival := latest(f.hosts[1].Migrations, 1)[0]; arrival.Outcome != "owned" || time.Since(begun) > guestStep+2*time.Second {
			t.Errorf("%+v after %v of virtual time", arrival, time.Since(begun))
		}
	})
}

func TestContainerRunsAgainAfterAnAgentStopsAtAnyStep(t *testing.T) {
	for host := range 2 {
		for after := guestStep / 2; after < 3*guestStep; after += guestStep {
			underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
				m.change(func() { m.guest = fakeGuest{node: "h0", isRunning: true} })
				f.startRestart()
				f.runFor(after)
				f.stopAgent(host)
				f.startAgent(host, "advise")
				end, guest := f.awaitEnd(), m.readGuest()
				hasMoved := host == 1 || after > guestStep
				if !guest.isRunning || (guest.node == "h1") != hasMoved || (end.Outcome == "moved") != hasMoved || m.countRequests() > 1 {
					t.Errorf("h%d stopped after %v: %+v, %+v", host, after, guest, end)
				}
			})
		}
	}
}

func TestFailedRestartIsUndoneOrReported(t *testing.T) {
	for name, c := range map[string]struct {
		fault           func(*fakeManager)
		outcome, reason string
	}{
		"refused":    {func(m *fakeManager) { m.answer = managed.ErrRefused }, "aborted", "refused"},
		"unanswered": {func(m *fakeManager) { m.answer = context.DeadlineExceeded }, "aborted", "no reply"},
		"copy fails": {func(m *fakeManager) { m.fails = true }, "aborted", "task"},
		"no start":   {func(m *fakeManager) { m.guest.failsStart = true }, "lost", "no such device"},
	} {
		underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
			m.change(func() { m.guest = fakeGuest{node: "h0", isRunning: true}; c.fault(m) })
			f.startRestart()
			end := f.awaitEnd()
			if end.Outcome != c.outcome || !strings.Contains(end.Reason, c.reason) || m.readGuest().isRunning != (c.outcome == "aborted") {
				t.Errorf("%s: %+v, %+v", name, end, m.readGuest())
			}
		})
	}
}

func TestEvacuatedVMIsNotHeld(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
		f.startMigration(0, "h1")
		f.awaitEnd()
		m.change(func() { m.info["h1"] = platform.HostInfo{Maintenance: "maintenance mode"} })
		m.move(web, 1, "h0")
		f.runFor(time.Minute)
		if vm := findVM(f.hosts[0].agent.state.Current().Host.VMs, web); vm.Blockers.KeepBusy().FormatFirst() != "" {
			t.Errorf("it waits for %s", vm.Blockers.KeepBusy().FormatFirst())
		}
	})
}

func TestLeavingVMIsNotListedAsAnotherGuest(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
		f.startMigration(0, "h1")
		m.change(func() {
			m.info["h0"] = platform.HostInfo{OtherGuests: []platform.OtherGuest{{Name: web, Kind: platform.GuestUnseen}}}
		})
		f.runFor(7 * time.Second)
		during := f.hosts[0].agent.state.Current().OtherGuests
		f.awaitEnd()
		f.runFor(7 * time.Second)
		if after := f.hosts[0].agent.state.Current().OtherGuests; len(during) != 0 || len(after) != 1 {
			t.Errorf("during the migration %v, and after it %v", during, after)
		}
	})
}

package agent

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/managed"
)

// Three failed arrivals from two hosts would close the destination.
func TestCancellationsDoNotCountAgainstTheDestination(t *testing.T) {
	inFleet(t, 3, "advise", func(f *fleet) {
		vms := []string{f.addVM(0, "web", constantDemand(0.1)), f.addVM(1, "db", constantDemand(0.1))}
		f.waitForDemand()
		for i, wait := range []time.Duration{0, 3 * time.Second, 3 * time.Second, 3 * time.Second} {
			source, vm := f.hosts[i%2], vms[i%2]
			f.world.SetDirtyRate(vm, 1e12)
			if _, err := source.Migrate(f.t.Context(), vm, api.MigrateRequest{To: "h2"}); err != nil {
				f.t.Fatal(err)
			}
			time.Sleep(wait) // virtual
			if _, err := source.CancelMigration(f.t.Context(), vm, "ann"); err != nil {
				f.t.Fatal(err)
			}
			f.runFor(5*time.Second, vm)
			end := latest(source.Migrations, 1)[0]
			if !end.Cancelled || !strings.Contains(end.Reason, "cancelled by ann") || f.runnersOf(vm) != end.From {
				t.Errorf("%+v", end)
			}
			f.waitUntil(time.Minute, "the lease has ended", func() bool { return f.countLeases(2) == 0 }, vm)
		}
		if why := f.hosts[2].agent.cluster.WhyArrivalsFail(); why != "" {
			t.Error(why)
		}
		if _, err := f.hosts[0].CancelMigration(f.t.Context(), "web", "ann"); !errors.Is(err, api.ErrConflict) {
			t.Errorf("without a migration: %v", err)
		}
	})
}

func TestManagersTaskIsCancelledOnlyIfThatIsSafe(t *testing.T) {
	for _, c := range []managed.Copy{{CanCancel: true}, {}} {
		underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
			m.change(func() { m.copy, m.fails = c, true })
			f.startMigration(0, "h1")
			f.runFor(3 * time.Second)
			_, err := f.hosts[0].CancelMigration(f.t.Context(), "web", "ann")
			if (err == nil) != c.CanCancel || strings.Contains(fmt.Sprint(err), "it would hang") == c.CanCancel {
				t.Errorf("%+v: %v", c, err)
			}
			if end := f.awaitEnd(); end.Cancelled != c.CanCancel || (m.cancels == 1) != c.CanCancel {
				t.Errorf("%+v: stopped %d tasks: %+v", c, m.cancels, end)
			}
		})
	}
}

func TestCancelledContainerIsStartedAgain(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
		m.change(func() { m.guest = fakeGuest{node: "h0", isRunning: true} })
		f.startRestart()
		f.runFor(guestStep / 2)
		_, err := f.hosts[0].CancelMigration(f.t.Context(), "dns", "ann")
		if end := f.awaitEnd(); err != nil || !end.Cancelled || m.countRequests() > 0 || !m.readGuest().isRunning {
			t.Errorf("%v, %+v, %+v", err, end, m.readGuest())
		}
	})
}

func TestCancellationWaitsForTheManagersCopy(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
		m.change(func() { m.isPreparing, m.fails = true, true })
		f.startMigration(0, "h1")
		f.runFor(2 * time.Second)
		if _, err := f.hosts[0].CancelMigration(f.t.Context(), "web", "ann"); err != nil {
			t.Fatal(err)
		}
		f.runFor(2 * time.Second)
		if host := f.hosts[0].agent.state.Current().Host; len(host.Outgoing) > 0 || host.VMs[0].Blockers.KeepBusy().FormatFirst() == "" {
			t.Errorf("want a free host with a busy VM, got %v and %q", host.Outgoing, host.VMs[0].Blockers.KeepBusy().FormatFirst())
		}
		m.change(func() {
			if m.cancels > 0 {
				t.Error("the task was stopped before that was safe")
			}
			m.isPreparing, m.copy.CanCancel = false, true
		})
		if end := f.awaitEnd(); !end.Cancelled || m.cancels != 1 {
			t.Errorf("stopped %d tasks: %+v", m.cancels, end)
		}
	})
}

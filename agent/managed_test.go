package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/driver"
	"headroom/agent/history/historytest"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/simulated"
	"headroom/internal/blocker"
	"headroom/planner"
)

// fakeManager is a manager of the simulated world. Its moves go on without any agent.
type fakeManager struct {
	mu        sync.Mutex
	f         *fleet
	requests  []managed.Request
	moving    map[string]bool
	info      map[string]platform.HostInfo // by node, beyond its name
	isAway    bool
	delay     time.Duration // before a move begins to show
	lasts     time.Duration // before its copy begins
	fails     bool
	answer    error // to an order, which is carried out unless it is refused
	onRequest func()
	// leftovers are what a node sees of a failed move, by its name.
	leftovers map[string]string
	// stoppedOn is the node that has a VM which does not run; empty: such a VM was removed.
	stoppedOn string
	// copy is what it tells of a copy, and cancels counts those that were cancelled.
	copy        managed.Copy
	cancels     int
	isPreparing bool
	// guest is the one guest that does not migrate live.
	guest   fakeGuest
	storage fakeStorage
}

// fakeManagerNode is what one host sees of it.
type fakeManagerNode struct {
	managed.Manager
	*simulated.Driver
	m      *fakeManager
	name   string
	faults *faults
}

func (m *fakeManager) change(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func (m *fakeManager) countRequests() (n int) { m.change(func() { n = len(m.requests) }); return n }

func (m *fakeManager) move(id string, from int, to string) {
	var delay, lasts time.Duration
	var fails bool
	m.change(func() { delay, lasts, fails = m.delay, m.lasts, m.fails; m.moving[id] = delay == 0 })
	go func() {
		time.Sleep(delay)
		m.change(func() { m.moving[id] = true })
		if time.Sleep(lasts); !fails {
			if _, err := m.f.hosts[from].driver.Migrate(context.Background(),
				hypervisor.MigrateRequest{ID: id, DestURI: "sim://" + to, Live: true}); err != nil {
				m.f.t.Error(err)
			}
		}
		m.change(func() { m.moving[id] = false })
	}()
}

func (n *fakeManagerNode) Traits() driver.Traits                                { return driver.Traits{Name: "fake"} }
func (n *fakeManagerNode) Run(context.Context, driver.Agent) error              { return nil }
func (n *fakeManagerNode) ForgetDomains()                                       {}
func (n *fakeManagerNode) Compare(*planner.Need) []string                       { return nil }
func (n *fakeManagerNode) CheckMigration(context.Context, string, string) error { return nil }
func (n *fakeManagerNode) Connected() (bool, error)                             { return true, nil }

func (n *fakeManagerNode) Features() managed.Features { return managed.Features{Restarter: n} }

func (n *fakeManagerNode) Counters() platform.Readings {
	domains, _ := n.Driver.Domains(context.Background())
	var ids []string
	for i := range domains {
		ids = append(ids, domains[i].ID)
	}
	return faultyDriver{n.Driver, n.faults}.ReadGuests(context.Background(), ids)
}

func (n *fakeManagerNode) ListTasks(context.Context) ([]driver.Task, error) { return nil, nil }

func (n *fakeManagerNode) StoragePools(ctx context.Context) ([]platform.StoragePool, error) {
	return n.Driver.StoragePools(ctx)
}

func (n *fakeManagerNode) HostInfo(context.Context) (info platform.HostInfo, _ error) {
	n.m.change(func() { info = n.m.info[n.name] })
	if len(n.listGuest(true)) > 0 {
		info.OtherGuests = []platform.OtherGuest{{Name: "dns", Kind: platform.GuestContainer}}
	}
	info.Platform, info.Node = cmp.Or(info.Platform, "fake cluster"), n.name
	return info, nil
}

func (n *fakeManagerNode) Domains(ctx context.Context) ([]platform.Domain, error) {
	all, err := n.Driver.Domains(ctx)
	info, _ := n.HostInfo(ctx)
	all = slices.DeleteFunc(all, func(d platform.Domain) bool { return d.Incoming || d.State == platform.ShutOff })
	for i := range all {
		all[i].Reference, all[i].Hardware.Platform, all[i].CPUModel, all[i].Networks = all[i].ID, info.Platform, "", nil
		n.addLocalDisk(&all[i])
	}
	return append(all, n.listGuest(true)...), err
}

func (n *fakeManagerNode) Lookup(ctx context.Context, id string) (platform.Domain, bool, error) {
	all, err := n.Domains(ctx)
	if i := slices.IndexFunc(all, func(d platform.Domain) bool { return d.ID == id }); i >= 0 {
		return all[i], true, nil
	}
	return platform.Domain{}, false, err
}

func (n *fakeManagerNode) StartMigration(_ context.Context, o managed.Request) (task string, err error) {
	if o.Method != planner.MethodLive {
		return n.requestOffline(o)
	}
	var onRequest func()
	n.m.change(func() { n.m.requests, err, onRequest = append(n.m.requests, o), n.m.answer, n.m.onRequest })
	if onRequest != nil {
		onRequest()
	}
	if !errors.Is(err, managed.ErrRefused) {
		n.m.move(o.Reference, int(o.From[1]-'0'), o.To)
	}
	return "task", err
}

func (n *fakeManagerNode) FollowMigration(_ context.Context, o managed.Request) (p managed.Place, err error) {
	if o.Method != planner.MethodLive {
		return n.followOffline(), nil
	}
	n.m.change(func() {
		p.Leftover, p.Copy = n.m.leftovers[n.name], n.m.copy
		p.WhyNoCancel, p.IsPreparing = "it would hang", n.m.isPreparing
		if p.IsMoving = n.m.moving[o.Reference]; n.m.isAway {
			err = errors.New("away")
		}
	})
	if !p.IsMoving {
		p.Node = n.m.f.runnersOf(o.Reference)
		p.IsLive = p.Node != ""
		n.m.change(func() { p.Node = cmp.Or(p.Node, n.m.stoppedOn) })
	}
	return p, err
}

func (n *fakeManagerNode) CancelMigration(context.Context, managed.Request, string) error {
	n.m.change(func() { n.m.cancels++ })
	return nil
}

// underManager runs fn with three agents under a manager, when they know the VM web on h0.
func underManager(t *testing.T, mode string, fn func(f *fleet, m *fakeManager, web string)) {
	t.Helper()
	inFleet(t, 0, mode, func(f *fleet) {
		f.manager = &fakeManager{f: f, moving: map[string]bool{}, info: map[string]platform.HostInfo{}, lasts: 10 * time.Second}
		f.addHosts(3, mode)
		web := f.addVM(0, "web", constantDemand(0.1))
		f.waitForDemand()
		fn(f, f.manager, web)
	})
}

func (f *fleet) waitForDemand() {
	f.t.Helper()
	f.waitUntil(5*time.Minute, "all are ready", func() bool { return !slices.ContainsFunc(f.hosts, func(h *testHost) bool { return !h.knowsDemand() }) })
}

func (f *fleet) startMigration(from int, to string) {
	f.t.Helper()
	if _, err := f.hosts[from].Migrate(f.t.Context(), "web", api.MigrateRequest{To: to}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) countLeases(host int) int {
	h := f.hosts[host].Status().Host
	return h.Leases + h.Incoming
}

// awaitEnd waits until the last migration of h0 has ended and no host has a lease, and returns it.
func (f *fleet) awaitEnd() (m api.Migration) {
	f.t.Helper()
	f.waitUntil(10*time.Minute, "the move has ended", func() bool {
		list := latest(f.hosts[0].Migrations, 1)
		if len(list) > 0 {
			m = list[0]
		}
		return m.Ended != nil && m.Outcome != "unknown" && f.countLeases(1)+f.countLeases(2) == 0
	})
	return m
}

// TestManagedMigrationSurvivesRestarts stops either agent at each moment of a move, for a short and a long time.
func TestManagedMigrationSurvivesRestarts(t *testing.T) {
	for _, host := range []int{0, 1} {
		for _, after := range []time.Duration{0, 3 * time.Second, 11 * time.Second, 14 * time.Second} {
			underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
				f.startMigration(0, "h1")
				synctest.Wait()
				time.Sleep(after)
				f.stopAgent(host)
				time.Sleep(after / time.Second * after)
				f.startAgent(host, "advise")
				if end := f.awaitEnd(); end.Outcome != "moved" || m.countRequests() != 1 || f.runnersOf(web) != "h1" {
					t.Errorf("h%d stopped after %v: %d orders, on %s, %+v", host, after, m.countRequests(), f.runnersOf(web), end)
				}
			})
		}
	}
}

// TestManagedRequestIsInTheJournalFirst starts an agent with the journal as it was when the order was sent,
// and lets the manager show the move only after a minute.
func TestManagedRequestIsInTheJournalFirst(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
		saved := &historytest.Journal{}
		m.change(func() {
			m.delay, m.answer, m.onRequest = time.Minute, io.EOF, func() { _ = f.hosts[0].journal.Each(saved.Put) }
		})
		f.startMigration(0, "h1")
		synctest.Wait()
		f.stopAgent(0)
		f.hosts[0].journal = saved
		f.startAgent(0, "advise")
		if end := f.awaitEnd(); end.Outcome != "moved" || m.countRequests() != 1 {
			t.Errorf("%d orders, %+v", m.countRequests(), end)
		}
	})
}

func TestManagedMigrationEndsAsTheManagerSays(t *testing.T) {
	for name, c := range map[string]struct {
		set           func(*fakeManager)
		outcome, home string
	}{
		"refused":          {func(m *fakeManager) { m.answer = managed.ErrRefused }, "aborted", "h0"},
		"fails":            {func(m *fakeManager) { m.fails = true }, "aborted", "h0"},
		"no answer":        {func(m *fakeManager) { m.answer, m.delay = io.EOF, 40*time.Second }, "moved", "h1"},
		"no answer, fails": {func(m *fakeManager) { m.answer, m.fails, m.lasts = io.EOF, true, 0 }, "aborted", "h0"},
	} {
		underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
			m.change(func() { c.set(m) })
			f.startMigration(0, "h1")
			if end := f.awaitEnd(); end.Outcome != c.outcome || f.runnersOf(web) != c.home || m.countRequests() != 1 {
				t.Errorf("%s: %d orders, on %s, %+v", name, m.countRequests(), f.runnersOf(web), end)
			}
		})
	}
}

func TestAlarmNamesAVMThatNoLongerRuns(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
		m.change(func() { m.fails, m.lasts, m.stoppedOn = true, 2*time.Minute, "h0" })
		_, before, _ := f.hosts[0].agent.events.EventsAfter("")
		f.startMigration(0, "h1")
		f.runFor(5 * time.Second)
		if err := f.hosts[0].driver.Destroy(t.Context(), web); err != nil {
			t.Fatal(err)
		}
		if end := f.awaitEnd(); end.Outcome != "lost" {
			t.Fatalf("the migration has ended as %+v", end)
		}

		events, _, _ := f.hosts[0].agent.events.EventsAfter(before)
		if !slices.ContainsFunc(events, func(e api.Event) bool { return e.Kind == "alarm" }) {
			t.Errorf("no alarm is among the events %+v", events)
		}
		for _, e := range events {
			if e.VM == web && e.VMName != "web" {
				t.Errorf("the event %+v lacks the VM's name", e)
			}
		}
		f.runFor(time.Minute)
		if problems := fmt.Sprint(f.hosts[0].agent.health.Health()); !strings.Contains(problems, "VM web: ") {
			t.Errorf("no problem names the VM: %s", problems)
		}
	})
}

func TestManagedDestinationTellsOfWhatAFailedMigrationHasLeft(t *testing.T) {
	for _, leftover := range []string{"", "a process is left"} {
		underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
			m.change(func() { m.fails, m.leftovers = true, map[string]string{"h1": leftover} })
			f.startMigration(0, "h1")
			f.awaitEnd()
			_, before, _ := f.hosts[1].agent.events.EventsAfter("")
			f.runFor(2 * time.Minute)
			events, _, _ := f.hosts[1].agent.events.EventsAfter(before)
			alarms := ""
			for _, e := range events {
				if e.Kind == "alarm" {
					alarms += e.Text
				}
			}
			if alarms != leftover {
				t.Errorf("alarms %q, want %q", alarms, leftover)
			}
		})
	}
}

// TestManagedLeaseLastsAsLongAsTheMigration, and no longer, although the source's agent is gone for good.
func TestManagedLeaseLastsAsLongAsTheMigration(t *testing.T) {
	for _, fails := range []bool{false, true} {
		underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
			m.change(func() { m.lasts, m.fails = 3*time.Minute, fails })
			f.startMigration(0, "h1")
			synctest.Wait()
			f.stopAgent(0)
			if f.runFor(170 * time.Second); f.countLeases(1) != 1 {
				t.Error("the lease has ended during the move")
			}
			f.waitUntil(time.Minute, "the lease ends", func() bool { return f.countLeases(1) == 0 })
		})
	}
}

func TestManagedMigrationWaitsForAnOperatorIfTheManagerIsAway(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
		m.change(func() { m.isAway = true })
		f.startMigration(0, "h1")
		cfg := *f.hosts[0].agent.state.Config()
		cfg.Planner.MaxCopyTime = config.DurationOf(time.Minute)
		if err := f.hosts[0].agent.Reload(cfg); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if orphans := f.hosts[0].Orphans(); len(orphans) != 1 || !strings.Contains(orphans[0].Advice, "close") {
			t.Fatalf("orphans: %+v", orphans)
		}
		problems := f.hosts[0].agent.health.Health().Problems
		if !slices.ContainsFunc(problems, func(p api.HealthProblem) bool { return p.Code == "migration_stuck" }) {
			t.Errorf("health lists %+v", problems)
		}
		for action, works := range map[string]bool{"destroy": false, "close": true} {
			if err := f.hosts[0].Override(f.t.Context(), web, api.OverrideRequest{Action: action, By: "me", Evidence: "seen"}); (err == nil) != works {
				t.Errorf("%s: %v", action, err)
			}
		}
		if end := f.awaitEnd(); end.Outcome != "closed" {
			t.Errorf("%+v", end)
		}
	})
}

// TestManagedVMThatIsMovedBackIsLeftAlone overloads a host. What the planner moves away, the manager moves back.
func TestManagedVMThatIsMovedBackIsLeftAlone(t *testing.T) {
	underManager(t, "auto", func(f *fleet, m *fakeManager, _ string) {
		f.addVM(0, "a", constantDemand(0.7))
		f.addVM(0, "b", constantDemand(0.7))
		f.waitUntil(10*time.Minute, "a move", func() bool { return m.countRequests() > 0 })
		first := f.awaitEnd()
		m.move(first.VM, int(first.To[1]-'0'), "h0")
		f.runFor(4 * time.Minute)
		if f.runnersOf(first.VM) != "h0" || m.countRequests() < 2 {
			t.Errorf("%s runs on %s after %d orders; another VM should have left", first.VM, f.runnersOf(first.VM), m.countRequests())
		}
		if vm := findVM(
			f.hosts[0].agent.state.Current().Host.VMs,
			first.VM,
		); len(vm.History.Migrations) != 2 ||
			!strings.Contains(vm.Blockers.KeepCodes(blocker.Held, blocker.Balancer).FormatFirst(), "was moved back") {
			t.Errorf("its moves are %v, and it waits for %q", vm.History.Migrations, vm.Blockers.KeepCodes(blocker.Held, blocker.Balancer).FormatFirst())
		}
	})
}

func findVM(list []planner.VM, id string) planner.VM {
	return list[slices.IndexFunc(list, func(vm planner.VM) bool { return string(vm.ID) == id })]
}

func TestOthersMigrationIsListedAndForecastsFollow(t *testing.T) {
	underManager(t, "advise", func(f *fleet, m *fakeManager, web string) {
		m.move(web, 0, "h2")
		if end := f.awaitEnd(); end.Cause != "other" || end.To != "h2" || end.Outcome != "moved" {
			t.Errorf("%+v", end)
		}
		f.waitUntil(8*time.Second, "h2 knows its demand, sooner than it could learn it", f.hosts[2].knowsDemand)
	})
}

func TestManagedHostsThatTakeNothing(t *testing.T) {
	for why, info := range map[string]platform.HostInfo{"evacuated": {Maintenance: "evacuated"}, "under other cluster": {Platform: "other cluster"}} {
		underManager(t, "advise", func(f *fleet, m *fakeManager, _ string) {
			m.change(func() { m.info["h1"] = info })
			f.runFor(10 * time.Second)
			if _, err := f.hosts[0].Migrate(f.t.Context(), "web", api.MigrateRequest{To: "h1"}); err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("%s: %v", why, err)
			}
		})
	}
}

func TestLibvirtAndAManagerTakeNoVMsOfEachOther(t *testing.T) {
	underManager(t, "advise", func(f *fleet, _ *fakeManager, _ string) {
		f.stopAgent(1)
		f.manager = nil
		f.startAgent(1, "advise")
		f.addVM(1, "db", constantDemand(0.1))
		f.waitForDemand()
		for from, vm := range []string{"web", "db"} {
			_, err := f.hosts[from].Migrate(f.t.Context(), vm, api.MigrateRequest{To: fmt.Sprint("h", 1-from)})
			if err == nil || !strings.Contains(err.Error(), "under libvirt") {
				t.Errorf("%s: %v", vm, err)
			}
		}
	})
}

// TestManagerThatBalancesGetsOnlyAdvice, also for a VM whose own mode is auto.
func TestManagerThatBalancesGetsOnlyAdvice(t *testing.T) {
	underManager(t, "auto", func(f *fleet, m *fakeManager, _ string) {
		m.change(func() { m.info["h0"] = platform.HostInfo{AdviseOnly: "it balances"} })
		for _, name := range []string{"a", "b"} {
			if err := f.hosts[0].driver.SetMetadata(f.t.Context(), f.addVM(0, name, constantDemand(0.7)), platform.Metadata{Mode: "auto"}); err != nil {
				t.Fatal(err)
			}
		}
		f.runFor(2 * time.Minute)
		if d := latest(f.hosts[0].Decisions, 1); m.countRequests() > 0 || d[0].Action != string(planner.ActionAdvise) {
			t.Errorf("%d orders, %+v", m.countRequests(), d)
		}
	})
}

func TestPlatformIsChosen(t *testing.T) {
	kinds := []managerKind{{name: "absent", isInstalled: func() bool { return false }}, {name: "there", isInstalled: func() bool { return true }}}
	for _, c := range []struct {
		setting, uri string
		hasLibvirt   bool
		want         string
	}{
		{"auto", "", false, "there"}, {"", "", false, "there"}, {"auto", "", true, ""}, {"auto", "xen:///system", false, ""},
		{"libvirt", "", false, ""}, {"absent", "", true, "absent"},
	} {
		kind, err := chooseManager(&config.Config{Agent: config.Agent{Platform: c.setting}, Libvirt: config.Libvirt{URI: c.uri}}, kinds, c.hasLibvirt)
		if got := cmp.Or(kind, &managerKind{}).name; err != nil || got != c.want {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
	if err := CheckPlatform(config.Config{Agent: config.Agent{Platform: "pve"}}); err == nil ||
		!strings.Contains(err.Error(), "auto, libvirt, proxmox, incus") {
		t.Errorf("an unknown platform: %v", err)
	}
}

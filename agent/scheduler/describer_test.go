package scheduler

import (
	"log/slog"
	"strings"
	"testing"

	"headroom/agent/config"
	"headroom/agent/driver"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/agent/resource"
	"headroom/agent/state"
	"headroom/agent/vms"
	"headroom/internal/blocker"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/negotiate"
	"headroom/predict"
)

// plainDriver lists one paused VM. It guards migrations unless told otherwise.
type plainDriver struct {
	driver.Driver
	lacksGuard bool
}

func (plainDriver) Traits() driver.Traits { return driver.Traits{} }

func (d plainDriver) Guard(*platform.Domain) (negotiate.Guard, string) {
	if d.lacksGuard {
		return driver.NoGuard, "nothing locks its disks"
	}

	return negotiate.GuardPaused, ""
}

func openState(t *testing.T) *state.Host {
	t.Helper()

	h, err := state.OpenHost(state.HostOptions{
		ID:            "b",
		Config:        config.Default(),
		Logger:        slog.New(slog.DiscardHandler),
		Journal:       &historytest.Journal{},
		FindLinkSpeed: func() float64 { return 0 },
	})
	if err != nil {
		t.Fatal(err)
	}

	return h
}

func newDescriber(t *testing.T) *Describer {
	return &Describer{State: openState(t), Driver: plainDriver{}}
}

// TestArrivalIsNotedFirst: while a VM still carries the stamp under which it came, its
// metadata do not say when it moved, and the planner could not keep the cool-down.
func TestArrivalIsNotedFirst(t *testing.T) {
	for _, c := range []struct {
		name string
		meta platform.Metadata
		job  string
		busy string
	}{
		{"never moved", platform.Metadata{}, "", ""},
		{"arrived", platform.Metadata{Attempt: 1, Lease: "1-a", From: "a", To: "b"}, "", "the recording of its arrival in its metadata"},
		{"arrived and busy", platform.Metadata{Attempt: 1, Lease: "1-a", From: "a", To: "b"}, "backup", "backup"},
		{"arrived and noted", platform.Metadata{Attempt: 1, From: "a", To: "b", PreviousHost: "a"}, "", ""},
		{"stamped to leave", platform.Metadata{Attempt: 2, Lease: "2-b", From: "b", To: "c"}, "", ""},
		{"stayed", platform.Metadata{Attempt: 2, From: "b"}, "", ""},
	} {
		dom := platform.Domain{Metadata: c.meta}
		dom.AddBlocker(blocker.New(blocker.Job, c.job))
		vm := newDescriber(t).describeVM(&vms.VM{Domain: dom})
		if vm.Blockers.KeepBusy().FormatFirst() != c.busy {
			t.Errorf("%s: waits for %q, want %q", c.name, vm.Blockers.KeepBusy().FormatFirst(), c.busy)
		}
	}
}

// TestUnconfirmedMigrationKeepsTheVM: a VM does not leave for a second host while the first
// one may still have its copy.
func TestUnconfirmedMigrationKeepsTheVM(t *testing.T) {
	before := []planner.VM{{ID: "web"}, {ID: "db"}}
	after := markUnconfirmed(
		before,
		map[planner.VMID]planner.HostID{"web": "b"},
		func(planner.HostID) string { return "h1" },
	)
	if !strings.Contains(after[0].Blockers.KeepBusy().FormatFirst(), "h1 has to confirm") ||
		after[1].Blockers.KeepBusy().FormatFirst() != "" ||
		before[0].Blockers.KeepBusy().FormatFirst() != "" {
		t.Errorf("%+v became %+v", before, after)
	}
}

// TestForecastsReachThePlanner: a VM without taps has no network forecast, because its
// traffic cannot be measured.
func TestForecastsReachThePlanner(t *testing.T) {
	v := &vms.VM{Domain: platform.Domain{Taps: []string{"tap0"}}, Demand: 0.5}
	for _, r := range []units.Resource{units.CPU, units.Memory, units.Disk, units.Network} {
		v.Forecasts[r] = &predict.Forecast{Method: r.String()}
	}

	p := newDescriber(t).describeVM(v)
	if p.CPU.Method != "cpu" || p.Mem.Method != "memory" || p.Disk.Method != "disk" || p.Network.Method != "network" ||
		p.NowCPU != 0.5 {
		t.Errorf("the planner got %+v", p)
	}

	v.Domain.Taps = nil
	if p := newDescriber(t).describeVM(v); p.Network.Method != "" || p.Disk.Method != "disk" {
		t.Errorf("without taps: network %q, disk %q", p.Network.Method, p.Disk.Method)
	}
}

func TestAgentAddsBlockersOnlyWhereTheyApply(t *testing.T) {
	running := platform.Domain{ID: "v", Name: "web", State: platform.Running}
	if found := newDescriber(t).listBlockers(&vms.VM{Domain: running}); len(found) > 0 {
		t.Errorf("an ordinary VM has %v", found)
	}

	for code, change := range map[blocker.Code]func(*Describer, *vms.VM){
		blocker.NoGuard:       func(a *Describer, _ *vms.VM) { a.Driver = plainDriver{lacksGuard: true} },
		blocker.StorageOutage: func(_ *Describer, v *vms.VM) { v.Usage.Outage = resource.Hung },
		blocker.Prelaunch:     func(_ *Describer, v *vms.VM) { v.Domain.IsPrelaunch = true },
	} {
		a, v := newDescriber(t), vms.VM{Domain: running}
		change(a, &v)
		if found := a.listBlockers(&v); len(found) != 1 || !found.Has(code) {
			t.Errorf("got %v, want %s", found, code)
		}

		v.Domain.State = platform.ShutOff
		if found := a.listBlockers(&v); len(found) > 0 {
			t.Errorf("a shut-off VM has %v", found)
		}
	}
}

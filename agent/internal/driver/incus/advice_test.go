package incus

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/internal/driver/managed"
)

// Incus refuses migration.stateful=true, or the start after it, with these devices. And it deletes an ephemeral VM that stops.
func TestNoVMIsToldToStopThatWouldNotComeBack(t *testing.T) {
	with := func(d device) func(*instance) { return func(in *instance) { in.Devices["extra"] = d } }
	for name, change := range map[string]func(*instance){
		"a folder":             with(device{"type": "disk", "source": "/srv", "path": "/mnt"}),
		"a shared file system": with(device{"type": "disk", "pool": "ceph", "source": "data", "path": "/mnt"}),
		"a local disk":         with(device{"type": "disk", "pool": "local", "source": "data"}),
		"NVMe":                 with(device{"type": "disk", "pool": "ceph", "source": "data", "io.bus": "nvme"}),
		"a GPU":                with(device{"type": "gpu"}),
		"ephemeral":            func(in *instance) { in.IsEphemeral = true },
		"ephemeral and pinned": func(in *instance) { in.IsEphemeral, in.Config["limits.cpu"] = true, "0-3" },
	} {
		in := newWeb()
		delete(in.Config, stateful)
		change(&in)
		m, _ := newFake(t, in)
		if says := readFirst(t, m).MigrationBlocker; says == "" || strings.Contains(says, "incus ") || strings.Contains(says, "restart") {
			t.Errorf("%s: %q", name, says)
		}
	}
}

func TestVMsOfIncus7AreUnderstood(t *testing.T) {
	for _, started := range []string{"", "{}"} {
		in := newWeb()
		in.Config["volatile.vm.boot_state"], in.Config["limits.cpu"] = started, "sockets=2,cores=8,threads=2"
		in.Devices["data"] = device{"type": "disk", "pool": "local", "source": "data", "dependent": "true"}
		m, d := newFake(t, in)
		d.answers["/1.0"] = strings.Replace(d.answers["/1.0"], `"server_name"`, `"server_version":"7.0.1","server_name"`, 1)
		if dom := readFirst(t, m); dom.Migratable != (started != "") || dom.VCPUs != 32 || len(dom.CopiedDisks()) != 1 {
			t.Errorf("boot state %q: %+v", started, dom)
		}
	}
}

func TestProgressIsRead(t *testing.T) {
	m, d := newFake(t, newWeb())
	d.answers["/1.0/operations/t/wait"] = `{"status":"Running"}`
	d.answers["/1.0/operations/t"] = `{"metadata":{"progress":{"stage":"live_migrate_instance","percent":"40","speed":"9000"}}}`
	if p, err := m.FollowMove(t.Context(), managed.Order{Task: "t"}); err != nil || p.Copy != (managed.Copy{Percent: 40, Speed: 9000}) {
		t.Errorf("%+v, %v", p, err)
	}
}

func TestOtherGuestsAreNamed(t *testing.T) {
	container, stopped := newWeb(), newWeb()
	container.Name, container.Project, container.Type, stopped.Name, stopped.Status = "dns", defaultProject, "container", "old", "Stopped"
	m, _ := newFake(t, newWeb(), container, stopped)
	readFirst(t, m)
	const want = "[{dns container with a restart, run incus stop dns; incus move dns --target HOST; incus start dns} " +
		"{shop_old shut off incus move old --target HOST --project shop}]"
	if info, err := m.HostInfo(t.Context()); err != nil || fmt.Sprint(info.OtherGuests) != want {
		t.Errorf("%v, %v", info.OtherGuests, err)
	}
}

// Incus asks all members for each list.
func TestInstancesAreListedOnlyAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, d := newFake(t, newWeb())
		listsInAMinute := func() bool {
			d.calls = nil
			for range 12 {
				readFirst(t, m)
				time.Sleep(5 * time.Second)
			}
			return slices.ContainsFunc(d.calls, func(call string) bool { return strings.HasPrefix(call, "GET /1.0/instances?") })
		}
		if atStart, inCalm := listsInAMinute(), listsInAMinute(); !atStart || inCalm {
			t.Errorf("lists at the start: %v, in calm: %v", atStart, inCalm)
		}
		d.answers["/1.0/instances/web"] = strings.Replace(d.answers["/1.0/instances/web"], "Running", "Frozen", 1)
		if listsInAMinute() || readFirst(t, m).Job != "its pause" {
			t.Errorf("a pause is not seen without a list: %q", d.calls)
		}
		if err := os.MkdirAll(m.dataDir+"/virtual-machines/new", 0o700); err != nil || !listsInAMinute() {
			t.Errorf("no list after a new instance: %v", err)
		}
	})
}

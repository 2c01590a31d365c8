package proxmox

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"headroom/agent/driver/drivertest"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/planner"
)

func readOffline(t *testing.T, m *Manager, name string) platform.Domain {
	t.Helper()
	guests, err := m.ListOffline(t.Context(), name)
	if err != nil || len(guests) != 1 {
		t.Fatalf("%q: %+v, %v", name, guests, err)
	}
	return guests[0]
}

func TestShutOffVMKeepsItsID(t *testing.T) {
	api := answers{"config": `{"smbios1":"uuid=a"}`}
	m := newNode(t, api, "-smbios", "type=1,uuid=a")
	id := readFirst(t, m).ID
	api["qemu"] = `[{"vmid":100,"name":"web","status":"stopped"}]`
	for _, name := range []string{"", "web", "100", id} {
		if guest := readOffline(t, m, name); guest.ID != id || guest.State != platform.ShutOff {
			t.Errorf("%q: %+v", name, guest)
		}
	}
}

func TestContainerVolumes(t *testing.T) {
	for config, want := range map[string]string{
		`"rootfs":"nas:200/vm-200-disk-0.raw,size=4G"`:     "copies 0 MiB: ;",
		`"mp0":"/srv,mp=/srv,shared=1"`:                    "copies 0 MiB: ;",
		`"rootfs":"lvm:vm-200-disk-0,size=4G"`:             "copies 4096 MiB: its disk lvm:vm-200-disk-0",
		`"mp1":"mp=/a,volume=lvm:vm-200-disk-1,size=512M"`: "copies 512 MiB",
		`"unused0":"lvm:vm-200-disk-2"`:                    "--with-disks",
		`"rootfs":"hidden:vm-200-disk-0,size=1G"`:          "Datastore.Audit",
		`"mp0":"/srv,mp=/srv"`:                             "add shared=1",
		`"dev0":"/dev/ttyUSB0"`:                            "its setting dev0",
		`"lxc":[["lxc.mount.entry","/dev/dri dev/dri"]]`:   "its setting lxc",
	} {
		guest := readOffline(t, newNode(t, answers{
			"lxc":     `[{"vmid":200,"name":"dns","status":"stopped"}]`,
			"storage": `[{"storage":"nas","shared":1},{"storage":"lvm","shared":0}]`,
			"config":  "{" + config + "}",
		}), "dns")
		var size int64
		for _, disk := range guest.Disks {
			size += disk.Image.Size
		}
		got := fmt.Sprintf("copies %d MiB: %s%s%s;", size>>20, guest.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst(),
			drivertest.DescribeObjections(guest), guest.NameJob())
		if !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", config, got, want)
		}
	}
}

func TestOfflineGuestIsCheckedAgainBeforeItsRequest(t *testing.T) {
	const stopped = `{"vmid":100,"status":"stopped"}`
	for want, api := range map[string]answers{
		"<nil>":           {"current": stopped},
		"is running now":  {"current": `{"vmid":100,"status":"running","pid":7}`},
		"its lock backup": {"current": `{"vmid":100,"status":"stopped","lock":"backup"}`},
		"--with-disks":    {"current": stopped, "migrate": `{"local_disks":[{"volid":"lvm:vm-100-disk-0","size":9}]}`},
		"does not allow":  {"current": stopped, "migrate": `{"allowed_nodes":["c"]}`},
	} {
		m := newNode(t, api)
		readFirst(t, m)
		request := managed.Request{Reference: "100", From: "a", To: "b", Method: planner.MethodOffline}
		if err := m.CheckOfflineMigration(t.Context(), request); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// readOnlyToken refuses the check of a migration.
type readOnlyToken struct{ answers }

func (a readOnlyToken) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/migrate") {
		return &http.Response{StatusCode: http.StatusForbidden, Body: io.NopCloser(strings.NewReader("{}"))}, nil
	}
	return a.answers.RoundTrip(r)
}

func TestNewPrivilegeIsNoticedForAllVMs(t *testing.T) {
	m := newNode(t, readOnlyToken{})
	guests := []guest{{VMID: "100", PID: 7, id: "a"}, {VMID: "101", PID: 8, id: "b"}}
	read := func(i int) {
		if err := m.readDetails(t.Context(), "a", &guests[i]); err != nil {
			t.Fatal(err)
		}
	}
	read(0)
	read(1)
	m.client.Transport = answers{}
	read(0)
	if next, step := m.chooseGuest(guests); next != &guests[1] || step != stepCheck {
		t.Errorf("next is step %d of %+v", step, next)
	}
}

func TestDoctorWarnsOfAStrayProcess(t *testing.T) {
	for tasks, want := range map[string]bool{`[]`: true, `[{"type":"qmigrate","id":"101"}]`: false} {
		m := newNode(t, answers{"resources": `[{"vmid":101,"node":"b"}]`, "tasks": tasks})
		writeFile(t, m, "proc/net/unix", "0: 2 0 00010000 1 1 5 /run/qemu-server/101.qmp\n", 0o600)
		if got := fmt.Sprint(m.Diagnose(t.Context())); strings.Contains(got, "VM 101 belongs to b") != want {
			t.Errorf("with the tasks %s: %s", tasks, got)
		}
	}
}

func TestStaleLockIsNothingToWaitFor(t *testing.T) {
	m := newNode(t, answers{"qemu": `[{"vmid":100,"pid":7,"lock":"migrate"}]`})
	m.noteStaleLock("100")
	if dom := readFirst(t, m); dom.NameJob() != "" || !drivertest.OnlyFailsOver(dom.Blockers) || !strings.Contains(dom.ExplainUnmovable(), "qm unlock 100") {
		t.Errorf("%+v", dom)
	}
}

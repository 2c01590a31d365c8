package proxmox

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/driver"
	"headroom/agent/driver/drivertest"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/internal/blocker"
)

// answers are those of node a, by the last part of the path. It has the VM 100.
type answers map[string]string

func (a answers) RoundTrip(r *http.Request) (*http.Response, error) {
	usual := answers{
		"status":    `[{"type":"cluster","name":"c","quorate":1},{"name":"a","local":1,"online":1},{"name":"b","online":1},{"name":"c","online":1}]`,
		"qemu":      `[{"vmid":100,"name":"web","pid":7}]`,
		"resources": `[{"vmid":100,"node":"a","status":"running"}]`,
		"current":   `{"vmid":100,"pid":7,"qmpstatus":"running"}`,
		"migrate":   `{"running":1,"allowed_nodes":["b","c"]}`,
		"groups":    `[]`,
		"ha":        `[]`,
		"nodes":     `[]`,
		"rules":     `[]`,
		"tasks":     `[]`,
	}
	name := path.Base(r.URL.Path)
	if strings.Contains(r.URL.Path, "/ha/status/") {
		name = "ha"
	}
	if r.Method == http.MethodPost {
		form, _ := io.ReadAll(r.Body)
		name, a["order"] = "task", string(form)
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"data":` + cmp.Or(a[name], usual[name], "null") + `}`))}, nil
}

// newNode returns a manager whose node has a token, and a QEMU as process 7.
func newNode(t *testing.T, api http.RoundTripper, arguments ...string) *Manager {
	m := New()
	m.root, m.client.Transport = t.TempDir(), api
	m.host.Root = m.root
	m.host.ReadLinks = drivertest.Host{}.ReadLinks
	writeFile(t, m, tokenFile, "headroom@pve!agent="+secret, 0o600)
	writeFile(t, m, "proc/7/cmdline", strings.Join(append([]string{"kvm"}, arguments...), "\x00"), 0o600)
	writeFile(t, m, "proc/net/unix", "", 0o600)
	return m
}

// readFirst returns the first VM with its details.
func readFirst(t *testing.T, m *Manager) platform.Domain {
	t.Helper()
	_, errList := m.Domains(t.Context())
	list, _ := m.list.Last()
	if err := cmp.Or(errList, m.readDetails(t.Context(), "a", &list.running[0])); err != nil {
		t.Fatal(err)
	}
	all, _ := m.Domains(t.Context())
	return all[0]
}

func TestPausedVMStays(t *testing.T) {
	m := newNode(t, answers{"resources": `[{"vmid":100,"node":"a","status":"paused"}]`, "current": `{"vmid":100,"pid":7,"qmpstatus":"paused"}`})
	if dom := readFirst(t, m); dom.State != platform.Paused || !strings.Contains(dom.ExplainUnmovable(), "qm resume") {
		t.Errorf("it is %s, and waits for %q", dom.State, dom.NameJob())
	}
	if err := m.CheckMigration(t.Context(), "100", "b"); !strings.Contains(fmt.Sprint(err), "paused") {
		t.Error(err)
	}
}

func TestVMStaysInANetworkThatEndsAtItsNode(t *testing.T) {
	for _, c := range []struct {
		port, tags string
		migrations bool
	}{{"fwpr100p0", "", false}, {"tap100i0", "headroom.private-networks.leave", true}, {"vxlan_lan", "", true}, {"vmbr0.10", "", true}} {
		m := newNode(t, answers{"config": `{"net0":"virtio=BC:24:11:00:00:01,bridge=lan"}`, "qemu": `[{"vmid":100,"pid":7,"tags":"` + c.tags + `"}]`})
		m.host.ReadLinks = drivertest.Host{Links: drivertest.NewBridge("lan", 1, drivertest.NewPort(c.port))}.ReadLinks
		if dom := readFirst(t, m); dom.IsMigratable() != c.migrations {
			t.Errorf("%+v: %q", c, dom.ExplainUnmovable())
		}
	}
}

func TestRulesOfHAAreReadBeforeAMigration(t *testing.T) {
	api := answers{"ha": `[{"type":"master","status":"a (active, now)"},
		{"type":"service","sid":"vm:100","node":"a","crm_state":"started","request_state":"started"}]`}
	m := newNode(t, api)
	readFirst(t, m)
	if err := m.CheckMigration(t.Context(), "100", "b"); err != nil {
		t.Fatal(err)
	}
	api["rules"] = `[{"rule":"keep","type":"node-affinity","resources":"vm:100","nodes":"a:2,b:1"}]`
	if err := m.CheckMigration(t.Context(), "100", "b"); !strings.HasPrefix(fmt.Sprint(err), "HA rule keep keeps it on a: ") {
		t.Error(err)
	}
}

// During an upgrade some nodes can take the state of a firewall and some cannot, and moves to both may begin at once.
func TestStateOfTheFirewallGoesOnlyToNodesThatTakeIt(t *testing.T) {
	api := answers{"migrate": `{"running":1,"has-dbus-vmstate":1}`, "migration": `{}`}
	m := newNode(t, api)
	readFirst(t, m)
	errOld := m.CheckMigration(t.Context(), "100", "b")
	api["migration"] = `{"has-dbus-vmstate":1}`
	if err := cmp.Or(errOld, m.CheckMigration(t.Context(), "101", "c")); err != nil {
		t.Fatal(err)
	}
	for node, want := range map[string]bool{"b": false, "c": true} {
		_, err := m.StartMigration(t.Context(), managed.Request{Reference: "100", From: "a", To: node})
		if err != nil || strings.Contains(api["order"], "with-conntrack-state") != want {
			t.Errorf("to %s: %q, %v", node, api["order"], err)
		}
	}
}

func TestReplicatedDiskIsAtItsReplicas(t *testing.T) {
	const disk = `{"volid":"zfs:vm-100-disk-0","size":536870912000,"replicate":1}`
	api := answers{"replication": `[{"guest":100,"target":"b","last_sync":1}]`, "migrate": `{"running":1,"local_disks":[` + disk + `]}`}
	m := newNode(t, api)
	dom := readFirst(t, m)
	if claims := dom.Hardware.Claims; !dom.IsMigratable() || dom.Blockers.Has(blocker.LocalDisks) || len(dom.CopiedDisks()) > 0 || len(claims) != 1 ||
		claims[0].Place != "c" {
		t.Errorf("%+v", dom)
	}
	_, err := m.StartMigration(t.Context(), managed.Request{Reference: "100", From: "a", To: "b"})
	if err != nil || !strings.Contains(api["order"], "with-local-disks=1") {
		t.Errorf("%q, %v", api["order"], err)
	}
	api["migrate"] = `{"running":1,"local_disks":[` + disk + `,{"volid":"zfs:vm-100-disk-1","size":9,"replicate":0}]}`
	if dom := readFirst(t, m); len(dom.CopiedDisks()) != 1 || !strings.Contains(dom.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst(), "disk-1") {
		t.Errorf("with a disk that is not replicated: %+v", dom)
	}
}

func TestDisksOnCephAreNotTakenForIdle(t *testing.T) {
	const ceph, cd = "file=rbd:ceph/vm-100-disk-0:conf=/etc/pve/ceph.conf,if=none", "file=/mnt/a.iso,media=cdrom"
	for want, arguments := range map[string][]string{
		"true true":   {"-drive", ceph, "-drive", cd},
		"true false":  {"-blockdev", `{"file":{"driver":"rbd","image":"vm-100-disk-0"}}`, "-blockdev", `{"file":{"driver":"file","filename":"/mnt/b.raw"}}`},
		"false false": {"-drive", "file=/dev/rbd-pve/1/ceph/vm-100-disk-0"},
	} {
		dom := readFirst(t, newNode(t, answers{}, arguments...))
		if got := fmt.Sprint(dom.HasNetworkDisks()); got != want {
			t.Errorf("%q: %s", arguments, got)
		}
	}
}

func TestOtherGuestsAreNamed(t *testing.T) {
	m := newNode(t, answers{"qemu": `[{"vmid":100,"pid":7},{"vmid":101,"name":"off"},{"vmid":102,"template":1}]`,
		"resources": `[{"vmid":200,"type":"lxc","node":"a","name":"dns"},{"vmid":201,"type":"lxc","node":"a"},{"vmid":202,"type":"lxc","node":"b"}]`})
	const line = "0: 2 0 00010000 0001 01 9 "
	writeFile(t, m, "proc/net/unix",
		line+"/var/run/qemu-server/100.qmp\n"+line+"/var/run/qemu-server/103.qmp\n"+line+"@/var/lib/lxc/200/command\n", 0o600)
	readFirst(t, m)
	const want = "[{103 unseen  the token may not see it: give it VM.Audit on /vms  false true} " +
		"{dns container  with a restart, run pct migrate 200 HOST --restart  false false} {off shut off  qm migrate 101 HOST 101 false false} " +
		"{102 shut off  to clone this template meanwhile, run qm migrate 102 HOST 102 true false} {201 shut off  pct migrate 201 HOST 201 false false}]"
	if info, err := m.HostInfo(t.Context()); err != nil || fmt.Sprint(info.OtherGuests) != want {
		t.Errorf("%v, %v", info.OtherGuests, err)
	}
}

func TestLinkOfCopiesIsRead(t *testing.T) {
	own := netip.MustParseAddr("192.0.2.1")
	for want, o := range map[string]options{
		"192.0.2.1/32 0":    {},
		"10.1.0.0/24 51200": {Migration: []byte(`{"network":"10.1.0.0/24"}`), Limits: []byte(`"default=9,migration=50"`)},
		"10.2.0.0/24 9216":  {Migration: []byte(`"secure,network=10.2.0.0/24"`), Limits: []byte(`{"default":9}`)},
	} {
		if got := fmt.Sprint(o.copyNetwork(own), o.copyLimit()); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestLockThatStaysRaisesOneAlarm(t *testing.T) {
	for tasks, want := range map[string]int{`[]`: 1, `[{"type":"qmigrate","id":"100"}]`: 0} {
		synctest.Test(t, func(t *testing.T) {
			m := newNode(t, answers{"qemu": `[{"vmid":100,"pid":7,"lock":"migrate"}]`, "tasks": tasks})
			readFirst(t, m)
			list, _ := m.list.Last()
			alarms := ""
			a := driver.Agent{Logger: slog.New(slog.DiscardHandler), Alarm: func(_, text string) { alarms += text }}
			for range 10 {
				m.watchLocks(t.Context(), a, "a", list.running)
				time.Sleep(lockPatience)
			}
			if blocker := new(readFirst(t, m)).ExplainUnmovable(); strings.Count(alarms, "qm unlock 100 on a") != want || blocker != alarms {
				t.Errorf("%s: alarms %q, and it stays for %q", tasks, alarms, blocker)
			}
		})
	}
}

func TestMigrationIsFollowedInItsLog(t *testing.T) {
	const active, raised = "migration active, transferred 64.0 MiB of 128.0 MiB VM-state, 30.0 MiB/s", "auto-increased downtime to continue migration: 800 ms"
	for _, c := range []struct {
		status, id string
		lines      []string // one a second
		want       string
	}{
		{"RUNNING", "ours", []string{active}, "{ours 50 3.145728e+07 0 0s 0s 0s 0s true} "},
		{"RUNNING", "ours", []string{raised, active, active}, "0s 800ms 0s true} "},
		{"RUNNING", "ours", []string{raised, active, active, active}, "0s 800ms 1.6s true} "},
		{"RUNNING", "of-ha", []string{raised, active, active, active}, "0s 800ms 1.6s false} "},
		{"RUNNING", "ours", []string{"start migrate command to unix:x", raised, "average migration speed: 2.1 MiB/s - downtime 186 ms",
			"migration completed, transferred 1.5 KiB VM-state", "migration status: completed"}, " 1536 4s 186ms 0s 0s false} "},
		{"migration aborted", "ours", []string{"ERROR: migration aborted (duration 00:00:03): no route", "ERROR: more"}, "} no route; see"},
		{"migration problems", "ours", []string{"[b] a warning", "[b] kvm: the CPU lacks a feature", "[b] start failed: QEMU exited with code 1",
			"ERROR: online migrate failure - remote command failed with exit code 255", "[b] more"},
			"} [b] kvm: the CPU lacks a feature; [b] start failed: QEMU exited with code 1; see"},
		{"migration problems", "ours", []string{"[b] a warning", "start remote tunnel", "ERROR: online migrate failure - no tunnel"},
			"} online migrate failure - no tunnel; see"},
		{"migration aborted", "ours", []string{"[b] a warning", "can't migrate local disk 'zfs:vm-7-disk-0': owned by other VM (owner = VM 7)",
			"ERROR: Problem found while scanning volumes - can't migrate VM - check log"},
			"} can't migrate local disk 'zfs:vm-7-disk-0': owned by other VM (owner = VM 7); see"},
	} {
		var lines []string
		for i, text := range c.lines {
			lines = append(lines, fmt.Sprintf(`{"t":"2026-01-01 00:00:%02d %s"}`, i, text))
		}
		m := newNode(t, answers{"log": "[" + strings.Join(lines, ",") + "]",
			"tasks": fmt.Sprintf(`[{"upid":%q,"type":"qmigrate","status":%q}]`, c.id, c.status)})
		readFirst(t, m)
		p, err := m.FollowMigration(t.Context(), managed.Request{Reference: "100", From: "a", To: "b", Task: "ours"})
		if got := fmt.Sprint(p.Copy, " ", p.Failure); err != nil || !strings.Contains(got, c.want) || p.IsBack {
			t.Errorf("%q: %s, %v; want %s", c.lines, got, err, c.want)
		}
	}
}

func FuzzTaskLog(f *testing.F) {
	f.Add("2026-01-01 00:00:00 migration active, transferred 1.0 B of 0.0 B VM-state, 1.0 TiB/s")
	f.Fuzz(func(t *testing.T, text string) {
		var l taskLog
		for line := range strings.SplitSeq(text, "\n") {
			l.addLine(line)
		}
		if c := l.describeCopy(); !(c.Percent >= 0 && c.Percent < 100 && c.Speed >= 0) || c.Time < 0 || c.Downtime < 0 {
			t.Errorf("%+v", c)
		}
	})
}

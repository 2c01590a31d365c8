package incus

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/driver/drivertest"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/planner"
)

// fakeDaemon answers as incusd 6.0.4 does, by path. tests/machines has the real one.
type fakeDaemon struct {
	answers map[string]string
	calls   []string
	body    string // of the last request
}

func (d *fakeDaemon) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	d.calls, d.body = append(d.calls, r.Method+" "+r.URL.RequestURI()), string(body)
	answer, ok := d.answers[r.URL.Path]
	switch {
	case r.URL.Path == "/1.0/metrics": // plain text
	case !ok:
		answer = `{"type":"error","error_code":404,"error":"Not found","metadata":null}`
	case !strings.HasPrefix(answer, `{"type":"error"`):
		answer = `{"type":"sync","metadata":` + answer + `}`
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(answer))}, nil
}

func newWeb() instance {
	return instance{Name: "web", Project: "shop", Type: "virtual-machine", Status: "Running", Location: "hv1", Description: "the shop",
		Config: map[string]string{"volatile.uuid": "u", "migration.stateful": "true",
			"limits.cpu": "4", "limits.memory": "2GiB", "volatile.eth0.host_name": "tap1"},
		Devices: map[string]device{"root": {"type": "disk", "path": "/", "pool": "ceph"}, "eth0": {"type": "nic", "nictype": "bridged", "parent": "br0"}}}
}

// newFake returns a manager on hv1 with instances, of which the first can be asked for.
func newFake(t *testing.T, all ...instance) (*Manager, *fakeDaemon) {
	list, _ := json.Marshal(all)
	first, _ := json.Marshal(all[0])
	d := &fakeDaemon{answers: map[string]string{
		"/1.0": `{"environment":{"server_name":"hv1","server_clustered":true,"certificate_fingerprint":"b62348f305e686",
			"storage_supported_drivers":[{"Name":"ceph","Remote":true},{"Name":"dir","Remote":false}]}}`,
		"/1.0/projects":      `[{"name":"shop","config":{"restricted":"true","restricted.cluster.groups":"eu, us"}}]`,
		"/1.0/storage-pools": `[{"name":"ceph","driver":"ceph"},{"name":"local","driver":"dir"}]`,
		"/1.0/networks": `[{"name":"incusbr0","type":"bridge","managed":true},{"name":"lan","type":"bridge","managed":true},
			{"name":"br0","type":"bridge"}]`,
		"/1.0/cluster/members/hv1":   `{"status":"Online","groups":["default"]}`,
		"/1.0/cluster/members/hv2":   `{"status":"Online"}`,
		"/1.0/operations":            `{}`,
		"/1.0/instances":             string(list),
		"/1.0/instances/web":         string(first),
		"/1.0/instances/web/backups": `[]`,
	}}
	m := New()
	m.client.Transport, m.runDir, m.dataDir = d, t.TempDir(), t.TempDir()
	m.host.ReadLinks = drivertest.Host{Links: slices.Concat(
		drivertest.NewBridge("lan", 1, drivertest.NewPort("eth1")),
		drivertest.NewBridge("incusbr0", 2, drivertest.NewPort("tap1"), drivertest.NewDummy("incusbr0-mtu")),
	)}.ReadLinks
	return m, d
}

func readFirst(t *testing.T, m *Manager) platform.Domain {
	t.Helper()
	list, err := m.Domains(t.Context())
	list = slices.DeleteFunc(list, func(d platform.Domain) bool { return d.IsContainer() })
	if err != nil || len(list) != 1 {
		t.Fatalf("%+v, %v", list, err)
	}
	return list[0]
}

func TestOnlyTheVMsOfThisMemberAreListed(t *testing.T) {
	container, elsewhere := newWeb(), newWeb()
	container.Type, elsewhere.Location = "container", "hv2"
	m, _ := newFake(t, newWeb(), container, elsewhere)
	if err := errors.Join(os.Mkdir(m.runDir+"/shop_web", 0o755), os.WriteFile(m.runDir+"/shop_web/qemu.pid", []byte("884\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	d := readFirst(t, m)
	_, isRemote := d.HasNetworkDisks()
	if got := fmt.Sprint(d.Name, " ", d.Reference, " ", d.PID, d.VCPUs, d.MaxMemoryMiB, d.Taps,
		d.Networks, d.IsMigratable(), isRemote); got != "shop_web shop/web 884 4 2048 [tap1] [br0] true true" {
		t.Errorf("%s: %+v", got, d)
	}
}

func TestTerraformIsFoundInTheDescription(t *testing.T) {
	for description, want := range map[string]bool{"Managed by Terraform": true, "the shop": false} {
		web := newWeb()
		web.Description = description

		m, _ := newFake(t, web)
		if got := readFirst(t, m).Terraform.FindHoldingSign() != ""; got != want {
			t.Errorf("%q: %t", description, got)
		}
	}
}

func TestVMsOfOneUUIDAreToldApart(t *testing.T) {
	stopped, twin := newWeb(), newWeb()
	stopped.Name, stopped.Status, twin.Name = "old", "Stopped", "twin"
	m, _ := newFake(t, stopped, newWeb(), twin)
	list, err := m.Domains(t.Context())
	if err != nil || len(list) != 2 || list[0].ID != "u" || list[1].ID == "u" || !strings.Contains(list[1].ExplainUnmovable(), "UUID of shop_web") {
		t.Fatalf("%+v, %v", list, err)
	}
	// A VM without a UUID does not start if another one has taken its vsock meanwhile.
	if says := list[1].ExplainUnmovable(); !strings.Contains(says, "config set twin volatile.uuid=$(") {
		t.Errorf("the advice gives it no new UUID: %s", says)
	}
}

func TestWhatKeepsAVMHereIsSaidWithItsRemedy(t *testing.T) {
	config := func(key, value string) func(*instance) { return func(in *instance) { in.Config[key] = value } }
	dev := func(name string, d device) func(*instance) { return func(in *instance) { in.Devices[name] = d } }
	for says, change := range map[string]func(*instance){
		"incus config set web migration.stateful=true --project shop": config("migration.stateful", ""),
		"cluster.evacuate is stop":                                    config("cluster.evacuate", "stop"),
		"pins it":                                                     config("limits.cpu", "0-3"),
		"no size that holds":                                          config("limits.memory", "50%"),
		"did you mean anti-affinity":                                  config("user.headroom.anti-afinity", "db"),
		"unknown level":                                               config("user.headroom.host.never", "hv2"),
		"is not one value":                                            config("user.headroom.pin", "hv1,hv2"),
		"user.headroom.disks=move":                                    dev("root", device{"type": "disk", "path": "/", "pool": "local"}),
		"disk data is only on this host":                              dev("data", device{"type": "disk", "source": "/srv"}),
		"device gpu0 of type gpu":                                     dev("gpu0", device{"type": "gpu"}),
		"nictype routed":                                              dev("eth0", device{"type": "nic", "nictype": "routed"}),
		"network incusbr0 ends at this host":                          dev("eth0", device{"type": "nic", "network": "incusbr0"}),
		"":                                                            dev("eth0", device{"type": "nic", "network": "lan"}),
	} {
		in := newWeb()
		change(&in)
		m, _ := newFake(t, in)
		if d := readFirst(
			t,
			m,
		); !strings.Contains(drivertest.DescribeObjections(d)+d.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst(), says) ||
			says == "" && !d.IsMigratable() {
			t.Errorf("%q %q, want %q", d.ExplainUnmovable(), d.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst(), says)
		}
	}
}

func TestFailoverFollowsTheHealingOfIncus(t *testing.T) {
	for how, want := range map[string]bool{"migrate": true, "stop": false} {
		in := newWeb()
		in.Config["cluster.evacuate"] = how
		m, _ := newFake(t, in)

		if d := readFirst(t, m); d.IsMigratable() || drivertest.OnlyFailsOver(d.Blockers) != want {
			t.Errorf("%s: stays for %q, can fail over: %v", how, d.ExplainUnmovable(), drivertest.OnlyFailsOver(d.Blockers))
		}
	}
}

func TestVMWaitsUntilItsProjectAndNetworkAreKnown(t *testing.T) {
	const known, ownNetworks = `[{"name":"shop"}]`, `[{"name":"shop","config":{"features.networks":"true"}}]`
	for _, c := range []struct{ projects, network, job string }{
		{`[]`, "lan", "the initial check of its project"},
		{known, "new", "the initial check of its network new"},
		{known, "lan", ""},
		{ownNetworks, "ovn0", ""},
	} {
		in := newWeb()
		in.Devices["eth0"] = device{"type": "nic", "network": c.network}
		m, daemon := newFake(t, in)
		daemon.answers["/1.0/projects"] = c.projects
		if d := readFirst(t, m); d.NameJob() != c.job {
			t.Errorf("%+v: it waits for %q", c, d.NameJob())
		}
	}
}

func TestRulesAreReadInTheirProjectAndWrittenBack(t *testing.T) {
	in := newWeb()
	in.Own = map[string]string{"user.headroom.anti-affinity": "db, default_dns,group:Web", "user.headroom.host.should-not": "hv3", "user.headroom.pin": "no"}
	maps.Copy(in.Config, in.Own)
	in.Config["user.headroom.mode"] = "approve" // of a profile
	in.Config["user.headroom.priority"] = "low"
	m, daemon := newFake(t, in)
	d := readFirst(t, m)
	if got := fmt.Sprint(d.Metadata.AntiAffinity, d.Metadata.Hosts,
		d.Metadata.Mode+d.Metadata.Pin+" "+d.Metadata.Priority); got != "[shop_db dns group:web] [{hv3 should-not}]approve low" {
		t.Errorf("%s: %q", got, d.ExplainUnmovable())
	}
	changed := d.Metadata.Clone()
	changed.Hosts, changed.AntiAffinity = nil, []string{"dns", "shop_cache"}
	const want = `{"description":"the shop","config":{"user.headroom.anti-affinity":"default_dns,shop_cache",` +
		`"user.headroom.host.should-not":"","user.headroom.pin":""}}`
	if err := m.StoreRules(t.Context(), &d, &changed); err != nil || daemon.body != want {
		t.Errorf("%s, %v", daemon.body, err)
	}
	changed.Mode = ""
	if err := m.StoreRules(t.Context(), &d, &changed); err == nil || !strings.Contains(err.Error(), "comes from a profile") {
		t.Errorf("a rule of a profile is removed: %v", err)
	}
}

func TestMemberTakesWhatItsStateAndGroupsAllow(t *testing.T) {
	for member, says := range map[string]string{
		`{"status":"Online","groups":["default","us"]}`:                                "",
		`{"status":"Online","groups":["default"]}`:                                     "project shop keeps it in the cluster groups eu, us",
		`{"status":"Evacuated","groups":["eu"]}`:                                       "evacuated",
		`{"status":"Online","groups":["eu"],"config":{"scheduler.instance":"manual"}}`: "is manual",
	} {
		m, daemon := newFake(t, newWeb())
		daemon.answers["/1.0/cluster/members/hv1"] = member
		info, err := m.HostInfo(t.Context())
		var need planner.Need
		need.Hardware.Claims = append(need.Hardware.Claims, readFirst(t, m).Hardware.Claims...)
		if got := info.Maintenance + strings.Join(m.Compare(&need), ""); err != nil || !strings.Contains(got, says) || says == "" && got != "" {
			t.Errorf("%s: %q, %v", member, got, err)
		}
	}
}

func TestRebalancingIncusGetsOnlyAdvice(t *testing.T) {
	for interval, want := range map[string]bool{"": false, "0": false, "5": true} {
		c := cluster{server: server{Config: map[string]string{"cluster.rebalance.interval": interval}}}
		if why := c.whyAdviseOnly(); (why != "") != want {
			t.Errorf("%q: %q", interval, why)
		}
	}
}

func TestMigrationIsFollowed(t *testing.T) {
	const wait = "/1.0/operations/t/wait"
	open := func(description, query string) string {
		return `{"running":[{"class":"task","location":"hv2","description":"` + description +
			`","resources":{"instances":["/1.0/instances/web` + query + `"]}}]}`
	}
	companion := func(status string) string {
		return `{"` + strings.ToLower(status) + `":[{"class":"websocket","status":"` + status +
			`","description":"Migrating instance","resources":{"instances":["/1.0/instances/web?project=shop"]}}]}`
	}
	for _, c := range []struct{ path, answer, want string }{
		{"/1.0/operations", companion("Running"), "{true  false  }"},
		{"/1.0/operations", companion("Pending"), "{false hv1 true  }"},
		{wait, `{"type":"error","error_code":500,"error":"context deadline exceeded"}`, "{true  false  }"},
		{wait, `{"type":"error","error_code":500,"error":"no space"}`, "{false hv1 true no space }"},
		{"/1.0/operations", open("Migrating instance", "?project=shop"), "{true  false  }"},
		{"/1.0/operations", open("Migrating instance", ""), "{false hv1 true  }"}, // of another project
		{"/1.0/operations", open("Creating instance", "?project=shop"), "{false hv1 true  Incus on hv2 still waits"},
	} {
		m, daemon := newFake(t, newWeb())
		daemon.answers[c.path] = c.answer
		if p, err := m.FollowMigration(t.Context(), managed.Request{Reference: "shop/web", From: "hv1", To: "hv2", Task: "t"}); err != nil ||
			!strings.HasPrefix(fmt.Sprintf("{%v %s %v %s %s}", p.IsMoving, p.Node, p.IsLive, p.Failure, p.Leftover), c.want) {
			t.Errorf("%s: %v, %v", c.answer, p, err)
		}
	}
}

// TestQEMUThatIsLeftAtTheDestinationIsFound: after incusd has died there, no operation tells of it.
func TestQEMUThatIsLeftAtTheDestinationIsFound(t *testing.T) {
	for _, c := range []struct {
		location    string
		isQEMU, has bool
	}{{"hv2", true, true}, {"hv2", false, false}, {"hv1", true, false}} {
		in := newWeb()
		in.Location = c.location
		m, _ := newFake(t, in)
		if _, err := m.HostInfo(t.Context()); err != nil {
			t.Fatal(err)
		}
		pidFile := m.runDir + "/shop_web/qemu.pid"
		arguments := map[bool]string{true: "qemu\x00-pidfile\x00" + pidFile + "\x00", false: "bash\x00"}[c.isQEMU]
		m.procDir = t.TempDir()
		for path, text := range map[string]string{pidFile: "884\n", m.procDir + "/884/cmdline": arguments} {
			if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		p, err := m.FollowMigration(t.Context(), managed.Request{Reference: "shop/web", From: "hv2", To: "hv1"})
		if err != nil || strings.Contains(p.Leftover, "process 884") != c.has {
			t.Errorf("%+v: %+v, %v", c, p, err)
		}
		if found, _ := m.findGuests(); (len(found) == 1) != c.isQEMU {
			t.Errorf("%+v: the guests that run are %v", c, found)
		}
	}
}

func TestNoMigrationIsRequestedThatWouldBeColdOrRefused(t *testing.T) {
	for says, c := range map[string]struct{ path, answer string }{
		"stopped on hv1": {"/1.0/instances/web", `{"status":"Stopped","location":"hv1"}`},
		"has backups":    {"/1.0/instances/web/backups", `["/1.0/instances/web/backups/b"]`},
		"evacuated":      {"/1.0/cluster/members/hv2", `{"status":"Evacuated"}`},
		"<nil>":          {},
	} {
		m, daemon := newFake(t, newWeb())
		readFirst(t, m)
		daemon.answers[c.path] = c.answer
		if err := m.CheckMigration(t.Context(), "shop/web", "hv2"); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%v, want %q", err, says)
		}
	}
}

func TestNamesOfOtherHostsStayNames(t *testing.T) {
	m, daemon := newFake(t, newWeb())
	_, err := m.StartMigration(t.Context(), managed.Request{Reference: "a&b=c/../x?y", To: "hv2&live=no"})
	if want := "POST /1.0/instances/..%2Fx%3Fy?project=a%26b%3Dc&target=hv2%26live%3Dno"; !errors.Is(err, managed.ErrRefused) || daemon.calls[0] != want {
		t.Errorf("%q, %v", daemon.calls, err)
	}
}

// TestNoConnectionStaysOpen: incusd accepts no other connection until a new one has sent something.
func TestNoConnectionStaysOpen(t *testing.T) {
	m := New()
	m.socket = filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", m.socket)
	if err != nil {
		t.Fatal(err)
	}
	var open atomic.Int32
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"metadata":1}`) }),
		ConnState: func(_ net.Conn, s http.ConnState) {
			open.Add(map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}[s])
		}}
	go func() { _ = server.Serve(listener) }()
	defer server.Close()
	var calls sync.WaitGroup
	for range 20 {
		calls.Go(func() {
			if _, err := getFromAPI[int](t.Context(), m, "/1.0"); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
	for end := time.Now().Add(5 * time.Second); open.Load() > 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d connections stay open", open.Load())
		}
	}
}

// TestCallsDoNotGrowWithTheVMs asks each second, more often than the agent does.
//
//ci:long
func TestCallsDoNotGrowWithTheVMs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, daemon := newFake(t, slices.Repeat([]instance{newWeb()}, 100)...)
		for range 60 {
			_, errInfo := m.HostInfo(t.Context())
			if list, err := m.Domains(t.Context()); errors.Join(err, errInfo) != nil || len(list) != 100 {
				t.Fatalf("%d VMs, %v, %v", len(list), err, errInfo)
			}
			time.Sleep(time.Second)
		}
		if len(daemon.calls) > 30 {
			t.Errorf("%d calls in the first minute", len(daemon.calls))
		}
	})
}

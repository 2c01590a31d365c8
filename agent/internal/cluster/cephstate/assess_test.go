package cephstate

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// mockCluster has two OSDs and a monitor on each of three hosts. It tolerates the loss of one host.
type mockCluster struct {
	Question
	status  Status
	daemons []Daemon
	dead    []string // names
	// laterState is that of the placement groups after eight seconds.
	laterState string
	begunAt    time.Time
	// spreadsByOSD lets a host have several copies.
	spreadsByOSD bool
}

func newMockCluster() *mockCluster {
	c := &mockCluster{begunAt: time.Now()}
	c.Question = Question{Source: c, Self: Host{Name: "HV0.example.org"}, Probe: c.responds}
	for i := range 9 {
		metadata := Metadata{Hostname: fmt.Sprint("hv", i%3), OSDAddress: fmt.Sprintf("[v2:192.0.2.%d:%d/7]", i%3+1, 6800+i)}
		c.daemons = append(c.daemons, metadata.NewDaemon(Services[i/6], fmt.Sprint(i%6)))
	}
	c.status.OSDs.All, c.status.OSDs.Up = 6, 6
	c.status.Quorum = []string{"0", "1", "2"}
	c.status.Manager.IsAvailable = true
	c.status.Health.Checks = map[string]healthCheck{"OSD_FLAGS": {}}
	c.setState("active+clean+scrubbing")
	return c
}

func (c *mockCluster) setState(state string) { c.status.Groups.ByState = []groupCount{{state, 8}} }

func (c *mockCluster) responds(_ context.Context, address netip.AddrPort) bool {
	return !slices.Contains(c.dead, c.daemons[address.Port()-6800].Name())
}

func (c *mockCluster) ListDaemons(context.Context) ([]Daemon, error) { return c.daemons, nil }

func (c *mockCluster) ReadStatus(context.Context) (Status, error) {
	if c.laterState != "" && time.Since(c.begunAt) > 8*time.Second {
		c.setState(c.laterState)
	}
	return c.status, nil
}

func (c *mockCluster) CheckStop(_ context.Context, _ Service, daemons []Daemon) (string, error) {
	if slices.ContainsFunc(daemons[1:], func(d Daemon) bool { return c.spreadsByOSD || d.Host != daemons[0].Host }) {
		return "unsafe", nil
	}
	return "", nil
}

var assessments = map[string]struct {
	change      func(*mockCluster)
	harm, fault string
}{
	"healthy, with noout":    {change: func(*mockCluster) {}},
	"rebalancing":            {change: func(c *mockCluster) { c.setState("active+remapped+backfilling") }},
	"peering for a moment":   {change: func(c *mockCluster) { c.setState("peering"); c.laterState = "active+clean" }},
	"an OSD is down and out": {change: func(c *mockCluster) { c.dead, c.status.OSDs.Up = []string{"osd.1"}, 5 }},
	"no daemon of this host": {change: func(c *mockCluster) { c.Self.Name = "other"; c.setState("down") }},
	"its daemons have ended": {change: func(c *mockCluster) { c.dead = []string{"osd.0", "osd.3", "mon.0"} }},
	"a client is drained":    {change: func(c *mockCluster) { c.Leaving = []Host{{Name: "other"}} }},
	"recovering":             {change: func(c *mockCluster) { c.setState("active+recovering+degraded") }, fault: "degraded placement groups: 8"},
	"no manager":             {change: func(c *mockCluster) { c.status.Manager.IsAvailable = false }, fault: "no manager"},
	"its own OSD has died":   {change: func(c *mockCluster) { c.dead = []string{"osd.3"} }, fault: "no response from osd.3"},
	"inactive":               {change: func(c *mockCluster) { c.setState("undersized+peered") }, harm: "unavailable", fault: "inactive"},
	"failure domain osd":     {change: func(c *mockCluster) { c.spreadsByOSD = true }, harm: "osd.3"},
	"a peer is drained":      {change: func(c *mockCluster) { c.Leaving = []Host{NewPeer("alias", "192.0.2.2:7947")} }, harm: "osd.0"},
	"an unnoticed dead OSD":  {change: func(c *mockCluster) { c.dead = []string{"osd.1"} }, harm: "osd.0", fault: "no response from osd.1"},
	"an unnoticed dead mon":  {change: func(c *mockCluster) { c.dead = []string{"mon.1"} }, harm: "mon.0", fault: "no response from mon.1"},
	"an OSD is down and in": {harm: "osd.0", fault: "osd.1", change: func(c *mockCluster) {
		c.dead, c.status.OSDs.Up = []string{"osd.1"}, 5
		c.status.Health.Checks[osdDownCheck] = healthCheck{}
	}},
	"stale after a restart": {fault: "degraded", change: func(c *mockCluster) {
		c.status.OSDs.ChangedAt, c.laterState = time.Now().Unix(), "active+degraded"
	}},
	"flapping": {fault: "up or down", change: func(c *mockCluster) { c.status.OSDs.ChangedAt = time.Now().Unix() + 10 }},
}

func TestAssessment(t *testing.T) {
	matches := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
	for name, want := range assessments {
		synctest.Test(t, func(t *testing.T) {
			c := newMockCluster()
			want.change(c)
			got, err := c.Assess(t.Context())
			if err != nil || !matches(got.Harm, want.harm) || !matches(strings.Join(got.Faults, "; "), want.fault) {
				t.Errorf("%s: %+v, %v; want the harm %q and the fault %q", name, got, err, want.harm, want.fault)
			}
		})
	}
}

func TestProbeNeedsTheBanner(t *testing.T) {
	for greeting, want := range map[string]bool{"ceph v2\n": true, "ceph v027": true, "SSH-2.0": false, "": false} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if conn, err := listener.Accept(); err == nil {
				fmt.Fprint(conn, greeting)
				conn.Close()
			}
		}()
		if got := Probe(t.Context(), netip.MustParseAddrPort(listener.Addr().String())); got != want {
			t.Errorf("after %q: %v", greeting, got)
		}
		listener.Close()
	}
}

func TestAddressOfADaemon(t *testing.T) {
	for text, want := range map[string]string{
		"[v2:192.0.2.1:3300/0,v1:192.0.2.1:6789/0]": "192.0.2.1:3300",
		"[v2:[2001:db8::1]:6800/12]":                "[2001:db8::1]:6800",
		"v1:0.0.0.0:6800/12":                        netip.AddrPort{}.String(),
	} {
		if got := (Metadata{MonitorAddress: text}).NewDaemon(Monitor, "a").Address.String(); got != want {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func FuzzStatus(f *testing.F) {
	f.Add(`{"mgrmap":{"available":1},"pgmap":{"pgs_by_state":[{"state_name":"stale+active+clean","count":3}]}}`)
	f.Fuzz(func(t *testing.T, text string) {
		var status Status
		if json.Unmarshal([]byte(text), &status) == nil && status.countInactive() > 0 && len(status.ListFaults()) == 0 {
			t.Error("inactive placement groups are no fault")
		}
	})
}

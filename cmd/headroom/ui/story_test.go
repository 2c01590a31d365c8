package ui

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

var noon = time.Date(2026, 3, 4, 12, 0, 0, 0, time.Local)

// testCluster returns a calm cluster of n hosts with ten VMs each.
func testCluster(n int) *api.Cluster {
	c := &api.Cluster{Name: "prod", AskedBy: "hv1", At: noon}
	value, high := 12.0, 14.0
	curve := func(from time.Time, step time.Duration, n int) api.Curve {
		out := api.Curve{From: from, StepS: step.Seconds()}
		for range n {
			out.Cores, out.P90 = append(out.Cores, &value), append(out.P90, &high)
		}
		return out
	}
	for i := range n {
		o := &api.Overview{At: noon, Mode: "auto", CPUCores: 32, UsableCores: 32, HighCores: 27, DemandCores: 12, VMCount: 10,
			Past: curve(noon.Add(-8*time.Hour), 5*time.Minute, 96), Soon: curve(noon, 10*time.Second, 12), Day: curve(noon, 15*time.Minute, 96)}
		c.Hosts = append(c.Hosts, api.ClusterHost{ID: fmt.Sprint(i), Name: fmt.Sprintf("hv%d", i+1), Status: "alive", Self: i == 0, Overview: o})
	}
	return c
}

// TestHeadline: the first sentence tells the most important thing, and the second what is
// done about it.
func TestHeadline(t *testing.T) {
	at := noon.Add(15 * time.Hour)
	contention := &api.Contention{At: at, Probability: 0.93}
	for _, c := range []struct {
		name   string
		change func(c *api.Cluster, hv2 *api.Overview)
		want   string
	}{
		{"calm", func(*api.Cluster, *api.Overview) {}, "All hosts have room for what their VMs will need."},
		{"a host is silent", func(c *api.Cluster, _ *api.Overview) { c.Hosts[2].Overview = nil },
			"hv3 does not answer. The other hosts have room for their VMs."},
		{"a planned move", func(_ *api.Cluster, o *api.Overview) {
			o.Contention = contention
			o.Planned = []api.PlannedMove{{VMName: "web1", To: "hv3", StartAt: at.Add(-20 * time.Minute), ContentionAt: at}}
		}, "hv2 would run short of CPU tomorrow at 03:00. web1 moves to hv3 tomorrow at 02:40, while it is calm."},
		{"a running move", func(_ *api.Cluster, o *api.Overview) {
			soon := noon.Add(40 * time.Second)
			o.Migrations = []api.Migration{{VMName: "web1", From: "hv2", To: "hv3", Started: noon, ContentionAt: &soon}}
		}, "hv2 would run short of CPU in 40 s. web1 moves from hv2 to hv3 now."},
		{"mode approve", func(_ *api.Cluster, o *api.Overview) {
			o.Contention = contention
			o.Waiting = []api.Decision{{ID: "1", VMName: "web1", To: "hv3", ContentionAt: &at}}
		}, "hv2 would run short of CPU tomorrow at 03:00. Shall web1 move to hv3?"},
		{"mode advise", func(_ *api.Cluster, o *api.Overview) {
			o.Contention, o.Decision = contention, &api.Decision{ID: "1", Action: "advise", VMName: "web1", To: "hv3"}
		}, "hv2 would run short of CPU tomorrow at 03:00. Move web1 to hv3."},
		{"paused", func(c *api.Cluster, o *api.Overview) {
			c.Pause.Paused = true
			o.Contention, o.Decision = &api.Contention{At: noon, Probability: 1}, &api.Decision{ID: "1", Action: "stay"}
		}, "hv2 is short of CPU. Nothing moves, because migrations are paused."},
	} {
		cluster := testCluster(3)
		c.change(cluster, cluster.Hosts[1].Overview)
		h := newHeadline(cluster, newOutlooks(cluster, noon), noon)
		if got := strings.TrimSpace(h.Trouble + " " + h.Action); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// TestManyHosts: of hundreds of hosts those that matter come first, the others are folded
// into one line, and the page stays small.
func TestManyHosts(t *testing.T) {
	c := testCluster(500)
	c.Hosts[200].Overview.Contention = &api.Contention{At: noon.Add(time.Hour), Probability: 0.8}
	c.Hosts[300].Overview = nil
	c.Hosts[400].Overview.Migrations = []api.Migration{{VMName: "web1", From: "hv401", To: "hv450", Started: noon}}
	body := newClusterBody(c, spanDay, false, noon)
	var shown []string
	for _, r := range body.Charts[0].Rows {
		shown = append(shown, r.Name)
	}
	if got := strings.Join(shown, " "); got != "hv301 hv201 hv401 hv450" || len(body.Folded) != 496 {
		t.Errorf("shown are %s, folded %d", got, len(body.Folded))
	}
	if a := body.Charts[0].Arrows; len(a) != 1 || a[0].Kind != "running" {
		t.Errorf("arrows: %+v", a)
	}
	s, _, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := s.pages["cluster"].Execute(&out, page{Title: "Cluster", Frame: s.newFrame(c, "cluster"), Body: body}); err != nil {
		t.Fatal(err)
	}
	if most := 150_000; out.Len() > most {
		t.Errorf("the page has %d bytes, at most %d", out.Len(), most)
	}
	t.Logf("%d bytes", out.Len())
}

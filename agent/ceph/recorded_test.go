package ceph

import (
	"context"
	"encoding/json"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
)

// recording has replies of Ceph 20.2.4 in the stretch layouts of tests/safety/storage, with only some fields of the metadata.
// Each of the hosts h0 to h3 has an OSD and a monitor. h0 and h1 are one site.
type recording struct {
	Status          Status          `json:"status"`
	Monitors        MonitorMap      `json:"mon dump"`
	OSDMetadata     []namedMetadata `json:"osd metadata"`
	MonitorMetadata []namedMetadata `json:"mon metadata"`
	OSDs            osdMap          `json:"osd dump"`
	Tree            osdTree         `json:"osd tree"`
	Groups          managerDump     `json:"pg dump pgs_brief"`
	Degraded        managerDump     `json:"pg ls degraded"`
	Pools           managerDump     `json:"pg dump pools"`
}

func readRecorded(t *testing.T, name string) []byte {
	content, err := os.ReadFile("testdata/ceph20/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// approvingCluster approves each stop, as Ceph does in these layouts.
type approvingCluster struct{ *mockCluster }

func (approvingCluster) CheckStop(context.Context, Service, []Daemon) (string, error) { return "", nil }

// newCluster asks about h1, and lists the pools as a key does.
func (r *recording) newCluster(dead []string) *mockCluster {
	c := &mockCluster{status: r.Status}
	c.status.Monitors = r.Monitors

	for _, osd := range r.OSDMetadata {
		c.daemons = append(c.daemons, osd.NewDaemon(OSD, strconv.Itoa(osd.ID)))
	}
	for _, monitor := range r.MonitorMetadata {
		c.daemons = append(c.daemons, monitor.NewDaemon(Monitor, monitor.Name))
	}

	r.OSDs.tree = r.Tree
	c.pools = joinPools(&r.OSDs, &managerDump{Groups: slices.Concat(r.Groups.Groups, r.Degraded.Groups), Pools: r.Pools.Pools})

	responds := func(_ context.Context, address netip.AddrPort) bool {
		return slices.ContainsFunc(c.daemons, func(d Daemon) bool { return d.Address == address && !slices.Contains(dead, d.Name()) })
	}
	c.Question = Question{Source: approvingCluster{c}, Self: Host{Name: "h1"}, Probe: responds}
	return c
}

// The real client hung in exactly the layouts with a harm.
func TestRecordedStretchModeOfCeph20(t *testing.T) {
	crushMap := ParseCrushMap(string(readRecorded(t, "crush.txt")))

	for name, test := range map[string]struct {
		dead []string
		want string
	}{
		"far-osd-down":      {[]string{"osd.2"}, ""},
		"near-osd-down":     {[]string{"osd.0"}, "outage osd/vms"},
		"near-monitor-down": {[]string{"mon.h0"}, "outage mon/"},
		"near-host-down":    {[]string{"osd.0", "mon.h0"}, ""},
	} {
		var r recording
		if err := json.Unmarshal(readRecorded(t, name+".json"), &r); err != nil {
			t.Fatal(err)
		}

		for _, source := range []string{"key", "API"} {
			synctest.Test(t, func(t *testing.T) {
				c := r.newCluster(test.dead)
				if source == "API" {
					c.pools[0].Placement = crushMap.Place("stretched", c.pools[0].Size)
				}

				a, err := c.Assess(t.Context())
				if got := summarize(Assessment{Harms: a.Harms}, err); got != test.want || len(a.Running) != 2 {
					t.Errorf("%s, by %s: got %q for %v, want %q", name, source, got, a.Running, test.want)
				}
			})
		}
	}
}

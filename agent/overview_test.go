package agent

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
)

// TestClusterFromAnyHost: one request to any host gives every host's demand, forecast,
// slots, VMs and migrations, and says of a host that is down that it did not answer.
func TestClusterFromAnyHost(t *testing.T) {
	inFleet(t, 3, "advise", func(f *fleet) {
		web := f.addVM(1, "web", constantDemand(0.4))
		f.hosts[1].store.SetSeries(history.Key{VM: history.HostKey, Signal: history.CPUDemand}, func(time.Time) float64 { return 0.7 })
		f.waitUntil(3*time.Minute, "all are ready", func() bool {
			return !slices.ContainsFunc(f.hosts, func(h *testHost) bool { return !h.knowsDemand() })
		})
		if _, err := f.hosts[1].Migrate(f.t.Context(), "web", api.MigrateRequest{To: "h2"}); err != nil {
			t.Fatal(err)
		}
		f.waitUntil(time.Minute, "the VM has moved", func() bool {
			s := f.hosts[2].Status()
			return f.runnersOf(web) == "h2" && s.Host.Leases+s.Host.Incoming == 0
		}, web)
		f.runFor(2*time.Minute, web)

		c := f.hosts[0].Cluster(f.t.Context(), 10*time.Minute)
		if len(c.Hosts) != 3 || c.AskedBy != "h0" || !c.Hosts[0].Self || c.Hosts[1].Self {
			t.Fatalf("cluster: %+v", c)
		}
		from, to := c.Hosts[1].Overview, c.Hosts[2].Overview
		if from == nil || to == nil {
			t.Fatalf("no answer: %+v", c.Hosts)
		}
		if len(from.VMs) != 0 || len(from.Migrations) != 1 || from.Migrations[0].VMName != "web" || from.Migrations[0].To != "h2" {
			t.Errorf("the source: %+v", from)
		}
		if len(to.VMs) != 1 || to.VMs[0].Name != "web" || to.DemandCores < 0.3 || len(to.Slots) != 4 || len(to.Soon.Cores) != 12 || *to.Soon.Cores[0] < 0.3 {
			t.Errorf("the destination: %+v", to)
		}
		if p := from.Past; p.StepS != 5 || len(p.Cores) < 120 || *p.Cores[0] != 0.7 || p.Cores[len(p.Cores)-1] == nil {
			t.Errorf("the past of the source: %+v", p)
		}

		f.nodes[2].Fail()
		down := f.hosts[0].Cluster(f.t.Context(), 0).Hosts[2]
		if down.Overview != nil || !strings.Contains(down.Problem, "failed") {
			t.Errorf("a host that is down: %+v", down)
		}
	})
}

// TestReadAnotherHost looks at a VM of another host, and cannot give orders there.
func TestReadAnotherHost(t *testing.T) {
	inFleet(t, 2, "advise", func(f *fleet) {
		f.addVM(1, "web", constantDemand(0.4))
		f.waitUntil(3*time.Minute, "both are ready", func() bool { return f.hosts[0].knowsDemand() && f.hosts[1].knowsDemand() })
		for _, host := range []string{"h1", "h0"} {
			reply, err := f.hosts[0].ReadHost(f.t.Context(), host, "/vms/web/forecast")
			if want := map[string]int{"h1": 200, "h0": 404}[host]; err != nil || reply.Status != want {
				t.Errorf("forecast at %s: %d %s, %v", host, reply.Status, reply.Body, err)
			}
		}
		if reply, err := f.hosts[0].ReadHost(f.t.Context(), "h1", "/drain"); err != nil || reply.Status != 404 {
			t.Errorf("drain at h1: %+v, %v", reply, err)
		}
		if _, err := f.hosts[0].ReadHost(f.t.Context(), "nosuch", "/status"); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("a host that does not exist: %v", err)
		}
	})
}

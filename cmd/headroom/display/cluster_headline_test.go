package display

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/api/apitest"
)

var noon = apitest.Noon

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
		{"calm", func(*api.Cluster, *api.Overview) {}, "All hosts have enough capacity for the forecast demand."},
		{"a host is silent", func(c *api.Cluster, _ *api.Overview) { c.Hosts[2].Overview = nil },
			"hv3 is unreachable."},
		{"a host is asleep", func(c *api.Cluster, _ *api.Overview) { apitest.PutToSleep(&c.Hosts[0]) },
			"All hosts have enough capacity for the forecast demand."},
		{"a host does not wake", func(c *api.Cluster, _ *api.Overview) { apitest.PutToSleep(&c.Hosts[2]).Problem = "late" },
			"hv3 failed to wake. Power it on manually."},
		{"a host is in maintenance", func(c *api.Cluster, _ *api.Overview) {
			c.Hosts[2].Overview, c.Hosts[2].State.Presence = nil, api.PresenceMaintenance
		}, "All hosts have enough capacity for the forecast demand."},
		{"planning is suspended", func(_ *api.Cluster, o *api.Overview) {
			o.NotReady = []string{"this agent responds to its peers too slowly"}
		},
			"It is not known whether all hosts have enough capacity."},
		{"a pause", func(c *api.Cluster, o *api.Overview) { c.Pause.Paused, o.NotReady = true, []string{"paused"} },
			"All hosts have enough capacity for the forecast demand."},
		{"a guest is not measured", func(_ *api.Cluster, o *api.Overview) { o.VMs = []api.OverviewVM{{Name: "db1", State: "running"}} },
			"It is not known whether all hosts have enough capacity."},
		{"a guest has just started", func(_ *api.Cluster, o *api.Overview) { o.VMs = []api.OverviewVM{{State: "running", IsStarting: true}} },
			"All hosts have enough capacity for the forecast demand."},
		{"a host is silent beside a warning", func(c *api.Cluster, _ *api.Overview) {
			c.Hosts[2].Overview, c.Problems = nil, []api.HealthProblem{{Severity: api.SeverityWarning, Text: "N+1 is not met"}}
		}, "hv3 is unreachable."},
		{"a host is silent beside a forecast", func(c *api.Cluster, o *api.Overview) {
			c.Hosts[2].Overview = nil
			apitest.WithContention(o, contention)
		},
			"hv3 is unreachable. hv2 would run short of CPU tomorrow at 03:00. headroom is looking for a VM to migrate."},
		{"two resources", func(_ *api.Cluster, o *api.Overview) {
			o.Shortages = []api.Shortage{{Resource: "cpu", State: api.ShortagePresent}, {Resource: "network", State: api.ShortageRecurring}}
			o.Decision, o.Response = &api.Decision{Action: "stay"}, &api.Decision{Action: "stuck"}
		}, "hv2 is short of CPU, and keeps running short of network bandwidth. No VM can leave now."},
		{"bursts", func(_ *api.Cluster, o *api.Overview) {
			o.Shortages, o.Decision = []api.Shortage{{Resource: "cpu", State: api.ShortageRecurring}}, &api.Decision{Action: "stay"}
		}, "hv2 keeps running short of CPU. headroom weighs a migration each time."},
		{"a shortage has ended", func(_ *api.Cluster, o *api.Overview) {
			o.Shortages = []api.Shortage{{Resource: "cpu", State: api.ShortageEnded, At: noon}}
			o.Migrations = []api.Migration{{VMName: "web1", From: "hv2", To: "hv3", Ended: &noon, Outcome: "moved"}}
		}, "hv2 was short of CPU until 12:00. web1 has migrated from hv2 to hv3."},
		{"a warning", func(c *api.Cluster, _ *api.Overview) {
			c.Problems = []api.HealthProblem{{Severity: api.SeverityWarning, Text: "N+1 is not met"}}
		}, "N+1 is not met."},
		{"a critical problem during a migration", func(c *api.Cluster, o *api.Overview) {
			c.Problems = []api.HealthProblem{{Severity: api.SeverityCritical, Text: "VM db runs twice"}}
			o.Migrations = []api.Migration{{VMName: "web1", From: "hv2", To: "hv3"}}
		}, "VM db runs twice. web1 is migrating from hv2 to hv3."},
		{"advice for another resource", func(_ *api.Cluster, o *api.Overview) {
			apitest.WithContention(o, &api.Contention{Resource: "cpu", IsMeasured: true})
			o.Decision = &api.Decision{Action: "advise", VMName: "backup", To: "hv3", Relieves: api.ResourceNetwork}
		}, "hv2 is short of CPU. Move backup to hv3."},
		{"a running move", func(_ *api.Cluster, o *api.Overview) {
			soon := noon.Add(40 * time.Second)
			o.Migrations = []api.Migration{{VMName: "web1", From: "hv2", To: "hv3", Started: noon, ContentionAt: &soon}}
			o.Shortages = []api.Shortage{{Resource: "cpu", State: api.ShortageForecast, At: soon}}
		}, "hv2 would run short of CPU in 40 s. web1 is migrating from hv2 to hv3."},
		{"mode approve", func(_ *api.Cluster, o *api.Overview) {
			apitest.WithContention(o, contention)
			o.Waiting = []api.Decision{{ID: "1", VMName: "web1", To: "hv3", ContentionAt: &at}}
		}, "hv2 would run short of CPU tomorrow at 03:00. Should web1 move to hv3?"},
		{"mode advise", func(_ *api.Cluster, o *api.Overview) {
			apitest.WithContention(o, contention)
			o.Decision = &api.Decision{ID: "1", Action: "advise", VMName: "web1", To: "hv3"}
		}, "hv2 would run short of CPU tomorrow at 03:00. Move web1 to hv3."},
		{"paused", func(c *api.Cluster, o *api.Overview) {
			c.Pause.Paused = true
			apitest.WithContention(o, &api.Contention{At: noon, Probability: 1, IsMeasured: true})
			o.Decision = &api.Decision{ID: "1", Action: "stay"}
		}, "hv2 is short of CPU. Nothing moves, because migrations are paused."},
		{"below its limit yet", func(_ *api.Cluster, o *api.Overview) {
			apitest.WithContention(o, &api.Contention{At: noon, Probability: 1})
		}, "hv2 is about to run short of CPU. headroom is looking for a VM to migrate."},
	} {
		cluster := apitest.NewCluster(3)
		c.change(cluster, cluster.Hosts[1].Overview)
		h := NewHeadline(cluster, DescribeHosts(cluster, noon), noon)
		if got := strings.TrimSpace(h.Verdict + " " + h.Step); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestCalmLastsAsLongAsTheShortestForecast(t *testing.T) {
	cluster := apitest.NewCluster(3)
	cluster.Hosts[1].Overview.Day = api.Curve{}
	if h := NewHeadline(cluster, DescribeHosts(cluster, noon), noon); !strings.Contains(h.Evidence, "for the next 120 s") {
		t.Errorf("the evidence is %q", h.Evidence)
	}
}

func TestAdviceNamesItsDiskCopy(t *testing.T) {
	d := &api.Decision{Action: "advise", VMName: "db", To: "hv2", CopiesDisks: true, Relieves: api.ResourceCPU}
	host := Host{}
	host.Overview = apitest.WithContention(&api.Overview{Decision: d}, &api.Contention{Resource: "disk", At: noon})
	h := tellHost(&api.Cluster{}, &host, noon)
	if h.Step != "Move db with its local disks to hv2." || !strings.HasPrefix(h.StepDetail, "That mainly frees CPU. Copying") {
		t.Errorf("%+v", h)
	}
	if title := TitleOf(d); title != "Advice: move db with its local disks to hv2" {
		t.Error(title)
	}
}

func TestBadNewsHidesNoBlindSpot(t *testing.T) {
	for name, add := range map[string]func(*api.Cluster){
		"an outage":  func(c *api.Cluster) { c.Hosts[2].Overview = nil },
		"a shortage": func(c *api.Cluster) { apitest.WithContention(c.Hosts[2].Overview, &api.Contention{IsMeasured: true}) },
		"a warning":  func(c *api.Cluster) { c.Problems = []api.HealthProblem{{Severity: api.SeverityWarning}} },
	} {
		cluster := apitest.NewCluster(3)
		cluster.Hosts[1].Overview.VMs = []api.OverviewVM{{Name: "db1", State: "running"}}
		add(cluster)
		if h := NewHeadline(cluster, DescribeHosts(cluster, noon), noon); h.Unknown != "hv2 does not measure db1." {
			t.Errorf("%s: %+v", name, h)
		}
	}
}

func TestACopyIsNamedBesideTheLossThatItCauses(t *testing.T) {
	cluster := apitest.NewCluster(3)
	cluster.Hosts[0].Overview.VMs = []api.OverviewVM{{Name: "db1", Loss: api.NewLostTime([4]float64{0, 0, 0, 0.12})}}
	cluster.Hosts[1].Overview.Migrations = []api.Migration{{VMName: "db2", From: "hv2", To: "hv1", Started: noon}}

	h := NewHeadline(cluster, DescribeHosts(cluster, noon), noon)
	if h.Host != "hv2" || !strings.Contains(h.Evidence, "to network bandwidth. The copy of db2 shares the uplink") {
		t.Errorf("%+v", h)
	}
}

func TestEachResourceHasItsOwnLoss(t *testing.T) {
	loss := api.NewLostTime([4]float64{0.23, 0, 0.001, 0.19})
	if got := Loss(loss); got != "23 % cpu, 19 % network" {
		t.Errorf("the cell is %q", got)
	}
	if got := DescribeLoss(loss); got != "23 % of its time to CPU and 19 % to network bandwidth" {
		t.Errorf("the sentence is %q", got)
	}
}

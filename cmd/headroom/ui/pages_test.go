package ui

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/api/apitest"
	"headroom/cmd/headroom/actions"
)

// TestManyHosts: each host has a row, those that matter are in the verdict, and the page stays small.
func TestManyHosts(t *testing.T) {
	c := apitest.NewCluster(500)
	apitest.WithContention(c.Hosts[200].Overview, &api.Contention{At: apitest.Noon.Add(time.Hour), Probability: 0.8})
	c.Hosts[300].Overview = nil
	c.Hosts[400].Overview.Migrations = []api.Migration{{VMName: "web1", From: "hv401", To: "hv450", Started: apitest.Noon}}
	body := newClusterBody(c, actions.Reach{Own: "hv1"}, apitest.Noon)
	if got := body.Headline.Verdict; !strings.HasPrefix(got, "hv301 is unreachable. web1 is migrating") || len(body.Hosts.Rows) != 500 {
		t.Errorf("the verdict is %q, with %d rows", got, len(body.Hosts.Rows))
	}
	s, _, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := s.pages["cluster"].Execute(&out, page{Title: "Cluster", Frame: s.newFrame(c, "cluster"), Body: body}); err != nil {
		t.Fatal(err)
	}
	if most := 300_000; out.Len() > most {
		t.Errorf("the page has %d bytes, at most %d", out.Len(), most)
	}
	t.Logf("%d bytes", out.Len())
}

// TestSleepingHostIsCalm: a host that sleeps is no alarm, and whoever may give orders can wake it.
func TestSleepingHostIsCalm(t *testing.T) {
	s, _, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	c := apitest.NewCluster(3)
	sleepingHost := apitest.PutToSleep(&c.Hosts[2])
	check := func(reach actions.Reach, says string, hasButton, hasAlarm bool) {
		t.Helper()
		var out strings.Builder
		if err := s.pages["cluster"].Execute(&out, page{Frame: s.newFrame(c, "cluster"), Body: newClusterBody(c, reach, apitest.Noon)}); err != nil {
			t.Fatal(err)
		}
		has := func(text string) bool { return strings.Contains(out.String(), text) }
		if !has(says) || has(`href="/do/wake?what=hv3"`) != hasButton || has(`class="alarm"`) != hasAlarm {
			t.Errorf("want %q, a button: %t, an alarm: %t, in:\n%s", says, hasButton, hasAlarm, &out)
		}
	}
	check(actions.Reach{Own: "hv1"}, "hv3 has been asleep since 10:00.", true, false)
	check(actions.Reach{}, ">asleep since 10:00<", false, false)
	sleepingHost.WakingSince, sleepingHost.Reason = &apitest.Noon, "hv2 is lost"
	check(actions.Reach{Own: "hv1"}, "hv3 is being woken: hv2 is lost.", false, false)
	sleepingHost.Problem = "hv3 has not come back"
	check(actions.Reach{Own: "hv1"}, "hv3 has not come back.", true, true)
}

func TestHistoryChartsHaveTheScaleOfTheirUnit(t *testing.T) {
	for metric, want := range map[api.Metric]string{api.MetricDiskIOPS: "100", api.MetricDiskLatency: "20 ms", api.MetricLostDisk: "10 %"} {
		values := api.Values{0.02}
		if got := drawSeries(&api.Timeline{}, []api.Series{{Metric: metric, Mean: values, Peak: values}}).Levels[0].Label; got != want {
			t.Errorf("%s reaches %s, want %s", metric, got, want)
		}
	}
}

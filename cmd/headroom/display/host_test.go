package display

import (
	"fmt"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/api/apitest"
)

func TestNotesOfHosts(t *testing.T) {
	now := apitest.Noon
	c := apitest.NewCluster(5)
	busy := c.Hosts[0].Overview
	apitest.WithContention(busy, &api.Contention{At: now.Add(time.Hour)})
	busy.Migrations = []api.Migration{{VMName: "web", To: "hv2"}, {VMName: "old", To: "hv3", Ended: &now}}
	idle := c.Hosts[2].Overview
	idle.Draining, idle.NotReady = true, []string{"no samples"}
	c.Hosts[2].State.Admission = api.AdmissionDraining
	idle.Waiting = []api.Decision{{VMName: "mail", To: "hv1"}}
	c.Hosts[3].Overview, c.Hosts[3].Problem = nil, "timed out"
	hosts := DescribeHosts(c, now)
	for i, want := range []struct {
		concern      Concern
		state, notes string
	}{
		{Short, "CPU reaches its limit at 13:00", "[CPU reaches its limit at 13:00 sends web now (to hv2)]"},
		{Moving, "receives web now", "[receives web now (from hv1)]"},
		{Noted, "draining", "[draining waits for approval (to move mail to hv1) planning suspended (no samples)]"},
		{Unreachable, "unreachable", "[unreachable (timed out)]"},
		{Calm, "OK through Thu 12:00", "[]"},
	} {
		if h := hosts[i]; h.Concern != want.concern || h.StateText != want.state || fmt.Sprint(h.Notes) != want.notes {
			t.Errorf("%s: %d, %q, %v; want %+v", h.Name, h.Concern, h.StateText, h.Notes, want)
		}
	}
}

func TestAHostIsFullOnlyIfThatIsMeasured(t *testing.T) {
	now := apitest.Noon
	for want, v := range map[string]api.Overview{
		"CPU about to reach its limit":    *apitest.WithContention(new(api.Overview), &api.Contention{At: now}),
		"memory about to reach its limit": *apitest.WithContention(new(api.Overview), &api.Contention{At: now, Resource: "memory"}),
		"CPU reaches its limit in 50 s":   *apitest.WithContention(new(api.Overview), &api.Contention{At: now.Add(50 * time.Second)}),
		"CPU at its limit":                *apitest.WithContention(new(api.Overview), &api.Contention{At: now, IsMeasured: true}),
		"network peak":                    {Loads: []api.PresentLoad{{Resource: api.ResourceNetwork, Demand: 2, Limit: 1}}},
	} {
		if got := noteShortages(&v, now)[0].Text; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

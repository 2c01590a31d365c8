package main

import (
	"strings"
	"testing"

	"headroom/agent/api"
)

func TestExplanationLeadsWithThePlan(t *testing.T) {
	for name, c := range map[string]struct {
		decision api.Decision
		step     int
		want     string
	}{
		"a later step":           {api.Decision{Action: "advise", VM: "2", VMName: "db"}, 2, "plan"},
		"a host that is content": {api.Decision{Action: "stay"}, 1, "plan"},
		"outdated advice":        {api.Decision{Action: "advise", VM: "1", VMName: "web"}, 0, "plan"},
		"a waiting approval":     {api.Decision{Action: "wait-approval", VM: "1", VMName: "web"}, 1, "plan round"},
		"no step":                {api.Decision{Action: "stay"}, 0, "round"},
	} {
		c.decision.Summary = "round"
		x := api.Explanation{VM: "web", Decision: c.decision, Plan: &api.PlannedVM{Step: c.step, Summary: "plan"}}
		if got := strings.Join(summariseExplanation(&x, ""), " "); !strings.HasPrefix(got, c.want+"  Decision:") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

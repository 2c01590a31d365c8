package sites

import (
	"testing"
	"time"

	"headroom/agent/api"
)

func TestRequestForApprovalEndsWithItsSubject(t *testing.T) {
	for name, end := range map[string]func(hv1 *Host, request api.Decision){
		"migration": func(hv1 *Host, request api.Decision) {
			Ask[api.MigrateReply](hv1, "POST /vms/"+request.VM+"/migrate", api.MigrateRequest{To: "hv2"})
		},
		"mode": func(hv1 *Host, _ api.Decision) { Ask[api.Mode](hv1, "PUT /mode", api.ModeRequest{Mode: "advise"}) },
	} {
		t.Run(name, func(t *testing.T) {
			hosts := []HostSpec{newHost("hv1", newVM("a", 4, 0.5).apart("b"), newVM("b", 4, 0.5)), newHost("hv2")}

			runHosts(t, "approve", hosts, func(s *Site, hv []*Host) {
				listWaiting := func() []api.Decision { return Ask[api.Overview](hv[0], "GET /overview", nil).Waiting }
				if !s.Await(10*time.Minute, func() bool { return len(listWaiting()) > 0 }) {
					t.Fatal("no approval is asked for")
				}

				end(hv[0], listWaiting()[0])
				time.Sleep(10 * time.Second)

				if waiting := listWaiting(); len(waiting) > 0 {
					t.Errorf("still waiting: %s", formatJSON(waiting))
				}
			})
		})
	}
}

func TestNewDrainClearsTheLastReturn(t *testing.T) {
	runHosts(t, "auto", []HostSpec{newHost("hv1", newVM("web", 4, 0.5)), newHost("hv2")}, func(_ *Site, hv []*Host) {
		hv[0].Drain(api.DrainRequest{})
		hv[0].BringBack()
		hv[0].Drain(api.DrainRequest{})

		if last := Ask[api.Return](hv[0], "GET /drain/return", nil); len(last.VMs) > 0 {
			t.Errorf("the empty host lists %s", formatJSON(last))
		}
	})
}

// hv1 is the reporter, so that the end must travel from a host that is not.
func TestAllHostsMarkTheEndOfARuleAndItsRequest(t *testing.T) {
	hosts := []HostSpec{
		newHost("hv1"),
		newHost("hv2", newVM("a", 4, 0.5).apart("b"), newVM("b", 4, 0.5)),
		newHost("hv3"),
	}

	runHosts(t, "approve", hosts, func(s *Site, hv []*Host) {
		countOpen := func() (open int) {
			for _, p := range Ask[api.Health](hv[2], "GET /health", nil).Problems {
				if p.ClearSince.IsZero() && (p.Code == "rule_broken" || p.Code == "approval_waiting") {
					open++
				}
			}

			return open
		}
		if !s.Await(10*time.Minute, func() bool { return countOpen() == 2 }) {
			t.Fatal("the problems are not listed")
		}

		Ask[api.VMRules](hv[1], "POST /vms/a/rules", api.RuleChange{Clear: true})

		for time.Sleep(5 * time.Second); time.Now().Minute() < 20; time.Sleep(5 * time.Second) {
			if open := countOpen(); open > 0 {
				t.Fatalf("%d problems are open at %s", open, time.Now())
			}
		}
	})
}

package proxmox

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

func TestLameAgentIsAProblemWithinFiveMinutes(t *testing.T) {
	revoke := func(privilege string) func(*simulation) {
		return func(s *simulation) {
			s.rights = slices.DeleteFunc(s.rights, func(right string) bool { return right == privilege })
		}
	}

	for name, c := range map[string]struct {
		mode   string
		change func(*simulation)
		// code is among the problems, and cause is a part of why the mode is lowered.
		code, cause string
	}{
		"VM.Migrate is lost":           {"auto", revoke("VM.Migrate"), "privilege_lost", "VM.Migrate"},
		"VM.Migrate is lost in advise": {"advise", revoke("VM.Migrate"), "privilege_lost", ""},
		"VM.Audit is lost":             {"advise", revoke("VM.Audit"), "guests_unmeasured", ""},
		"HA's balancer is on":          {"auto", func(s *simulation) { s.rebalances = true }, "", ""},
		"HA is disarmed":               {"auto", func(s *simulation) { s.ha.isDisarmed = true }, "mode_lowered", "disarmed"},
		"HA is disarmed in advise":     {"advise", func(s *simulation) { s.ha.isDisarmed = true }, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, equalNodes[:2], func(s *simulation) {
				s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Nodes: equalNodes[:2], Guests: []*judge.Guest{newProtectedGuest(100, "web", "h0")}})
				s.startAgents()
				for _, node := range s.nodes {
					_, err := s.clientOf(node).SetMode(s.ctx, c.mode)
					s.failOn(err)
				}

				s.change(func() { c.change(s) })
				time.Sleep(5 * time.Minute)

				health, err := s.clientOf("h1").Health(s.ctx)
				s.failOn(err)
				isListed := slices.ContainsFunc(health.Verdict.Causes, func(cause api.VerdictCause) bool { return string(cause.Code) == c.code })
				if health.Verdict.IsOK() != (c.code == "") || c.code != "" && !isListed {
					t.Errorf("want %q: %+v", c.code, health.Verdict)
				}

				mode, err := s.clientOf("h0").Mode(s.ctx)
				s.failOn(err)
				if (mode.Lowered == nil) != (c.cause == "") || mode.Lowered != nil && !strings.Contains(mode.Lowered.Cause, c.cause) {
					t.Errorf("want the cause %q: %+v", c.cause, mode.Lowered)
				}
			})
		})
	}
}

func TestMaintenanceModeOfHAIsNoProblem(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		web := newProtectedGuest(100, "web", "h1")
		web.HA = judge.HA{IsOn: true}
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Nodes: equalNodes, Guests: []*judge.Guest{web}})
		s.startAgents()
		for _, node := range s.nodes {
			_, err := s.clientOf(node).SetMode(s.ctx, "auto")
			s.failOn(err)
		}

		s.change(func() { s.ha.requests["h0"] = true })
		time.Sleep(6 * time.Minute)

		status, err := s.clientOf("h0").Status(s.ctx)
		s.failOn(err)
		if !status.Health.IsOK() || status.Lowered == nil {
			t.Errorf("health %+v, lowered mode %+v", status.Health, status.Lowered)
		}
	})
}

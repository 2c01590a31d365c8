package sites

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/internal/verdict"
	"headroom/mesh"
	"headroom/mesh/meshtest"
	"headroom/tests/testutil/require"
)

// listVerdicts returns a host's answer to each question.
func (h *Host) listVerdicts() map[string]api.Verdict {
	capacity, report := Ask[api.Capacity](h, "GET /capacity", nil), Ask[api.ClusterReport](h, "GET /cluster/report?back_s=3600", nil)
	return map[string]api.Verdict{
		"health":   Ask[api.Health](h, "GET /health", nil).Verdict,
		"status":   Ask[api.Status](h, "GET /status", nil).Health,
		"capacity": Ask[api.Cluster](h, "GET /cluster", nil).Capacity,
		"N+1":      capacity.Verdict,
		"risks":    capacity.Risks,
		"report":   verdict.JudgeRisks(&capacity, &report),
	}
}

func (s *Site) addThreeCalmHosts() (hv1, hv2 *Host) {
	for i := range 3 {
		s.AddHost(HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 8, GiB: 32, VMs: []VMSpec{{Name: fmt.Sprint("vm", i+1), VCPUs: 1, Cores: 0.2, GiB: 1}}})
	}
	s.WarmUp()
	return s.Hosts[0], s.Hosts[1]
}

// overburdenedNode answers the probes of its peers too slowly.
type overburdenedNode struct{ *meshtest.Node }

func (overburdenedNode) HealthScore() int { return 3 }

func (h *Host) restartOverburdened() {
	h.EditOptions = func(o *agent.Options) { o.Mesh = overburdenedNode{h.node} }
	h.StopAgent()
	h.StartAgent()
}

func TestNoVerdictIsOKAfterFiveBlindMinutes(t *testing.T) {
	for code, cause := range map[string]func(*Site, *Host){
		"guests_unmeasured":  func(s *Site, _ *Host) { s.World.SetHung("vm2", true) },
		"host_degraded":      func(s *Site, h *Host) { s.World.SetDown(h.Name, true) },
		"host_unreachable":   func(_ *Site, h *Host) { h.KillAgent() },
		"planning_suspended": func(_ *Site, h *Host) { h.restartOverburdened() },
		"host_late": func(s *Site, h *Host) {
			s.network.Intercept(func(ctx context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
				if call.To != h.node.Self() {
					return deliver()
				}
				select {
				case <-time.After(5 * time.Second):
					return deliver()
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			})
		},
	} {
		t.Run(code, func(t *testing.T) {
			Run(t, "auto", func(s *Site) {
				hv1, hv2 := s.addThreeCalmHosts()

				cause(s, hv2)
				time.Sleep(5 * time.Minute)

				if codes := hv1.listProblemCodes(); !slices.Equal(codes, []string{code}) {
					s.T.Errorf("health lists %v", codes)
				}
				for question, answer := range hv1.listVerdicts() {
					if answer.IsOK() || len(answer.Causes) == 0 {
						s.T.Errorf("%s: %+v", question, answer)
					}
				}
			})
		})
	}
}

// The health score also rises while no peer accepts an agent, as after its revocation.
func TestAgentThatReachesNoPeerIsNotCalledSlow(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		_, hv2 := s.addThreeCalmHosts()
		hv2.restartOverburdened()

		s.network.Intercept(func(_ context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
			if call.From == hv2.node.Self() {
				return nil, mesh.ErrCertificateRefused
			}
			return deliver()
		})
		time.Sleep(5 * time.Minute)

		codes := hv2.listProblemCodes()
		if !slices.Contains(codes, "connection_failed") || slices.Contains(codes, "planning_suspended") {
			s.T.Errorf("health lists %v", codes)
		}
	})
}

// A client of release 0.8.0 stops at each warning that begins during its run.
func TestBlindSpotWaitsForTheEndOfARollingMaintenance(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		hv1, _ := s.addThreeCalmHosts()
		s.World.SetHung("vm2", true)

		run := api.Rolling{ID: "1", State: api.RollingRunning, Hosts: []api.RollingHost{{Name: "hv1", Stage: api.StageUpdating}}}
		for range 10 {
			for _, h := range s.Hosts {
				if err := h.NewOperatorClient().AnnounceRolling(s.T.Context(), run); err != nil {
					s.T.Fatal(err)
				}
			}
			time.Sleep(30 * time.Second)
		}

		if health := Ask[api.Health](hv1, "GET /health", nil); len(health.Problems) > 0 || health.Verdict.State != api.VerdictUnknown {
			s.T.Errorf("during the run: %+v", health)
		}
		if !s.Await(3*time.Minute, func() bool { return slices.Contains(hv1.listProblemCodes(), "guests_unmeasured") }) {
			s.T.Error("the problem does not begin after the run")
		}
	})
}

func TestChosenStatesLeaveAllVerdictsOK(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		hv1, hv2 := s.addThreeCalmHosts()
		expectOK := func(when string) {
			for question, answer := range hv1.listVerdicts() {
				if !answer.IsOK() {
					s.T.Errorf("%s, %s: %+v", when, question, answer)
				}
			}
		}
		expectOK("in a young cluster")

		hv2.AddVM(VMSpec{Name: "new", VCPUs: 1, Cores: 0.2, GiB: 1})
		time.Sleep(10 * time.Second)
		expectOK("while a guest boots")

		Ask[api.Cordon](hv2, "PUT /cordon", api.CordonRequest{})
		Ask[api.Pause](hv1, "PUT /pause", api.PauseRequest{})
		s.World.Suspend("vm3")
		time.Sleep(6 * time.Minute)
		expectOK("with a cordon, a pause and a paused guest")
	})
}

func TestDrainOfAYoungClusterLeavesAllVerdictsOK(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		hv1, hv2 := s.addThreeCalmHosts()
		Ask[api.Drain](hv2, "PUT /drain", api.DrainRequest{})
		time.Sleep(6 * time.Minute)

		for question, answer := range hv1.listVerdicts() {
			if !answer.IsOK() {
				s.T.Errorf("%s: %+v", question, answer)
			}
		}
	})
}

// docs/guide/configure.md, "Exclude a host", keeps VMs off a node with a lasting cordon. Here that is an empty node
// that only votes. The other three lose N+1 in 21 days, as in TestRunwayAndItsExtension.
func TestExcludedHostLeavesTheRunwayIntact(t *testing.T) {
	require.Time(t)
	g := Growing{HistoryDays: 20}
	for i := range 3 {
		g.Hosts = append(g.Hosts, HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: 100.5})
	}
	g.Hosts = append(g.Hosts, HostSpec{Name: "witness", Cores: 2, GiB: 2})
	for i := range 30 {
		g.VMs = append(g.VMs, GrowingVM{Host: i % 3, StartDay: max(0, i-10), VCPUs: 1, GiB: 4, Cores: func(int) float64 { return 0.01 }})
	}
	Run(t, "advise", func(s *Site) {
		s.StartGrowing(g)
		hv1 := s.Hosts[0]
		if runway := Ask[api.Capacity](hv1, "GET /capacity", nil).Runway; runway.State != api.RunwayEnds {
			s.T.Fatalf("the setup has failed: %v", runway.Explain())
		}

		Ask[api.Cordon](s.FindHost("witness"), "PUT /cordon", api.CordonRequest{Reason: "it only votes"})
		time.Sleep(8 * time.Minute)
		if runway := Ask[api.Capacity](hv1, "GET /capacity", nil).Runway; runway.State != api.RunwayEnds {
			s.T.Errorf("capacity: %v", runway.Explain())
		}
		if codes := hv1.listProblemCodes(); !slices.Contains(codes, "runway_short") {
			s.T.Errorf("N+1 is lost in three weeks, but health has only %v", codes)
		}
	})
}

func TestHealthIsUnknownAsSoonAsLibvirtdIsDown(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		hv1, _ := s.addThreeCalmHosts()

		for minute, want := range []api.VerdictState{api.VerdictOK, api.VerdictUnknown, api.VerdictOK} {
			s.World.SetDown("hv1", want == api.VerdictUnknown)
			time.Sleep(time.Minute)

			if got := Ask[api.Status](hv1, "GET /status", nil).Health; got.State != want {
				s.T.Errorf("minute %d: %+v, want %s", minute+1, got, want)
			}
		}
	})
}

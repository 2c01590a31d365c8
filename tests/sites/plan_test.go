package sites

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/tests/testutil/require"
)

func newPlanMigration(vm string, from, to *Host) api.PlanMove {
	newName := func(name string) api.PlanName { return api.PlanName{ID: name, Name: name} }
	return api.PlanMove{VMs: []api.PlanName{newName(vm)}, From: newName(from.Name), To: newName(to.Name)}
}

// applyWholePlan fails unless the plan has some number of steps, and all of them migrate.
func (s *Site) applyWholePlan(steps int) api.ClusterPlan {
	s.T.Helper()
	plan := s.Hosts[0].AskPlan()
	results := s.Hosts[0].ApproveSteps(plan.ListMoves())
	if len(results) != steps || slices.ContainsFunc(results, func(r actions.StepResult) bool { return r.State != actions.Migrated }) {
		s.T.Fatalf("want %d migrated steps: %+v of %s", steps, results, formatJSON(plan))
	}
	return plan
}

// runWithEmptyHosts has a plan of four steps, from hv01 to hv02 and hv03.
func runWithEmptyHosts(t *testing.T, fn func(*Site, api.ClusterPlan)) {
	Run(t, "advise", func(s *Site) {
		s.addHosts([]HostSpec{newQuietHost(1, 6, 16), newQuietHost(2, 0, 0), newQuietHost(3, 0, 0)})
		s.WarmUp()
		plan := s.Hosts[1].AskPlan()
		if len(plan.Steps) != 4 {
			s.T.Fatal(formatJSON(plan))
		}
		fn(s, plan)
	})
}

func TestPlanKeepsItsRemainingStepsAndComesTrue(t *testing.T) {
	runWithEmptyHosts(t, func(s *Site, plan api.ClusterPlan) {
		migrations := plan.ListMoves()
		Ask[api.AnswerReply](s.Hosts[0], "POST /decisions/"+migrations[0].VMs[0].Name+"/approve", nil)
		for _, pause := range []time.Duration{5 * time.Second, time.Minute} { // during and after the copy
			time.Sleep(pause)
			if rest := s.Hosts[2].AskPlan(); rest.ID != api.PlanID(migrations[1:]) {
				s.T.Errorf("%v after the first step: %s", pause, formatJSON(rest))
			}
		}
		if _, err := s.Hosts[0].NewOperatorClient().FindPlan(s.T.Context(), plan.ID); err != nil {
			s.T.Errorf("the first plan is not found from another host: %v", err)
		}
		s.applyWholePlan(3)
		for _, h := range plan.Hosts {
			if real := s.FindHost(h.Name); *h.After.Memory != sumGiB(real.ListVMs())/real.GiB {
				s.T.Errorf("planned %s, and got %s", formatJSON(h), s.DescribeLayout())
			}
		}
		s.applyWholePlan(0)
	})
}

func TestOutdatedStepIsDroppedWithItsReason(t *testing.T) {
	for reason, change := range map[string]func(vm string, from, to *Host){
		"would not improve the balance": func(_ string, _, to *Host) { to.AddVM(newVM("new", 90, 0.1)) },
		"takes no VMs":                  func(_ string, _, to *Host) { Ask[api.Cordon](to, "PUT /cordon", api.CordonRequest{}) },
		"paused":                        func(_ string, from, _ *Host) { Ask[api.Pause](from, "PUT /pause", api.PauseRequest{}) },
		"rejected":                      func(vm string, from, _ *Host) { Ask[api.AnswerReply](from, "POST /decisions/"+vm+"/reject", nil) },
		"no longer runs":                func(vm string, from, to *Host) { from.sendByHand(vm, to) },
		"not part of the step": func(vm string, from, _ *Host) {
			Ask[api.VMRules](from, "POST /vms/"+vm+"/rules", api.RuleChange{Add: []api.Rule{{Kind: "affinity", Value: "vm01-5"}}})
		},
	} {
		t.Run(reason, func(t *testing.T) {
			runWithEmptyHosts(t, func(s *Site, plan api.ClusterPlan) {
				first := plan.Steps[0].Move
				change(first.VMs[0].Name, s.Hosts[0], s.FindHost(first.To.Name))
				time.Sleep(20 * time.Second)
				before := len(s.ListMigrations())
				r := s.Hosts[0].ApproveSteps([]api.PlanMove{first})[0]
				if r.State != actions.Dropped || !strings.Contains(r.Reason, reason) || len(s.ListMigrations()) != before {
					s.T.Errorf("%+v", r)
				}
				if o := Ask[api.List[api.Order]](s.Hosts[0], "GET /audit", nil).Items[0]; o.Target != first.VMs[0].Name || o.Error != r.Reason {
					s.T.Errorf("the audit has %+v", o)
				}
				if s.Hosts[1].AskPlan().ID == plan.ID {
					s.T.Error("the plan is unchanged")
				}
			})
		})
	}
}

func TestHostAdvisesAnotherVMAfterARejection(t *testing.T) {
	runWithEmptyHosts(t, func(s *Site, plan api.ClusterPlan) {
		time.Sleep(7 * time.Minute)
		for _, step := range plan.Steps {
			Ask[api.AnswerReply](s.Hosts[0], "POST /decisions/"+step.Move.VMs[0].Name+"/reject", nil)
		}
		time.Sleep(20 * time.Second)
		d := Ask[api.List[api.Decision]](s.Hosts[0], "GET /decisions", nil).Items[0]
		if next := s.Hosts[1].AskPlan().Steps[0].Move; d.VM != next.VMs[0].ID || d.To != next.To.Name {
			s.T.Errorf("the plan begins with %+v, and the host says: %s", next, d.Reason)
		}
	})
}

func TestStepIsOnlyTakenByItsSource(t *testing.T) {
	runWithEmptyHosts(t, func(s *Site, plan api.ClusterPlan) {
		if r, err := Try[api.StepResult](s.Hosts[1], "POST /plan/steps", plan.Steps[0].Move); err == nil {
			s.T.Errorf("another host answers %+v", r)
		}
	})
}

func TestPlanLeavesOutHostsThatCannotTakePart(t *testing.T) {
	runWithEmptyHosts(t, func(s *Site, _ api.ClusterPlan) {
		s.Hosts[2].node.RemoveHandler("sheet-planning")
		degraded := s.AddHost(newQuietHost(4, 1, 4))
		time.Sleep(20 * time.Second)
		s.World.SetDown(degraded.Name, true)
		time.Sleep(20 * time.Second)
		plan := degraded.AskPlan()
		if len(plan.Missing) != 1 || plan.Missing[0].Reason != api.MissingTooOld || !strings.Contains(plan.Hosts[2].Note, "missing data") {
			s.T.Error(formatJSON(plan))
		}
		s.applyWholePlan(3)
	})
}

func TestPlanKeepsRulesAcrossItsSteps(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		specs := []HostSpec{newQuietHost(1, 3, 16), newQuietHost(2, 3, 16), newQuietHost(3, 0, 0), newQuietHost(4, 0, 0)}
		for _, h := range specs[:2] {
			h.VMs[0].Apart, h.VMs[0].NeedsNewCPU = "group:db", true
			h.VMs[1].IsPinned, h.VMs[2].IsPinned = true, true
		}
		specs[2].IsOld = true
		s.addHosts(append(specs, newQuietHost(5, 1, 48))) // for N+1
		s.WarmUp()
		if to := s.applyWholePlan(1).Steps[0].Move.To.Name; to != "hv04" {
			s.T.Errorf("the VM went to %s", to)
		}
	})
}

func TestApprovedAffinityGroupMigratesWhole(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		full := newQuietHost(1, 3, 12)
		full.VMs[1].With, full.VMs[2].With = full.VMs[0].Name, full.VMs[0].Name
		full.VMs = append(full.VMs, newVM("big", 60, 1).pinned())
		s.addHosts([]HostSpec{full, newQuietHost(2, 0, 0)})
		s.WarmUp()
		s.applyWholePlan(1)
		if len(s.Hosts[1].ListVMs()) != 3 {
			s.T.Error(s.DescribeLayout())
		}
	})
}

func TestPlanSwapsVMsIfMemoryIsFull(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		s.Config.Planner.Strategy = "relieve"
		busy := s.AddHost(HostSpec{Name: "hv1", Cores: 16, GiB: 64, VMs: []VMSpec{newVM("a", 8, 6), newVM("b", 8, 6), newVM("c", 8, 6)}})
		full := s.AddHost(HostSpec{Name: "hv2", Cores: 16, GiB: 32, VMs: []VMSpec{newVM("x", 16, 0.1), newVM("y", 16, 0.1)}})
		s.WarmUp()
		plan := busy.AskPlan()
		first := plan.Steps[0].Move
		Ask[api.Cordon](full, "PUT /cordon", api.CordonRequest{})
		if r := busy.ApproveSteps(plan.ListMoves())[0]; r.State != actions.Dropped || !strings.Contains(r.Reason, "cordoned") {
			s.T.Fatalf("the second half is impossible, and the first is %+v", r)
		}
		Ask[api.Cordon](full, "DELETE /cordon", nil)
		if _, err := Try[api.AnswerReply](full, "POST /decisions/"+first.VMs[0].Name+"/approve", nil); err == nil {
			s.T.Error("the first half of the swap is approved alone")
		}
		s.applyWholePlan(2)
		if s.Where(first.ForVM) != full.Name {
			s.T.Error(s.DescribeLayout())
		}
	})
}

func TestAdviceResemblesAuto(t *testing.T) {
	require.Time(t)
	busy := newHost("hv1")
	for _, name := range strings.Fields("a b c d e f g h") {
		busy.VMs = append(busy.VMs, VMSpec{Name: name, VCPUs: 6, GiB: 2, Cores: 3})
	}
	c := CompareModes(t, Unbalanced{Hosts: []HostSpec{busy, newHost("hv2"), newHost("hv3")}}, rand.New(rand.NewPCG(1, 1)))
	if len(c.Findings) > 0 || c.HasPlanChanged || 2*c.PlannedMigrations < c.AutoMigrations || c.ReportedCS < 0.6*c.SavedCS || c.ReportedCS > 1.4*c.SavedCS {
		t.Errorf("%+v", c)
	}
}

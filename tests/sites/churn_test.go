package sites

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/rolling"
	"headroom/mesh/meshtest"
	"headroom/tests/testutil/require"
)

func TestRollingMaintenanceTellsADeletionFromALoss(t *testing.T) {
	const done = "{hv1 done} {hv2 done} {hv3 done}]"
	for name, isDue := range map[string]func(*RollingRig) bool{
		"during its copy":   func(r *RollingRig) bool { return r.site.World.Layout()["vm1"] != "hv1" },
		"while it is away":  func(r *RollingRig) bool { return r.Updates > 0 },
		"during its return": func(r *RollingRig) bool { return r.Updates > 0 && r.site.World.Layout()["vm1"] == "hv1" },
	} {
		t.Run(name, func(t *testing.T) {
			runRolling(t, func(s *Site, o *RollingOperator) {
				o.rig.eachSecond = func() {
					if isDue(o.rig) {
						s.World.DeleteVM("vm1")
					}
				}
				o.expectRun(done+" []", 3, func(*rolling.Conductor) {})
				if at := s.Locate("vm1"); at != "" {
					t.Errorf("vm1 is on %s", at)
				}
			})
		})
	}
	runRolling(t, func(s *Site, o *RollingOperator) {
		o.rig.eachSecond = func() {
			if o.rig.Updates > 0 {
				s.DestroyVM("vm1")
			}
		}
		o.expectRun("vm1 ran on hv1, and now runs on no host", 1, func(*rolling.Conductor) {})
		o.expectRun(done, 3, func(c *rolling.Conductor) { c.AllowedStopped = []string{"v*1"} })
	})
}

func TestLargestConsumerSurvivesChurn(t *testing.T) {
	require.Time(t)
	Run(t, "advise", func(s *Site) {
		began := time.Now()
		h := s.AddHost(HostSpec{Name: "hv1", Cores: 64, GiB: 512, VMs: []VMSpec{{Name: "batch", VCPUs: 32, GiB: 64, Cores: 30}}})
		asked := s.AddHost(newHost("hv2"))
		time.Sleep(5 * time.Minute)
		for wave := range 13 {
			for _, vm := range h.ListVMs() {
				s.World.DeleteVM(vm.Name)
			}
			for i := range 50 {
				h.AddVM(VMSpec{Name: fmt.Sprint("ci-", wave, "-", i), VCPUs: 1, GiB: 1, Cores: 0.1})
			}
			time.Sleep(20 * time.Second)
		}
		all, err := asked.NewOperatorClient().Consumers(s.T.Context(), api.Period{From: began, To: time.Now()})
		for _, name := range []string{"batch", "ci-12-49"} {
			if !slices.ContainsFunc(all.VMs, func(c api.Consumer) bool { return c.Name == name }) || len(all.Missing) != 1 {
				t.Errorf("%s among %d consumers: %v, %v", name, len(all.VMs), all.Missing, err)
			}
		}
	})
}

func TestChurnCausesOnePlanInFiveMinutes(t *testing.T) {
	require.Time(t)
	Run(t, "advise", func(s *Site) {
		for i, count := range []int{6, 6, 0, 0} {
			h := s.AddHost(HostSpec{Name: fmt.Sprint("hv", i), Cores: 16, GiB: 64})
			for k := range count {
				h.AddVM(VMSpec{Name: fmt.Sprint("vm", i, k), VCPUs: 4, GiB: 8, Cores: 1.8})
			}
			time.Sleep(1300 * time.Millisecond)
		}
		time.Sleep(20 * time.Minute)
		var mu sync.Mutex
		plans := map[string]bool{}
		s.network.Intercept(func(_ context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
			if call.Method == "sheet-planning" {
				mu.Lock()
				plans[fmt.Sprint(call.From, " at ", time.Now().Format(time.TimeOnly))] = true
				mu.Unlock()
			}
			return deliver()
		})
		for i := range 28 {
			s.Hosts[i%4].AddVM(VMSpec{Name: fmt.Sprint("ci-", i), VCPUs: 1, GiB: 1, Cores: 0.1})
			s.World.DeleteVM(fmt.Sprint("ci-", i-3))
			time.Sleep(30 * time.Second)
		}
		mu.Lock()
		defer mu.Unlock()
		if len(plans) == 0 || len(plans) > 3 {
			t.Errorf("%d plans in 14 minutes: %v", len(plans), plans)
		}
	})
}

func TestDrainInChurnOnUnequalCores(t *testing.T) {
	require.Time(t)
	s := Scenario{Mode: "advise", Steps: []Step{{Do: DrainInChurn, Host: "hv0"}}}
	for i, speed := range []float64{1.4, 0.7} {
		s.Hosts = append(s.Hosts, HostSpec{Name: fmt.Sprint("hv", i), Cores: 16, GiB: 64, Speed: speed, VMs: []VMSpec{
			{Name: fmt.Sprint("db", i), VCPUs: 4, GiB: 8, Cores: 1}, {Name: fmt.Sprint("ci", i), VCPUs: 2, GiB: 4, Cores: 0.2, IsRunner: true},
		}})
	}
	checkScenario(t, s)
}

func TestReturnOmitsDeletedVMsAndListsLostOnes(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		s.Config.Planner.Strategy = "relieve"
		home := s.AddHost(HostSpec{Name: "hv1", Cores: 16, GiB: 64, VMs: repeatVM("vm", 4, VMSpec{VCPUs: 2, GiB: 8, Cores: 0.2})})
		s.AddHost(HostSpec{Name: "hv2", Cores: 16, GiB: 64})
		s.WarmUp()
		home.Drain(api.DrainRequest{})
		s.World.DeleteVM("vm-000")
		s.DestroyVM("vm-002")
		time.Sleep(time.Minute)
		Ask[api.Drain](home, "DELETE /drain", nil)
		r := Ask[api.Return](home, "POST /drain/return", nil)
		for ; r.Running; r = Ask[api.Return](home, "GET /drain/return", nil) {
			time.Sleep(1700 * time.Millisecond)
			if isCopied := s.World.Layout()["vm-001"] == "hv1"; isCopied {
				s.World.DeleteVM("vm-001")
			}
		}
		states := map[string]api.ReturnState{}
		for _, vm := range r.VMs {
			states[vm.Name] = vm.State
		}
		if len(r.VMs) != 2 || states["vm-002"] != api.ReturnStays || states["vm-003"] != api.ReturnDone {
			s.T.Errorf("the return says %s", formatJSON(r))
		}
	})
}

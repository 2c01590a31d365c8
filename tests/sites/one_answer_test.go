package sites

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/simulated"
)

func (h *Host) findOpenProblem(code string) (none api.HealthProblem) {
	for _, p := range Ask[api.Health](h, "GET /health", nil).Problems {
		if p.Code == code && p.ClearSince.IsZero() {
			return p
		}
	}
	return none
}

func TestExplainAndReportRenderThePlan(t *testing.T) {
	Run(t, "approve", func(s *Site) {
		s.UseDefaults()
		hv1 := s.AddHost(HostSpec{Name: "hv1", Cores: 8, GiB: 64, Model: &simulated.Host{},
			VMs: cloneVMs("vm", 14, VMSpec{VCPUs: 2, GiB: 2}, steadily(need{Threads: 0.9}))})
		hv2 := s.AddHost(HostSpec{Name: "hv2", Cores: 8, GiB: 64})
		s.AddHost(HostSpec{Name: "hv3", Cores: 8, GiB: 64})
		time.Sleep(20*time.Minute + time.Second/3)
		report := Ask[api.ClusterReport](hv2, "GET /cluster/report?back_s=1200", nil)
		plan, own := report.Assessment.Plan, report.Hosts[0].Report
		if len(plan.Steps) < 2 {
			s.T.Fatalf("want several steps: %s", formatJSON(plan))
		}
		for i, step := range plan.Steps {
			x := Ask[api.Explanation](hv1, "GET /explain/"+step.Move.VMs[0].Name, nil)
			if x.Plan == nil || x.Plan.Step != i+1 || !strings.Contains(x.Plan.Summary, step.Why) || strings.Contains(x.Text[0], "stays") {
				s.T.Errorf("step %d is explained as %+v: %s", i+1, x.Plan, x.Text[0])
			}
		}
		if saved := report.Assessment.PlanBenefit.SavedCS; math.Abs(own.Advised.AvoidedCS-saved) > 1 || saved < 0.9*own.ContentionCS {
			s.T.Errorf("of %.0f core-seconds, the plan saves %.0f and the host's advice %.0f", own.ContentionCS, saved, own.Advised.AvoidedCS)
		}
	})
}

// A small VM of hv1 fills its uplink for two hours every night. hv2 has a faster one.
func TestSlotsAgreeWithTheWhatIfBesideNightlyBackups(t *testing.T) {
	runAdvised(t, func(s *resourceSite) {
		class := s.Config.Slots.Classes[1]
		quiet := steadily(need{Threads: 0.1, Send: 1e6})
		for k, name := range []string{"hv1", "hv2"} {
			vms := slices.Concat(cloneVMs(name+"-backup", 1, VMSpec{VCPUs: 1, GiB: 1}, quiet),
				cloneVMs(name+"-app", 3, VMSpec{VCPUs: int(class.VCPU), GiB: float64(class.MemoryMiB) / gib}, quiet))
			h := s.AddHostWithoutAgent(HostSpec{Name: name, Cores: 64, GiB: 128, Model: &simulated.Host{Uplink: float64(k+1) * TenGigabit}, VMs: vms})
			for i, vm := range vms {
				sent := slices.Repeat([]float64{1e6}, DaySteps)
				if i == 0 && name == "hv1" {
					copy(sent[DaySteps/2:], slices.Repeat([]float64{TenGigabit}, DaySteps/12))
				}
				h.importSeries(history.Key{VM: vm.Name, Signal: history.NetTx}, slices.Repeat(sent, 2))
				h.importSeries(history.Key{VM: vm.Name, Signal: history.CPUDemand}, slices.Repeat([]float64{0.1}, 2*DaySteps))
			}
			h.StartAgent()
		}
		time.Sleep(12 * time.Minute)
		if slot := Ask[api.List[api.Slot]](s.Hosts[0], "GET /slots", nil).Items[1]; !slot.Measured || slot.Why != "memory" {
			s.T.Errorf("memory should limit the slots: %s", formatJSON(slot))
		}
		more := Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil).More[1].WithoutHost
		for _, count := range []int{more, more + 1} {
			c, err := s.Hosts[0].NewOperatorClient().Capacity(s.T.Context(), api.CapacityQuery{Scenario: api.Scenario{AddVMs: count, VMLike: "hv1-app1"}})
			if err != nil || c.Fits != (count == more) {
				s.T.Errorf("%d more VMs are said to fit, and with %d: %s, %v", more, count, formatJSON(c.Hosts), err)
			}
		}
	})
}

func TestHealthAndCapacityAgreeOnZones(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		for i, zone := range []string{"a", "a", "b", "b"} {
			s.AddHost(newFilledHost(fmt.Sprint("hv", i+1), 5, 8).inZone(zone))
		}
		const verdict = "the cluster cannot tolerate the failure of zone a, zone b"
		asked := s.Hosts[3]
		s.Await(20*time.Minute, func() bool { return asked.findOpenProblem("n_plus_1_lost").Subject == "zones" })
		c := Ask[api.Capacity](asked, "GET /capacity", nil)
		if p := asked.findOpenProblem("n_plus_1_lost"); !strings.Contains(p.Text, verdict) || !strings.Contains(c.Summary(), verdict) {
			s.T.Errorf("health says %q, and capacity %q", p.Text, c.Summary())
		}
		if got := c.DescribeScarcest(); !strings.Contains(got, "memory: without zone a") {
			s.T.Error(got)
		}
		for _, h := range s.Hosts {
			h.removeVM(VMSpec{Name: h.Name + "-0"})
			h.removeVM(VMSpec{Name: h.Name + "-1"})
		}
		if !s.Await(10*time.Minute, func() bool { return asked.findOpenProblem("n_plus_1_lost").Code == "" }) {
			s.T.Error("the warning outlasts the shortage")
		}
	})
}

func TestOneReplicaOnEachHostIsNoShortage(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		for i := range 3 {
			s.AddHost(newHost(fmt.Sprint("hv", i+1), newVM(fmt.Sprint("etcd", i), 4, 0.3).apart("group:etcd")))
		}
		time.Sleep(15 * time.Minute)
		codes := slices.Compact(s.Hosts[0].listProblemCodes())
		summary := Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil).Summary()
		if !slices.Equal(codes, []string{"vm_tied_to_host"}) || !strings.HasPrefix(summary, "N+1 holds for no guest") {
			s.T.Errorf("health lists %v, and capacity says %q", codes, summary)
		}
		s.Hosts[0].AddVM(newVM("web", 4, 0.3))
		time.Sleep(5 * time.Minute)
		summary = Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil).Summary()
		if !strings.HasPrefix(summary, "N+1 holds except") {
			s.T.Errorf("with a VM that can fail over, capacity says %q", summary)
		}
	})
}

func TestNearlyExhaustedMemoryIsAWarningAndARisk(t *testing.T) {
	runAdvised(t, func(s *resourceSite) {
		vms := cloneVMs("db", 3, VMSpec{VCPUs: 4, GiB: 24}, steadily(need{Threads: 0.5, MemoryMiB: 21.7 * gib}))
		full := s.addHost(67.4, simulated.Host{Own: steadily(need{MemoryMiB: 2 * gib})}, vms)
		other := s.addHost(128, simulated.Host{}, nil)
		time.Sleep(4 * time.Minute)
		p := other.findOpenProblem("memory_low")
		risks := Ask[api.ClusterReport](other, "GET /cluster/report?back_s=600", nil).Problems
		if p.Host != "hv1" || p.Severity != api.SeverityWarning || !strings.Contains(formatJSON(risks), "memory_low") {
			s.T.Errorf("with 307 MiB left, health has %+v, and the report %+v", p, risks)
		}
		other.ApproveSteps(new(other.AskPlan()).ListMoves())
		if !s.Await(5*time.Minute, func() bool { return full.findOpenProblem("memory_low").Code == "" }) {
			s.T.Error("the plan is no remedy")
		}
	})
}

func TestDryRunLeadsWithFullMemory(t *testing.T) {
	runHosts(t, "advise", []HostSpec{newFilledHost("hv1", 2, 15.5), newFilledHost("hv2", 2, 15.5)}, func(s *Site, hv []*Host) {
		plan := hv[0].AskDryRun("")
		text := plan.Now.Describe() + ". " + strings.Join(plan.Explain(), " ")
		for _, want := range []string{"up to 97 % of their memory and ", "% of their CPU", "2 GiB on hv2"} {
			if !strings.Contains(text, want) {
				s.T.Errorf("%q is not in %q", want, text)
			}
		}
	})
}

func TestFillingPoolNotifiesAtEachStage(t *testing.T) {
	runAdvised(t, func(s *resourceSite) {
		used := func(at time.Time) int64 { return int64((91 + 9*s.ramp(at, 0, 45)) * (1 << 30)) }
		h := s.AddHost(HostSpec{Name: "hv1", Cores: 8, GiB: 64, Pools: []simulated.Pool{
			{Name: "ssd", Location: "/ssd", Capacity: 100 << 30, OtherBytes: used},
			{Name: "nas", Location: "/nas", Capacity: 100 << 30, OtherBytes: used, IsShared: true}}})
		time.Sleep(40 * time.Minute)
		if p := h.findOpenProblem("storage_filling"); p.Severity != api.SeverityCritical || !strings.Contains(p.Text, "full in less than an hour") {
			s.T.Errorf("five minutes before the end: %+v", p)
		}
		time.Sleep(8 * time.Minute)
		for code, want := range map[string]int{"storage_space_low": 1, "shared_storage_space_low": 1, "storage_filling": 2, "storage_full": 2} {
			if got := len(h.log.findLines(`has begun" code=` + code)); got != want {
				s.T.Errorf("%s has notified %d times, want %d", code, got, want)
			}
		}
	})
}

func TestCopiesOfADrainAreNamedOnTheSource(t *testing.T) {
	runAdvised(t, func(s *resourceSite) {
		quiet := steadily(need{Threads: 1, Send: 3e6, Receive: 3e6})
		vms := cloneVMs("db", 4, VMSpec{VCPUs: 2, GiB: 96}, quiet)
		vms[0].IsPinned = true
		source := s.addHost(512, simulated.Host{Uplink: 1e9}, vms)
		s.addHost(512, simulated.Host{Uplink: 1e9}, nil)
		time.Sleep(10 * time.Minute)
		began := time.Now()
		Ask[api.Drain](source, "PUT /drain", api.DrainRequest{})
		time.Sleep(12 * time.Minute)
		for _, from := range []time.Time{s.began, began, began.Add(2 * time.Minute)} {
			for _, vm := range vms {
				incidents := source.AskDiagnosis(vm.Name, from, time.Now()).Incidents
				isOther := func(i api.Incident) bool { return i.Copy == nil && i.Migration == nil }
				if vm.IsPinned && len(incidents) == 0 || slices.ContainsFunc(incidents, isOther) {
					s.T.Errorf("only copies have slowed %s down: %s", vm.Name, formatJSON(incidents))
				}
			}
		}
	})
}

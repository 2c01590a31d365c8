package sites

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/mesh/meshtest"
	"headroom/tests/testutil/require"
)

func (h *Host) askWhatIf(s api.Scenario) api.Capacity {
	return Ask[api.Capacity](h, "GET /capacity/what-if?"+s.Query().Encode(), nil)
}

// Three hosts of 100 GiB have 120 GiB of VMs, and get 4 GiB more each day. So N+1 is lost in 21 days.
func TestRunwayAndItsExtension(t *testing.T) {
	require.Time(t)
	g := Growing{HistoryDays: 20}
	for i := range 3 {
		g.Hosts = append(g.Hosts, HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: 100.5})
	}
	for i := range 30 {
		g.VMs = append(g.VMs, GrowingVM{Host: i % 3, StartDay: max(0, i-10), VCPUs: 1, GiB: 4, Cores: func(int) float64 { return 0.01 }})
	}
	Run(t, "advise", func(s *Site) {
		truth := time.Now().AddDate(0, 0, 21)
		s.StartGrowing(g)
		hv1 := s.Hosts[0]
		runway := Ask[api.Capacity](hv1, "GET /capacity", nil).Runway
		if first := runway.Trends[0]; first.Resource != api.ResourceMemory || first.EarliestAt.After(truth) || first.LatestAt.Before(truth) {
			s.T.Fatalf("N+1 is lost on %s: %v", truth, runway.Explain())
		}
		for lacking, want := range []api.RunwayState{api.RunwayBeyondHorizon, api.RunwayEnds} {
			got := hv1.askWhatIf(api.Scenario{AddHosts: runway.Extension.Hosts - lacking, HostLike: runway.Extension.Like}).Runway
			if got.State != want {
				s.T.Errorf("%v; with %d hosts fewer: %v", runway.Explain(), lacking, got.Explain())
			}
		}
		time.Sleep(7 * time.Minute)
		if codes := s.Hosts[2].listProblemCodes(); !slices.Contains(codes, "runway_short") {
			s.T.Errorf("health has %v", codes)
		}
	})
}

func TestHealthSaysThatTheRunwayHasTimedOut(t *testing.T) {
	require.Time(t)
	g := Growing{HistoryDays: 20, Hosts: []HostSpec{{Name: "hv1", Cores: 16, GiB: 64}, {Name: "hv2", Cores: 16, GiB: 64}},
		VMs: []GrowingVM{{VCPUs: 1, GiB: 4, Cores: func(int) float64 { return 0.01 }}}}
	Run(t, "advise", func(s *Site) {
		s.StartGrowing(g)
		s.network.Intercept(func(_ context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
			if call.Method == "compare" {
				time.Sleep(41 * time.Second)
			}
			return deliver()
		})
		time.Sleep(9 * time.Minute)
		if codes := s.Hosts[1].listProblemCodes(); !slices.Equal(codes, []string{"runway_unknown"}) {
			s.T.Errorf("health has %v", codes)
		}
	})
}

func TestWhatIfAgreesWithTheChangedSite(t *testing.T) {
	newHosts := func(counts ...int) (hosts []HostSpec) {
		for i, count := range counts {
			h := HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: 65}
			for k := range count {
				h.VMs = append(h.VMs, VMSpec{Name: fmt.Sprintf("vm%d%d", i, k), VCPUs: 8, GiB: 16, Cores: 1})
			}
			hosts = append(hosts, h)
		}
		return hosts
	}
	cases := []struct {
		scenario api.Scenario
		changed  []HostSpec
		fits     bool
	}{
		{api.Scenario{Without: []string{"hv3"}}, newHosts(3, 3), false},
		{api.Scenario{AddVMs: 2, VMLike: "vm00"}, newHosts(3, 3, 2), true},
		{api.Scenario{AddVMs: 3, VMLike: "vm00"}, newHosts(3, 3, 3), false},
		{api.Scenario{GrowthPercent: 50, AddHosts: 1}, newHosts(3, 2, 2, 2), true},
		{api.Scenario{HostCores: 8, HostMemoryMiB: 33 << 10}, append(newHosts(2, 2, 2), HostSpec{Name: "small", Cores: 8, GiB: 33}), true},
	}
	var predicted []api.Capacity
	Run(t, "advise", func(s *Site) {
		s.addHosts(newHosts(2, 2, 2))
		s.WarmUp()
		for _, c := range cases {
			predicted = append(predicted, s.Hosts[0].askWhatIf(c.scenario))
		}
		if tooMany := s.Hosts[0].askWhatIf(api.Scenario{AddVMs: 8, VMLike: "vm00"}); tooMany.Fits || len(tooMany.Unplaced) != 2 {
			s.T.Errorf("12 VMs fit, and with 14: %s", tooMany.Summary())
		}
	})
	for i, c := range cases {
		Run(t, "advise", func(s *Site) {
			s.addHosts(c.changed)
			s.WarmUp()
			real, guess := Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil), predicted[i]
			hasSameLoad := math.Abs(*real.Hosts[0].Share-*guess.Hosts[0].Share) < 0.01 && real.Hosts[0].Scarcest == guess.Hosts[0].Scarcest
			if real.Fits != c.fits || guess.Fits != c.fits || !hasSameLoad || guess.Runway.State != api.RunwayNoHistory {
				s.T.Errorf("%s:\npredicted %s\nreal %s", guess.Scenario, formatJSON(guess), formatJSON(real))
			}
		})
	}
}

func TestRuleThatKeepsAHostOnIsNamed(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		vm := func(name string, gib float64) VMSpec { return VMSpec{Name: name, VCPUs: 2, GiB: gib, Cores: 0.1} }
		db2 := vm("db2", 48)
		db2.Apart = "mail"
		s.addHosts([]HostSpec{
			{Name: "hv1", Cores: 32, GiB: 168, VMs: []VMSpec{vm("db1", 64), vm("web1", 28)}},
			{Name: "hv2", Cores: 64, GiB: 360, VMs: []VMSpec{db2, vm("ci", 20)}},
			{Name: "hv3", Cores: 64, GiB: 340, VMs: []VMSpec{vm("erp", 96), vm("mail", 16)}},
		})
		s.WarmUp()
		if got := Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil).Surplus; got.Limit != "rules" {
			s.T.Errorf("only anti-affinity needs hv1: %+v", got)
		}
	})
}

// newQuietSite returns hosts of 16 cores and 128 GiB, without VMs.
func newQuietSite(hosts, historyDays int) Growing {
	g := Growing{HistoryDays: historyDays}
	for i := range hosts {
		g.Hosts = append(g.Hosts, HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: 128})
	}
	return g
}

func TestRunwayAgreesWithThePlanAndWithNPlus1(t *testing.T) {
	quiet := func(int) float64 { return 0.2 }
	g := newQuietSite(3, 20)
	g.VMs = []GrowingVM{{VCPUs: 2, GiB: 80, Cores: quiet}}
	for i := range 6 {
		g.VMs = append(g.VMs, GrowingVM{Host: 1 + i%2, VCPUs: 2, GiB: 18, Cores: quiet})
	}
	Run(t, "advise", func(s *Site) {
		s.StartGrowing(g)
		hv1 := s.Hosts[0]
		r := Ask[api.Capacity](hv1, "GET /capacity", nil).Runway
		if steps := len(hv1.AskPlan().Steps); r.Extension != nil || r.RepairMigrations != 1 || steps != 1 {
			s.T.Errorf("the plan restores N+1 in %d steps, but: %v", steps, r.Explain())
		}
		hv1.AddVM(VMSpec{Name: "licensed", VCPUs: 1, GiB: 1, Cores: 0.1, OnHosts: []string{"hv1", "sold"}})
		s.WarmUp()
		if r := Ask[api.Capacity](hv1, "GET /capacity", nil).Runway; !strings.Contains(r.Summary(), "no other host may run licensed") {
			s.T.Errorf("a rule breaks N+1, but: %v", r.Explain())
		}
	})
}

// The VMs need 12 cores, and needed 52 thirty and sixty days ago. Three hosts have 48.
func TestGivingUpCapacityRespectsAnImportedMonthEnd(t *testing.T) {
	g := newQuietSite(4, 65)
	g.Records.ImportedDays = g.HistoryDays
	closing := func(step int) float64 {
		if step/DaySteps%30 == 5 {
			return 6.5
		}
		return 1.5
	}
	for i := range 8 {
		g.VMs = append(g.VMs, GrowingVM{Host: i % 4, VCPUs: 8, GiB: 8, Cores: closing})
	}
	Run(t, "advise", func(s *Site) {
		peak := "52.0 cores on " + time.Now().Add(-(29*24+1)*time.Hour).Format(time.DateOnly)
		s.StartGrowing(g)
		hv1 := s.Hosts[0]
		c := Ask[api.Capacity](hv1, "GET /capacity", nil)
		if c.Surplus.HostHours > 0 || c.Runway.State != api.RunwayNoTrend || c.Runway.ImportedDays != c.Runway.HistoryDays {
			s.T.Errorf("%v %v", c.ExplainSurplus(0), c.Runway.Explain())
		}
		without := hv1.askWhatIf(api.Scenario{Without: []string{"hv3", "hv4"}})
		for _, sentences := range [][]string{c.ExplainRecords(), c.ExplainSurplus(0), without.ExplainRecords(), hv1.AskDryRun("for_s=86400").ExplainRecords()} {
			if text := strings.Join(sentences, " "); !strings.Contains(text, peak) {
				s.T.Errorf("got %q, want %q", text, peak)
			}
		}
	})
}

func TestNoHostIsSpareWithoutAWeekOfHistory(t *testing.T) {
	for days, want := range map[int]string{3: "cannot be estimated", 8: "could do without"} {
		g := newQuietSite(3, days)
		g.VMs = []GrowingVM{{VCPUs: 2, GiB: 8, Cores: func(int) float64 { return 0.2 }}}
		Run(t, "advise", func(s *Site) {
			s.StartGrowing(g)
			c := Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil)
			if text := c.ExplainSurplus(0)[0]; !strings.Contains(text, want) || len(c.Surplus.Always) != days/7 {
				s.T.Errorf("after %d days: %s", days, text)
			}
		})
	}
}

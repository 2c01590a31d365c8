package sites

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/internal/meshtest"
	"headroom/tests/require"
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
		for lacking, want := range []api.RunwayState{api.RunwayBeyondYear, api.RunwayEnds} {
			got := hv1.askWhatIf(api.Scenario{AddHosts: runway.Extension.Hosts - 2*lacking, HostLike: runway.Extension.Like}).Runway
			if got.State != want {
				s.T.Errorf("%v; with %d hosts fewer: %v", runway.Explain(), 2*lacking, got.Explain())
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

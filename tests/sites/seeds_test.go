package sites

import (
	"go/parser"
	"go/token"
	"slices"
	"testing"
	"time"

	"headroom/tests/testutil/require"
)

// TestDenseSeed plays the first steps on a random site with dense hosts, churn and unequal cores.
func TestDenseSeed(t *testing.T) {
	require.Time(t)
	s := Draw(143)
	s.Steps = s.Steps[:2]
	if len(s.Hosts[0].VMs) < 35 || s.Steps[1].Do != DrainInChurn || s.Hosts[0].Speed == s.Hosts[1].Speed {
		t.Fatal("this site no longer has all three: choose another seed")
	}
	checkScenario(t, s)
}

// checkScenario fails for each invariant that a scenario breaks.
func checkScenario(t *testing.T, s Scenario) {
	t.Helper()
	for _, f := range Play(t, s).Findings {
		t.Errorf("%s: %s\n%s", f.Fault, f.Text, f.Before)
	}
}

// TestFailingSiteIsShrunk plants a VM on a host that its rule forbids.
func TestFailingSiteIsShrunk(t *testing.T) {
	s := Scenario{Mode: "advise", Steps: []Step{{Do: AskAll}}, Hosts: []HostSpec{
		{Name: "hv1", Cores: 8, GiB: 32, VMs: []VMSpec{{Name: "web", VCPUs: 1, GiB: 2, Cores: 0.1}}},
		{Name: "hv2", Cores: 8, GiB: 32, VMs: []VMSpec{{Name: "db", VCPUs: 1, GiB: 2, Cores: 0.1, OnHosts: []string{"hv1"}}}},
		{Name: "hv3", Cores: 8, GiB: 32},
	}}
	small := Shrink(s, func(s Scenario) bool { return new(Play(t, s)).Count(RuleBroken) > 0 })
	if len(small.Steps) != 0 || len(small.Hosts) != 2 || len(small.Hosts[0].VMs)+len(small.Hosts[1].VMs) != 1 {
		t.Errorf("it is shrunk to %+v", small)
	}
	if _, err := parser.ParseFile(token.NewFileSet(), "", "package sites\n"+small.FormatTest("Small"), 0); err != nil {
		t.Errorf("%v:\n%s", err, small.FormatTest("Small"))
	}
}

func TestStuckLayoutHasNoPacking(t *testing.T) {
	newBins := func() []*bin {
		return []*bin{{Host: &Host{HostSpec: HostSpec{Cores: 8, GiB: 34}}}, {Host: &Host{HostSpec: HostSpec{Cores: 8, GiB: 26}}}}
	}
	vms := []VMSpec{{Name: "db", GiB: 24}, {Name: "a", GiB: 16}, {Name: "b", GiB: 16}}
	if !canPack(vms, newBins(), 1) {
		t.Error("24 GiB fit into 26, and twice 16 into 34")
	}
	if vms[1].Apart, vms[2].Apart = "group:x", "group:x"; canPack(vms, newBins(), 1) {
		t.Error("the two small VMs must be apart, and neither fits beside the large one")
	}
}

// TestVMsReturnAfterAllHostsWereDrained asks for no VM until the last drain is over. One that finds no room comes
// when its host asks again.
func TestVMsReturnAfterAllHostsWereDrained(t *testing.T) {
	for _, n := range []uint64{7, 18, 23} {
		runHosts(t, "auto", Draw(n).Hosts, func(s *Site, hv []*Host) {
			s.AwaitRest(2*time.Minute, patience)
			before := s.DescribeLayout()
			drainInTurn(hv)
			for _, h := range slices.Concat(hv, hv) {
				h.BringBack()
			}
			if after := s.DescribeLayout(); after != before {
				s.T.Errorf("seed %d began as %s and ends as %s", n, before, after)
			}
		})
	}
}

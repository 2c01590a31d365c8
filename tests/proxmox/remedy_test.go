package proxmox

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

func TestTooFewNodesNeedHostsOrAQDevice(t *testing.T) {
	for nodes, want := range map[int][2]string{
		1: {"add 2 hosts like pve1", "or 1 such host and a QDevice."},
		2: {"add 1 host like pve", "or a QDevice."},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := Standalone{Nodes: nodes, Guests: 6, Version: 9}.buildCluster()
			c.rrdAge = 16 * day

			r, err := c.assessWithoutAgents(t.Context(), 0)

			got := r.Capacity.DescribeRemedy()
			if err != nil || !strings.Contains(got, want[0]) || !strings.Contains(got, want[1]) {
				t.Errorf("%d nodes: %v, %s", nodes, err, got)
			}
		})
	}
}

func TestGuestsFromARemovedNodeAreNoGrowth(t *testing.T) {
	for name, test := range map[string]struct {
		daysApart    int
		wereExisting bool
	}{
		"moved within a month":   {daysApart: 2, wereExisting: true},
		"moved within a year":    {daysApart: 25, wereExisting: true},
		"created within a month": {daysApart: 2},
		"created within a year":  {daysApart: 25},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := Standalone{Nodes: 3, Guests: 20, Version: 8}.buildCluster()
			for i, g := range c.listAll() {
				g.cores, g.meanCPU, g.memoryMiB, g.usedMiB, g.createdAt = 4, 0.2, 4096, 4096, time.Time{}

				switch arrival := time.Now().AddDate(0, 0, -1-i*test.daysApart); {
				case i >= 14:
				case test.wereExisting:
					g.formerNode, g.movedAt = "removed", arrival
				default:
					g.createdAt = arrival
				}
			}

			r, err := c.assessWithoutAgents(t.Context(), 0)
			if err != nil || r.Capacity.Runway.HasGrowth() == test.wereExisting {
				t.Errorf("%s: %v, %v", name, err, r.Capacity.Runway.Explain())
			}
		})
	}
}

// For two hours, two VMs need 11 of a node's 10 cores. In means of three hours they seem to fit.
func TestVersion8DoesNotCallAHiddenPeakOK(t *testing.T) {
	for version, want := range map[int]api.VerdictState{8: api.VerdictUnknown, 9: api.VerdictNotOK} {
		r := assessPair(t, func(c *Cluster, first, second *guest) {
			from := time.Now().Add(-2*day - time.Hour)
			c.version, c.overload = version, overload{from, from.Add(2 * time.Hour), first}
			second.meanCPU = 0.6
		})

		if r.Capacity.Verdict.State != want {
			t.Errorf("version %d: %+v", version, r.Capacity.Verdict)
		}

		records := strings.Join(r.Capacity.ExplainRecords(), " ")
		if strings.Contains(records, "highest 3-hour mean of the CPU demand") != (version == 8) {
			t.Errorf("version %d: %s", version, records)
		}
	}

	calm := assessPair(t, func(c *Cluster, _, _ *guest) { c.version = 8 })
	if !calm.Capacity.Verdict.IsOK() {
		t.Errorf("without a peak: %+v", calm.Capacity.Verdict)
	}
}

func TestNewGuestThatFitsAtFullLoadLeavesNoDoubt(t *testing.T) {
	r := assessPair(t, func(_ *Cluster, first, _ *guest) { first.meanCPU, first.cores = 0, 1 })

	if !r.Capacity.Verdict.IsOK() || !strings.Contains(r.Findings.FindUnknown(api.SubjectHistory), "all their vCPUs") {
		t.Errorf("%+v, %+v", r.Capacity.Verdict, r.Findings.Unknowns)
	}
}

func TestAssumptionIsNoVerdict(t *testing.T) {
	for name, edit := range map[string]func(c *Cluster, first, second *guest){
		"no statistics":      func(_ *Cluster, first, second *guest) { first.meanCPU, second.meanCPU = 0, 0 },
		"no Datastore.Audit": func(c *Cluster, _, _ *guest) { withoutRight("Datastore.Audit")(c) },
	} {
		c := assessPair(t, edit).Capacity

		isCalledSo := strings.Contains(c.Verdict.Causes[len(c.Verdict.Causes)-1].Text, "assumed")
		if c.Verdict.State != api.VerdictUnknown || !isCalledSo || c.Remedy != nil || c.DescribeMargin() != "" {
			t.Errorf("%s: %+v, %s %s", name, c.Verdict, c.DescribeRemedy(), c.DescribeMargin())
		}
	}
}

func TestWhatIfKeepsTheRiskThatHAOverfillsANode(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.buildSite(newFewLargeSite(judge.Basic))
		s.startAgents()

		grown, err := s.operator.Capacity(s.ctx, api.CapacityQuery{Scenario: api.Scenario{GrowthPercent: 1}})
		s.failOn(err)

		if !strings.HasPrefix(grown.Summary(), "N+1 at risk") || len(grown.ListMore()) > 0 {
			t.Errorf("%s More VMs: %v", grown.Summary(), grown.ListMore())
		}
	})
}

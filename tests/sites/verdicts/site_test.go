package verdicts

import (
	"math"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/api/apitest"
	"headroom/agent/simulated"
	"headroom/tests/sites"
	"headroom/tests/testutil/require"
)

func TestStatementsHoldOnARandomSite(t *testing.T) {
	require.Time(t)
	const seed, maxWrongShare = 1002, 0.05
	all, wrong := map[Kind]float64{}, map[Kind]float64{}
	for _, s := range PlaySite(t, seed) {
		all[s.Kind]++
		if len(s.Contradictions) > 0 {
			t.Error(s)
		} else if s.IsFaulty() {
			t.Log(s)
			wrong[s.Kind]++
		}
	}
	for _, kind := range append([]Kind{Agreement}, Kinds...) {
		allowed := math.Ceil(maxWrongShare * (all[kind] - 1)) // one site has few statements of some kinds
		if all[kind] == 0 || wrong[kind] > allowed {
			t.Errorf("%s: %v of %v statements are wrong", kind, wrong[kind], all[kind])
		}
	}
}

func TestJudgeRefutesCalmAnswersAboutAnOverloadedHost(t *testing.T) {
	sites.Run(t, "advise", func(s *sites.Site) {
		busy := &simulated.Workload{Need: (&guest{usual: amounts{cpu: 6}}).findNeed}
		h := s.AddHostWithoutAgent(sites.HostSpec{Name: "hv1", Cores: 4, GiB: 16, Model: &simulated.Host{Uplink: sites.TenGigabit},
			VMs: []sites.VMSpec{{Name: "web", VCPUs: 8, GiB: 4, Workload: busy}}})
		j := NewJudge(s)
		j.Pass(diagnosedTime)
		j.checkStatus(h, api.Host{DemandCores: 6, CPUCores: 8})
		j.checkClusterRow(h, apitest.WithContention(&api.Overview{DemandCores: 4}, &api.Contention{Resource: "cpu", IsMeasured: true}))
		j.checkHeadline(&api.Cluster{})
		j.checkHealth(api.Health{})
		j.checkSlots(h, []api.Slot{{Free: 1, Careful: new(0)}})
		j.checkCapacity(api.Capacity{Hosts: []api.Loss{{Name: "hv1", Fits: true}}})
		j.checkDiagnosis(api.Diagnosis{Name: "web", From: time.Now().Add(-diagnosedTime), To: time.Now()})
		for _, statement := range j.Statements {
			if len(statement.Errors) == 0 {
				s.T.Errorf("not refuted: %v", statement)
			}
		}
	})
}

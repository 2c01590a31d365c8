package verdicts

import (
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/api/apitest"
	"headroom/agent/simulated"
	"headroom/tests/sites"
)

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

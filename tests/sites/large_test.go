package sites

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/testutil/require"
)

func TestIdleRequestsOfAHostDoNotGrowWithTheCluster(t *testing.T) {
	require.Release(t)
	t.Parallel()

	const maxGrowth = 2

	small := countIdleRequests(t, 8)
	large := countIdleRequests(t, 128)
	t.Logf("a host sends %.0f requests an hour among 8 hosts, and %.0f among 128", small, large)

	if small == 0 || large > maxGrowth*small {
		t.Errorf("want some requests, and at most %d times as many in the large cluster", maxGrowth)
	}
}

// countIdleRequests returns the requests of each host in an hour, without gossip.
func countIdleRequests(t *testing.T, hosts int) (perHost float64) {
	Run(t, "advise", func(s *Site) {
		for i := range hosts {
			s.AddHost(newQuietHost(i, 1, 16))
		}

		time.Sleep(16 * time.Minute)
		s.TakeRequests()
		time.Sleep(time.Hour)

		for _, count := range s.TakeRequests() {
			perHost += float64(count) / float64(hosts)
		}
	})

	return perHost
}

func TestPlanForAThousandVMsIsComplete(t *testing.T) {
	require.Release(t)
	t.Parallel()

	Run(t, "advise", func(s *Site) {
		random := rand.New(rand.NewPCG(1, 1))
		s.addHosts(drawLargeCluster(random))
		time.Sleep(10 * time.Second)

		for _, h := range s.Hosts {
			h.importNoisyWeek(random)
		}

		s.WarmUp()

		plan := s.Hosts[0].AskPlan()
		if len(plan.Steps) == 0 || plan.IsTruncated || len(plan.Missing) > 0 {
			s.T.Errorf("%d steps; truncated: %t; missing: %v", len(plan.Steps), plan.IsTruncated, plan.Missing)
		}
	})
}

// drawLargeCluster returns 32 hosts, of which four are empty.
func drawLargeCluster(random *rand.Rand) []HostSpec {
	hosts := make([]HostSpec, 32)
	for i := range hosts {
		hosts[i] = HostSpec{Name: fmt.Sprintf("hv%02d", i), Cores: 64, GiB: 384}
	}

	for i := range 1000 {
		h := &hosts[i%(len(hosts)-4)]
		h.VMs = append(h.VMs, VMSpec{
			Name:  fmt.Sprint("vm", i),
			VCPUs: 2,
			GiB:   float64(int(2) << random.IntN(4)),
			Cores: 0.1 + 0.6*random.Float64(),
		})
	}

	return hosts
}

func (h *Host) importNoisyWeek(random *rand.Rand) {
	from := time.Now().AddDate(0, 0, -7).Truncate(api.ImportStep)

	for _, vm := range h.VMs {
		week := api.ImportedHistory{Signal: "cpu_used", From: from}
		for range 7 * DaySteps {
			week.Means = append(week.Means, new(vm.Cores*(0.5+random.Float64())))
		}

		Ask[api.ImportReply](h, "POST /vms/"+vm.Name+"/history", week)
	}
}

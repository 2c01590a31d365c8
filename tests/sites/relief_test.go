package sites

import (
	"testing"
	"time"

	"headroom/agent/config"
	"headroom/tests/require"
)

// noticeSeconds is how long the agents of these tests may take to measure the whole of an overload.
const noticeSeconds = 40

func TestDenseHostIsRelievedAtTheSpeedOfItsLink(t *testing.T) {
	require.Time(t)
	Run(t, "auto", func(s *Site) {
		// Twelve VMs must leave, and with sixteen the host is below 90 %.
		if r := s.PlayRelief(1, ReliefSize{Sources: 1, VMs: 50}); r.Seconds > noticeSeconds+1.5*r.LinkSeconds || r.Migrations > 16 {
			s.T.Errorf("%+v", r)
		}
	})
}

func TestOverloadedHostsShareOneDestination(t *testing.T) {
	require.Time(t)
	Run(t, "auto", func(s *Site) {
		if r := s.PlayRelief(1, ReliefSize{Sources: 4, VMs: 30}); r.Seconds > noticeSeconds+2*r.LinkSeconds || r.StrayMoves > 0 {
			s.T.Fatalf("%+v", r)
		}
		sent := map[string]int{}
		for _, m := range s.ListSuccessfulMigrations()[:16] {
			sent[m.From]++
		}
		if len(sent) < 4 {
			s.T.Errorf("the first migrations are only from %v", sent)
		}
	})
}

func TestLastingLoadOfYoungVMsCounts(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		if seconds, _ := s.PlayYoungOverload(1, 4); seconds < 45 || seconds > 120 {
			s.T.Errorf("the first migration starts after %.0f s", seconds)
		}
	})
}

func TestShortBootStormMovesNothing(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		s.Config.Forecast.BootTime = config.Default().Forecast.BootTime
		busy := s.AddHost(HostSpec{Name: "hv1", Cores: 16, GiB: 512, VMs: repeatVM("db", 2, VMSpec{VCPUs: 4, GiB: 4, Cores: 2})})
		s.AddHost(HostSpec{Name: "hv2", Cores: 16, GiB: 512})
		s.WarmUp()
		boot := func(age time.Duration) float64 {
			if age < 40*time.Second {
				return 2
			}
			return 0.1
		}
		for _, vm := range repeatVM("desktop", 10, VMSpec{VCPUs: 2, GiB: 2, Demand: boot}) {
			busy.AddVM(vm)
		}
		time.Sleep(3 * time.Minute)
		if all := s.ListMigrations(); len(all) > 0 {
			s.T.Errorf("%d migrations: %s", len(all), s.DescribeLayout())
		}
	})
}

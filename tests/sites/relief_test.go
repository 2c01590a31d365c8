package sites

import (
	"testing"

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

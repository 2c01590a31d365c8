package sites

import (
	"testing"
	"time"

	"headroom/tests/testutil/require"
)

func TestSmallVMsReturnAsFastAsTheyHaveLeft(t *testing.T) {
	require.Time(t)
	Run(t, "auto", func(s *Site) {
		drain := s.MeasureDrain(10, 16, 0.5)
		back := s.MeasureReturn()

		s.T.Logf("drain %+v, return %+v", drain, back)
		if back.Measured > 1.2*drain.Measured || back.MostAtOnce != drain.MostAtOnce {
			s.T.Error("the return is slower than the drain")
		}
	})
}

func TestBusyVMsReturnAlone(t *testing.T) {
	require.Time(t)
	Run(t, "auto", func(s *Site) {
		s.MeasureDrain(10, 6, 0.5)
		for _, vm := range s.Hosts[0].VMs {
			s.World.SetDirtyRate(vm.Name, 0.3*linkSpeed) // with half of the link, it lacks the margin
		}

		s.Pass(12 * time.Minute)

		if back := s.MeasureReturn(); back.MostAtOnce != 1 {
			s.T.Errorf("%d busy VMs have shared the link", back.MostAtOnce)
		}
	})
}

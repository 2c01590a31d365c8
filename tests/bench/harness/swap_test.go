package harness

import (
	"fmt"
	"testing"

	"headroom/planner/simulate"
	"headroom/tests/bench/workload"
)

// newTwoPeaksSite lasts a day. It has two hosts of 8 cores on a slow link, and four VMs that need 2.4 cores. Those of the
// first host need 4.6 for 25 minutes at 10:00 each day, and those of the second at 15:00. No host has room for a third
// VM at its peak, but one swap ends all contention.
func newTwoPeaksSite() *workload.Site {
	const vcpus, calm, peak, peakSteps = 6, 2.4, 4.6, 5
	s := &workload.Site{Hardware: workload.SlowLinks}
	s.Steps, s.CoreMIPS = workload.HistorySteps+workload.DaySteps+1, workload.CoreMIPS
	for host, hour := range []int{10, 15} {
		s.Hosts = append(s.Hosts, simulate.Host{ID: fmt.Sprint("hv", host+1), PEs: 8, MIPS: workload.CoreMIPS, Memory: 256 << 10, Bandwidth: 105})
		for range 2 {
			demand := make([]float32, s.Steps)
			for step := range demand {
				demand[step] = calm / vcpus
				if since := step%workload.DaySteps - 12*hour; since >= 0 && since < peakSteps {
					demand[step] = peak / vcpus
				}
			}
			s.VMs = append(s.VMs, simulate.VM{ID: fmt.Sprint("vm", len(s.VMs)), VCPUs: vcpus, Memory: 32 << 10, Demand: demand})
			s.Start = append(s.Start, host)
			s.Demand = append(s.Demand, s.SeriesOf(len(s.VMs)-1).DrawSeconds())
		}
	}
	return s
}

func TestHostsSwapVMsBeforeADailyPeak(t *testing.T) {
	s := newTwoPeaksSite()
	known, err := Learn(s)
	if err != nil {
		t.Fatal(err)
	}
	none, got := s.JudgeMigrations(nil), s.JudgeMigrations(Play(s, known, Options{}))
	if got.Lost > none.Lost/4 || got.Migrations > 2 {
		t.Errorf("the planners lose %.0f core-seconds with %d migrations, and %.0f are lost without any; one swap in a quiet hour ends the loss",
			got.Lost, got.Migrations, none.Lost)
	}
}

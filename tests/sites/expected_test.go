package sites

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
)

// startOffice has six weeks of history, and opens in two hours. In each week, the seven VMs of hv1 need a share of
// 2.9 cores each in working hours. The last week is first. All other VMs together need up to 11 cores.
func startOffice(s *Site, hosts int, shareOfWeek [6]float64) {
	const idle, busy, others = 0.1, 2.9, 0.7

	opening := time.Date(2027, time.January, 4, 8, 0, 0, 0, time.Local)
	time.Sleep(time.Until(opening.Add(-2 * time.Hour)))

	listDemand := func(working float64) []float64 {
		steps := make([]float64, len(shareOfWeek)*7*DaySteps)
		for step := range steps {
			at := time.Now().Add(time.Duration(step-len(steps)) * api.ImportStep)
			isWeekend := at.Weekday() == time.Saturday || at.Weekday() == time.Sunday

			steps[step] = idle
			if !isWeekend && at.Hour() >= 8 && at.Hour() < 17 {
				steps[step] = max(idle, working*shareOfWeek[(len(steps)-1-step)/(7*DaySteps)])
			}
		}

		return steps
	}

	for i := range hosts {
		h := s.AddHostWithoutAgent(HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 24, GiB: 256})

		each, count := listDemand(others), 16/(hosts-1)
		if i == 0 {
			each, count = listDemand(busy), 7
		}

		sum := make([]float64, len(each))

		for k := range count {
			name := fmt.Sprint(h.Name, "-vm", k)
			h.AddVM(VMSpec{Name: name, VCPUs: 4, GiB: 4, Cores: idle})
			h.importSeries(history.Key{VM: name, Signal: history.CPUDemand}, each)
			addTo(sum, each)
		}

		h.importSeries(history.Key{VM: history.HostKey, Signal: history.CPUDemand}, sum)
		h.StartAgent()
	}

	s.WarmUp()
}

func TestVerdictNamesTheOlderWeeksThatDoNotFit(t *testing.T) {
	for _, c := range []struct {
		name        string
		shares      [6]float64
		fits        bool
		isAtRisk    bool
		says, omits string
	}{
		{"holidays", [6]float64{0, 0, 1, 1, 1, 1}, false, true, "far quieter than usual", "N+1 OK"},
		{"a calm week", [6]float64{0.6, 1, 1, 0.6, 0.6, 0.6}, true, true, "not at the usual peak", "Nothing to do"},
		{"one busy week", [6]float64{0.6, 0.6, 1, 0.6, 0.6, 0.6}, true, false, "week from 2026-12-14", "usual peak"},
		{"six weeks ago", [6]float64{0.6, 0.6, 0.6, 0.6, 0.6, 1}, true, false, "Nothing to do", "week from"},
	} {
		Run(t, "advise", func(s *Site) {
			startOffice(s, 2, c.shares)

			capacity := Ask[api.Capacity](s.Hosts[1], "GET /capacity", nil)
			text := readOverview(capacity)

			isRight := capacity.Fits == c.fits && capacity.Verdict.IsOK() == c.fits &&
				capacity.Risks.IsOK() != c.isAtRisk
			if !isRight || !strings.Contains(text, c.says) || strings.Contains(text, c.omits) {
				t.Errorf("after %s:\n%s", c.name, text)
			}
		})
	}
}

func TestPlaceAndDrainRememberTheWeeksBeforeTheLast(t *testing.T) {
	for name, shares := range map[string][6]float64{"holidays": {0, 0, 1, 1, 1, 1}, "a month end": {0.1, 0.1, 0.1, 1, 0.1, 0.1}} {
		Run(t, "advise", func(s *Site) {
			startOffice(s, 3, shares)

			request := api.PlaceRequest{Name: "new", Count: 3, Like: "hv1-vm0"}
			cores := 7 * 2.9

			for _, vm := range Ask[api.Placements](s.Hosts[1], "POST /place", request).VMs {
				if vm.Best.Host == "hv1" {
					cores += 2.9
				}
			}

			drain := s.Hosts[1].AskDryRun("for_s=43200")
			if cores > 24 || !drain.Fits {
				t.Errorf("after %s, hv1 will need %.0f of 24 cores; the drain fits: %v", name, cores, drain.Fits)
			}

			if own := s.Hosts[0].AskDryRun("for_s=43200").Now; max(own.PeakShare, own.Older.High) < 0.6 {
				t.Errorf("after %s, a drain of hv1 for the working day expects that %s", name, own.Describe())
			}
		})
	}
}

func TestChartRepeatsAUsualWeekAfterHolidays(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		startOffice(s, 2, [6]float64{0, 0, 1, 1, 1, 1})

		cpu := Ask[api.Loads](s.Hosts[0], "GET /history/load?span=week&host=hv1", nil).Items[0].Curves[0]
		later := cpu.Expected[len(cpu.Expected)/3:]

		if !cpu.RepeatsUsualWeek || !slices.ContainsFunc(later, func(cores float64) bool { return cores > 18 }) {
			t.Errorf("hv1 usually needs 20 cores, and its chart expects %v", later)
		}
	})
}

package sites

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
)

// dailyDemand is in cores, by the time since the start of the site.
type dailyDemand struct {
	usual, peak float64
	from, until time.Duration
}

func (d dailyDemand) at(age time.Duration) float64 {
	const day = 24 * time.Hour
	if timeOfDay := (age + 7*day) % day; timeOfDay >= d.from && timeOfDay < d.until {
		return d.peak
	}
	return d.usual
}

// addRecurringVM adds a VM of 32 GiB, with a week of history. today is its demand from now on.
func addRecurringVM(h *Host, name string, week, today dailyDemand) {
	h.AddVM(VMSpec{Name: name, VCPUs: 16, GiB: 32, Demand: today.at})
	h.site.World.SetDirtyRate(name, 10e6)
	var points []history.Point
	for age := -7 * 24 * time.Hour; age < 0; age += 5 * time.Minute {
		points = append(points, history.Point{At: time.Now().Add(age), Mean: week.at(age), P95: week.at(age), N: 60})
	}
	if err := h.Store.Import(history.Key{VM: name, Signal: history.CPUDemand}, points); err != nil {
		h.site.T.Fatal(err)
	}
}

// A copy takes five minutes. hv1 has a slight overload every day, and each of its VMs would make the peak of hv2 much worse.
// Today that overload does not end.
func TestKnownPeakIsSatOutUntilItOutlastsItsHistory(t *testing.T) {
	const begin, usualEnd = 20 * time.Minute, 40 * time.Minute
	Run(t, "auto", func(s *Site) {
		start := time.Now()
		s.World.BytesPerSecond, s.Config.Planner.Bandwidth = linkSpeed/10, linkSpeed/10
		first := s.AddHostWithoutAgent(HostSpec{Name: "hv1", Cores: 16, GiB: 128})
		second := s.AddHostWithoutAgent(HostSpec{Name: "hv2", Cores: 16, GiB: 128})
		for _, name := range []string{"web", "db"} {
			addRecurringVM(first, name, dailyDemand{4, 8.4, begin, usualEnd}, dailyDemand{4, 8.4, begin, 2 * time.Hour})
		}
		evening := dailyDemand{1, 14, 8 * time.Hour, 10 * time.Hour}
		addRecurringVM(second, "batch", evening, evening)
		first.StartAgent()
		second.StartAgent()

		time.Sleep(usualEnd - 5*time.Minute)
		answer := Ask[api.Explanation](first, "GET /explain/web", nil)
		end := start.Add(usualEnd).UTC().Format("15:04 MST")
		text := strings.Join(answer.Text, "\n")
		if !strings.Contains(text, "should end at about "+end) || !strings.Contains(answer.Decision.Summary, "sits out a peak") || len(s.ListMigrations()) > 0 {
			t.Errorf("want no migration, because the peak should end at %s:\n%s\n%s\n%+v", end, answer.Decision.Summary, text, s.ListMigrations())
		}
		t.Log(answer.Decision.Summary + "\n" + text)

		time.Sleep(time.Until(start.Add(usualEnd + 5*time.Minute)))
		if migrations := s.ListMigrations(); len(migrations) != 1 || migrations[0].From != "hv1" {
			t.Errorf("five minutes after the usual end, want that one VM leaves hv1: %+v", migrations)
		}
		time.Sleep(30 * time.Minute)
		if len(first.ListVMs()) != 1 {
			t.Errorf("the relief has not lasted: %s", s.DescribeLayout())
		}
	})
}

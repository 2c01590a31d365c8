package trend

import (
	"testing"
	"time"

	"headroom/agent/api"
)

func TestPastWeekIsExpectedOnlyFromTheWeeksBeforeIt(t *testing.T) {
	now := time.Date(2027, time.January, 9, 12, 0, 0, 0, time.UTC)
	midnight := HourOf(now) - 12

	levels := []float64{99, 10, 10, 10, 10, 10, 10, 10, 20, 12, 5, 10, 30} // the oldest week first
	hours := NewSeries(midnight-Hour(len(levels)*hoursPerWeek), HourOf(now), 1)

	for i := range len(levels) * hoursPerWeek {
		hours.Cores[i] = levels[i/hoursPerWeek]
	}

	weeks := Combine([]Host{{ID: "a", Name: "a", Measured: hours}}, nil, 0, now).ListPastWeeks()
	if len(weeks) != recordedWeeks {
		t.Fatalf("%d weeks", len(weeks))
	}

	for index, want := range map[int]api.PastWeek{
		0: {UsualCores: 10, HighCores: 99, Cores: 10},
		3: {UsualCores: 10, HighCores: 10, Cores: 20},
		7: {UsualCores: 12, HighCores: 20, Cores: 30},
	} {
		want.From = (midnight - Hour((recordedWeeks-index)*hoursPerWeek)).Time()
		if weeks[index] != want {
			t.Errorf("week %d is %+v, want %+v", index, weeks[index], want)
		}
	}

	const summary = "6 of the last 8 weeks stayed within the expected high peak; the worst exceeded it by 100 %."
	if got := api.SummarizeRecord(weeks); got != summary {
		t.Error(got)
	}
}

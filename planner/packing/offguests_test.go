package packing

import (
	"strings"
	"testing"
	"time"

	"headroom/planner"
	"headroom/predict/longterm"
)

// newOffGuest returns a guest that runs for an hour each week, and next after some time.
func newOffGuest(memory planner.MiB, startsIn time.Duration) longterm.OffGuests {
	var samples []longterm.Sample
	for days := 21; days > 0; days -= 7 {
		samples = append(samples, longterm.Sample{At: now.Add(startsIn).AddDate(0, 0, -days), Cores: 0.1})
	}

	hours := longterm.LearnHabit(samples, time.Hour, nil, now).IfOff
	return longterm.OffGuests{{ID: "id-rds", Name: "rds", MemoryMiB: float64(memory), Hours: *hours}}
}

func TestSleepRespectsGuestsThatAreOff(t *testing.T) {
	for name, c := range map[string]struct {
		host        int
		memoryShare planner.MiB
		startsIn    time.Duration
		why         string
	}{
		"its own starts soon":        {host: 0, memoryShare: 0.01, startsIn: time.Hour, why: "rds is off"},
		"its own starts much later":  {host: 0, memoryShare: 0.01, startsIn: 48 * time.Hour},
		"a small one of a peer":      {host: 1, memoryShare: 0.01, startsIn: time.Hour},
		"the others need it for N+1": {host: 1, memoryShare: 0.85, startsIn: time.Hour, why: "the failure of"},
	} {
		reports := reportsOf(newHosts(2, 0.1, 0.1)...)
		for _, other := range reports[1:] {
			other.Power.MaySleep = false
		}
		reports[c.host].OffGuests = newOffGuest(c.memoryShare*reports[c.host].Memory, c.startsIn)

		plan := NewCluster(reports, 0, policy, now).ChooseSleeper()
		if (plan.Why == "") != (c.why == "") || !strings.Contains(plan.Why, c.why) {
			t.Errorf("%s: it stays awake for %q, want %q", name, plan.Why, c.why)
		}
	}
}

package vms

import (
	"slices"
	"testing"
	"time"
)

func TestWeekLeavesOutTheBootAndKeepsAWeek(t *testing.T) {
	from := time.Unix(3000, 0)
	at := func(n int) time.Time { return from.Add(time.Duration(n) * farInterval) }
	demand := [resourceCount]map[int64]float64{CPU: {}}
	for n, cores := range map[int]float64{1: 9, 2: 1, 3: 2, 5: 9, 6: 3} { // it starts in intervals 1 and 5
		demand[CPU][at(n).Unix()] = cores
	}
	first := Week{}.withIntervals(&demand, from, at(4))
	second := first.withIntervals(&demand, at(4), at(7))
	if a, b := first.Means[CPU], second.Means[CPU]; !slices.Equal(a, []float32{1, 2}) || !slices.Equal(b, []float32{1, 2, 0, 0, 3}) {
		t.Errorf("%v, and then %v", a, b)
	}
	if got := second.withIntervals(&demand, at(7), at(6+weekSteps)).Means[CPU]; len(got) != weekSteps || got[0] != 3 {
		t.Errorf("a week later: %d values from %v on", len(got), got[0])
	}
}

package predict

import (
	"math"
	"testing"
	"time"
)

// observeFor passes a demand to the tracker for some seconds, and returns the highest present demand.
func observeFor(s *SurgeTracker, seconds int, demand float64) (highest float64) {
	for range seconds {
		s.Observe(demand)
		highest = max(highest, s.Present().Demand)
	}
	return highest
}

func TestSurgeTracker(t *testing.T) {
	newTracker := func(earlierSeconds ...int) *SurgeTracker {
		s := NewSurgeTracker(time.Second, nil)
		observeFor(s, 600, 1)
		for _, seconds := range earlierSeconds {
			observeFor(s, seconds, 7)
			observeFor(s, 900, 1)
		}
		s = NewSurgeTracker(time.Second, s.Surges()) // the VM has moved
		observeFor(s, 60, 1)
		return s
	}
	for name, c := range map[string]struct {
		earlier []int
		seconds int
		demand  float64
		lasts   bool
	}{
		"never seen":           {nil, 15, 7, true},
		"short before":         {[]int{45}, 45, 7, false},
		"longer than before":   {[]int{45}, 90, 7, true},
		"higher than before":   {[]int{45}, 15, 20, true},
		"long before":          {[]int{3600}, 15, 7, true},
		"mostly short before":  {[]int{3600, 45, 40}, 45, 7, false},
		"mostly longer before": {[]int{45, 3600, 3600}, 15, 7, true},
	} {
		if got := observeFor(newTracker(c.earlier...), c.seconds, c.demand); c.lasts && got != c.demand || !c.lasts && got > 1.1 {
			t.Errorf("%s: the present demand rises to %v of %v", name, got, c.demand)
		}
	}
}

func TestPresentNeedsRecentSamples(t *testing.T) {
	s := NewSurgeTracker(time.Second, []Surge{{Height: math.NaN()}})
	for i, c := range []struct {
		seconds int
		demand  float64
		known   bool
	}{{9, 1, false}, {1, 1, true}, {9, math.NaN(), true}, {1, math.NaN(), false}, {10, 2, true}} {
		if observeFor(s, c.seconds, c.demand); s.Present().Known != c.known {
			t.Errorf("after phase %d: %+v", i, s.Present())
		}
	}
	slow := NewSurgeTracker(5*time.Minute, nil)
	for _, x := range []float64{1, 7, 1, 7} {
		if slow.Observe(x); slow.Present() != (Present{Demand: x, Known: true}) {
			t.Errorf("a mean of five minutes is no burst: %+v for %v", slow.Present(), x)
		}
	}
}

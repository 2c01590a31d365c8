package predict

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Present is the demand that a series has now and is likely to keep.
type Present struct {
	Demand float64 `json:"Demand"`
	// Known is false without recent samples.
	Known bool `json:"Known"`
	// Burst says that a forecast of the next minutes is too high: the series has or has just had a
	// spike of a few samples, or a burst of a kind that was short before. Demand is without such a burst.
	Burst bool `json:"Burst"`
	// BurstSize is by how much that spike or burst has raised the mean of ten seconds; 0: it is not known.
	BurstSize float64 `json:"BurstSize"`
}

// Surge is a time in which a series was far above its level.
type Surge struct {
	Height float64       `json:"height"` // above the level
	Length time.Duration `json:"length_ns"`
	// Weight falls with the time since, from 1. Of too many surges the least height times
	// weight is forgotten.
	Weight float64 `json:"weight"`
}

const (
	// presentWindow is the time over which the present demand is averaged.
	presentWindow = 10 * time.Second
	// maxBurst is the longest surge that counts as a burst. A longer one is a new level.
	maxBurst = 3 * time.Minute
	// afterBurst is how long forecasts take to forget a burst.
	afterBurst = 2 * time.Minute
	// levelTime is how fast the level follows the demand.
	levelTime = time.Minute
	// surgeShare is by how much of its level a series must rise for a surge.
	surgeShare = 0.3
	// spikeShare is by how much of their median a spike raises the mean of the latest samples.
	spikeShare = 0.1
	// A surge is like an earlier one while it is at most similarSurge times as high and as long.
	similarSurge = 1.5
	// surgeMemory is the time in which the weight of a surge falls to a third.
	surgeMemory = 7 * 24 * time.Hour
	maxSurges   = 16
)

// SurgeTracker tells the bursts of a series from demand that lasts. Both begin alike, so only the
// series' own past can tell: a surge is a burst if most earlier ones like it were short. One that
// was never seen, or that outlasts them, counts as lasting. Make it with NewSurgeTracker.
type SurgeTracker struct {
	interval time.Duration
	window   []float64 // the latest samples, the oldest first
	missing  int       // samples in a row
	level    float64   // it stands still during a surge
	current  Surge     // Length is 0 outside of a surge
	// sinceBurst is the time since a burst has ended.
	sinceBurst time.Duration
	// lastHeight is that of the highest recent burst, which ended sinceHighest ago.
	lastHeight   float64
	sinceHighest time.Duration
	earlier      []Surge
}

// NewSurgeTracker returns a tracker for samples at an interval, which knows some earlier surges.
func NewSurgeTracker(interval time.Duration, earlier []Surge) *SurgeTracker {
	t := &SurgeTracker{interval: max(interval, time.Millisecond), sinceBurst: afterBurst}
	for _, s := range earlier[:min(len(earlier), maxSurges)] {
		if s.Height > 0 && s.Height <= maxDemand && s.Length > 0 && s.Weight > 0 && s.Weight <= 1 {
			t.earlier = append(t.earlier, s)
		}
	}
	return t
}

// Surges returns the earlier surges, for NewSurgeTracker.
func (t *SurgeTracker) Surges() []Surge { return slices.Clone(t.earlier) }

// Observe takes the next sample. NaN is a missing one.
func (t *SurgeTracker) Observe(x float64) {
	size := max(1, int(presentWindow/t.interval))
	if !(x >= 0 && x <= maxDemand) {
		if t.missing++; t.missing >= size {
			t.window, t.current = t.window[:0], Surge{}
		}
		return
	}
	isFirst := len(t.window) < size
	if !isFirst {
		t.window = slices.Delete(t.window, 0, 1)
	}
	t.window, t.missing, t.sinceBurst = append(t.window, x), 0, min(afterBurst, t.sinceBurst+t.interval)
	t.sinceHighest = min(afterBurst, t.sinceHighest+t.interval)
	for i := range t.earlier {
		t.earlier[i].Weight *= max(0.5, 1-t.interval.Seconds()/surgeMemory.Seconds())
	}
	now := t.windowMean()
	switch above := now - t.level; {
	case isFirst || t.interval >= maxBurst:
		t.level = now
	case t.current.Length >= maxBurst:
		t.endSurge()
		t.level = now
	case t.current.Length > 0 && above < t.current.Height/2:
		if t.current.Height > t.lastHeight || t.sinceHighest >= afterBurst {
			t.lastHeight, t.sinceHighest = t.current.Height, 0
		}
		t.sinceBurst = 0
		t.endSurge()
	case t.current.Length > 0 || above > surgeShare*t.level && x >= now:
		t.current = Surge{Height: max(t.current.Height, above), Length: t.current.Length + t.interval, Weight: 1}
	default:
		t.level += above * min(1, t.interval.Seconds()/levelTime.Seconds())
	}
}

func (t *SurgeTracker) windowMean() float64 {
	sum := 0.0
	for _, x := range t.window {
		sum += x
	}
	return sum / float64(len(t.window))
}

func (t *SurgeTracker) endSurge() {
	t.earlier, t.current = append(t.earlier, t.current), Surge{}
	if len(t.earlier) > maxSurges {
		slices.SortFunc(t.earlier, func(a, b Surge) int { return cmp.Compare(b.Height*b.Weight, a.Height*a.Weight) })
		t.earlier = t.earlier[:maxSurges]
	}
}

// Present returns the present demand. It is not known until the samples cover presentWindow.
func (t *SurgeTracker) Present() Present {
	p := t.classifyPresent()
	if !p.Burst {
		return p
	}
	p.BurstSize = max(t.current.Height, t.windowMean()-t.windowMedian())
	if t.sinceBurst < afterBurst {
		p.BurstSize = max(p.BurstSize, t.lastHeight)
	}
	return p
}

func (t *SurgeTracker) classifyPresent() Present {
	switch {
	case len(t.window) < max(1, int(presentWindow/t.interval)):
		return Present{}
	case t.current.Length == 0:
		return Present{Demand: t.windowMean(), Known: true, Burst: t.sinceBurst < afterBurst || t.hasSpike()}
	case t.isKnownBurst():
		return Present{Demand: t.level, Known: true, Burst: true}
	}
	// A surge that goes on is no spike, however much its samples scatter.
	return Present{Demand: t.windowMean(), Known: true, Burst: t.current.Length < 2*presentWindow && t.hasSpike()}
}

// hasSpike says whether a few samples of the window are far above the others. A ramp has none.
func (t *SurgeTracker) hasSpike() bool { return t.windowMean() > (1+spikeShare)*t.windowMedian() }

func (t *SurgeTracker) windowMedian() float64 {
	sorted := slices.Sorted(slices.Values(t.window))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// isKnownBurst says whether most earlier surges that got as high and as long as the present one
// were short.
func (t *SurgeTracker) isKnownBurst() bool {
	short := 0.0
	for _, s := range t.earlier {
		if similarSurge*s.Height >= t.current.Height && similarSurge*s.Length.Seconds() >= t.current.Length.Seconds() {
			short += math.Copysign(s.Weight, float64(maxBurst-1-s.Length))
		}
	}
	return short > 0
}

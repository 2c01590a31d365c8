package growth

import (
	"math"
	"slices"

	"gonum.org/v1/gonum/floats"
)

const (
	// TrendDays is how many daily values tell growth from a weekly cycle: each weekday twice.
	TrendDays = 2 * week
	// WindowDays is how many of the latest days a Trend uses.
	WindowDays = 8 * week
	// A trend is followed for horizonFactor times as long as it was observed.
	horizonFactor = 4
	// A trend is clear if neither chance nor events explain it, it has added leastGrowth of the level, and it still goes on.
	leastGrowth = 0.02
	// A series has no noise if it falls on less than rareFalls of its days, or stays the same on frequentPauses of them.
	rareFalls      = 0.15
	frequentPauses = 0.25
	// maxEvents is how many events are taken out of a series.
	maxEvents = 5
	// rangeErrors standard errors on each side make a range of 95 %.
	rangeErrors = 1.96
)

// Trend is the growth of a series with events, noise or a weekly cycle, such as demand. Its model is a random walk with
// drift, plus noise that does not last. Unlike a Rate, it tells how uncertain a distant date is.
type Trend struct {
	// Days is on how many known values it rests.
	Days int
	// PerDay is 0 unless the growth is clear.
	PerDay float64
	// These are variances: of PerDay, of the lasting change in one day, and of the rest of a day's value.
	rate, walk, noise float64
	isStepped         bool
}

// FitTrend returns the trend of a series with one value for each day, the latest last; NaN: it is not known.
// Less than a week has no trend.
func FitTrend(daily []float64) Trend {
	daily = daily[max(0, len(daily)-WindowDays):]
	known := dropUnknown(daily)
	none := Trend{Days: len(known)}
	if len(known) < week {
		return none
	}
	level := FindRecentLevel(known, 3)
	if level <= 0 || slices.Max(known)-slices.Min(known) <= leastGrowth*level {
		return none
	}
	var t Trend
	if changes := listDailyChanges(daily); isStepped(changes) {
		t = fitSteps(changes, level)
	} else {
		t = fitNoisy(daily)
	}
	t.Days = len(known)
	if !(t.PerDay*float64(t.Days) > leastGrowth*level) {
		return none
	}
	return t
}

func isStepped(changes []float64) bool {
	days := float64(len(changes))
	falls := floats.Count(func(change float64) bool { return change < 0 }, changes)
	pauses := floats.Count(func(change float64) bool { return change == 0 }, changes)
	hasCycle := falls >= max(2, len(changes)/week) && fallsWeekly(changes)
	return !hasCycle && (float64(falls) < rareFalls*days || float64(pauses) > frequentPauses*days)
}

// HorizonDays returns how far ahead the history supports the trend.
func (t Trend) HorizonDays() int { return horizonFactor * max(week, t.Days) }

// PredictRise returns the growth in some days, with its range.
func (t Trend) PredictRise(days float64) (low, expected, high float64) {
	expected = t.PerDay * days
	spread := rangeErrors * math.Sqrt(t.rate*days*days+t.walk*days)
	return max(0, expected-spread), expected, expected + spread
}

// Span is a number of days with its range. Each is +Inf if it lies beyond the horizon.
type Span struct{ Earliest, Expected, Latest float64 }

// FindSpan returns when the series will have risen by an amount, of which tolerance is the standard error.
func (t Trend) FindSpan(rise, tolerance float64, horizonDays int) Span {
	findFirst := func(errors float64) float64 {
		for day := 0.0; t.PerDay > 0 && day <= float64(horizonDays); day++ {
			variance := t.rate*day*day + t.walk*day
			if t.isStepped && day > 0 { // it is in proportion to the rate that would end on this day
				variance *= max(0, rise) / (t.PerDay * day)
			}
			variance += t.noise + tolerance*tolerance
			if t.PerDay*day+errors*math.Sqrt(variance) >= rise {
				return day
			}
		}
		return math.Inf(1)
	}
	return Span{Earliest: findFirst(rangeErrors), Expected: findFirst(0), Latest: findFirst(-rangeErrors)}
}

// FindRecentLevel returns the median of the last known days; 0: none is known.
func FindRecentLevel(daily []float64, days int) float64 {
	known := dropUnknown(daily)
	return findMedian(known[max(0, len(known)-days):])
}

func dropUnknown(values []float64) []float64 {
	return slices.DeleteFunc(slices.Clone(values), math.IsNaN)
}

func findMedian(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

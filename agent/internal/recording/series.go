package recording

import (
	"math"
	"slices"
	"time"

	"headroom/agent/units"
)

const (
	// Length is how far a Series reaches back, and WeekLength how far Tiers.Week must.
	Length     = 35 * units.Day
	WeekLength = 8 * units.Day

	step = 30 * time.Minute
)

// Series has a value for each half hour; NaN: unknown. The zero value has none.
type Series struct {
	first  int64
	values []float32
}

func stepOf(at time.Time) int64 { return at.Unix() / int64(step/time.Second) }

// NewSeries returns a constant series. It extends an hour beyond now, for the time that an assessment takes.
func NewSeries(now time.Time, value float64) Series {
	return Series{first: stepOf(now.Add(-Length)), values: slices.Repeat([]float32{float32(value)}, int((Length+time.Hour)/step)+1)}
}

// Set sets the steps that overlap a period.
func (s Series) Set(from, to time.Time, value float64) {
	last := min(stepOf(to.Add(-time.Second))-s.first, int64(len(s.values))-1)
	for i := max(0, stepOf(from)-s.first); i <= last; i++ {
		s.values[i] = float32(value)
	}
}

// At returns the value at a time.
func (s Series) At(at time.Time) float64 { return s.atStep(stepOf(at)) }

// Average returns the mean of a period before a time. Unknown steps count as 0.
func (s Series) Average(until time.Time, period time.Duration) (mean float64) {
	for n := stepOf(until.Add(-period)); n < stepOf(until); n++ {
		if value := s.atStep(n); value > 0 {
			mean += value / float64(period/step)
		}
	}
	return mean
}

// HasValueSince reports whether any step from a time on is known.
func (s Series) HasValueSince(from time.Time) bool {
	for n := stepOf(from); n < s.first+int64(len(s.values)); n++ {
		if !math.IsNaN(s.atStep(n)) {
			return true
		}
	}
	return false
}

func (s Series) atStep(n int64) float64 {
	if n < s.first || n-s.first >= int64(len(s.values)) {
		return math.NaN()
	}
	return float64(s.values[n-s.first])
}

func (s Series) addKnown(other Series) {
	for i := range s.values {
		if value := other.atStep(s.first + int64(i)); value > 0 {
			s.values[i] += float32(value)
		}
	}
}

// Tiers are two resolutions of one signal, which may be the same. A period is read from only one of them, because the
// higher peaks of the finer one would look like growth.
type Tiers struct{ Month, Week Series }

func (t Tiers) chooseSeries(from time.Time) Series {
	if time.Since(from) > WeekLength {
		return t.Month
	}
	return t.Week
}

func (t Tiers) addKnown(other Tiers) {
	t.Month.addKnown(other.Month)
	t.Week.addKnown(other.Week)
}

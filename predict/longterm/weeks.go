package longterm

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"
)

// This file has the one rule for the CPU demand of the coming days: it is that of the present guests' last five weeks.

const (
	// OlderWeekCount is how many weeks before the last one count.
	OlderWeekCount = 4
	// ExpectedWindow is the history on which an Expected rests.
	ExpectedWindow = (1 + OlderWeekCount) * Week

	// peakShare is the part of the time in which demand may exceed its peak.
	peakShare = 0.01
	// quietShare of the usual peak is the most that a quiet week has. Ordinary weeks of recorded sites seldom have less.
	quietShare = 0.5
)

// OlderWeeks is a CPU demand in the weeks before the last one, the latest first. Each week has the mean of the hours
// that stand for the coming 168, from the present one on.
type OlderWeeks [OlderWeekCount][weekHours]float32

func findOlderHour(now time.Time, week, hour int) int {
	return findHour(now) + hour - (week+2)*weekHours
}

// Covers reports whether a load, which may be nil, has any hour of the older weeks.
func (l *Load) Covers(now time.Time) bool {
	return l != nil && len(l.Levels) > 0 && l.First <= findOlderHour(now, 0, weekHours-1)
}

// KeepOlderWeeks returns the part of a load that CutOlderWeeks reads. The load must cover some of it.
func (l *Load) KeepOlderWeeks(now time.Time) *Load {
	end := min(len(l.Levels), findOlderHour(now, 0, weekHours)-l.First)
	first := min(end, max(0, findOlderHour(now, OlderWeekCount-1, 0)-l.First))

	return &Load{First: l.First + first, Levels: l.Levels[first:end], Peak: l.Peak, Usual: l.Usual}
}

// CutOlderWeeks returns those of a load, which may be nil. The hours that it lacks repeat the last week, whose equal
// steps end at now.
func (l *Load) CutOlderWeeks(now time.Time, lastWeek []float32) *OlderWeeks {
	weeks := RepeatWeek(now, lastWeek)
	for week, hour := range l.listOlderHours(now) {
		weeks[week][hour] = float32(l.findCores(findOlderHour(now, week, hour)))
	}

	return weeks
}

// listOlderHours yields the weeks and hours that a load, which may be nil, has.
func (l *Load) listOlderHours(now time.Time) iter.Seq2[int, int] {
	return func(yield func(week, hour int) bool) {
		for week := 0; l != nil && week < OlderWeekCount; week++ {
			offset := l.First - findOlderHour(now, week, 0)
			for hour := max(0, offset); hour < min(weekHours, offset+len(l.Levels)); hour++ {
				if !yield(week, hour) {
					return
				}
			}
		}
	}
}

// findFirstStep returns how many of a week's steps the present hour has had.
func findFirstStep(now time.Time, steps int) int {
	return int(now.Sub(now.Truncate(time.Hour)) * time.Duration(steps) / Week)
}

func listHourlyMeans(week []float32, now time.Time) (means [weekHours]float32) {
	perHour, first := len(week)/weekHours, findFirstStep(now, len(week))
	if perHour == 0 {
		return means
	}

	for hour := range means {
		steps := week[max(0, hour*perHour-first) : (hour+1)*perHour-first]
		means[hour] = sumSteps(steps) / float32(perHour)
	}

	means[0] += sumSteps(week[len(week)-first:]) / float32(perHour) // the present hour has begun

	return means
}

func sumSteps(steps []float32) (sum float32) {
	for _, cores := range steps {
		sum += cores
	}

	return sum
}

// Add adds a multiple of another demand.
func (w *OlderWeeks) Add(other *OlderWeeks, factor float32) {
	for week := range w {
		for hour, cores := range &other[week] {
			w[week][hour] += factor * cores
		}
	}
}

// ReplaceGuest takes a sum in which a guest repeats its last week, and puts in the older weeks that its load has.
func (w *OlderWeeks) ReplaceGuest(load *Load, now time.Time, lastWeek []float32) {
	repeated := listHourlyMeans(lastWeek, now)
	for week, hour := range load.listOlderHours(now) {
		w[week][hour] += float32(load.findCores(findOlderHour(now, week, hour))) - repeated[hour]
	}
}

// RepeatWeek returns older weeks that are like the last one, whose equal steps end at now.
func RepeatWeek(now time.Time, lastWeek []float32) *OlderWeeks {
	var weeks OlderWeeks

	means := listHourlyMeans(lastWeek, now)
	for week := range weeks {
		weeks[week] = means
	}

	return &weeks
}

// ToLoad returns the weeks as they travel between hosts.
func (w *OlderWeeks) ToLoad(now time.Time) *Load {
	all := hourlyCores{first: findOlderHour(now, OlderWeekCount-1, 0)}

	for _, week := range slices.Backward(w[:]) {
		for _, cores := range week {
			all.cores = append(all.cores, max(0, float64(cores)))
		}
	}

	return all.encodeLoad(0)
}

// ListSteps returns a week in as many equal steps as the last one has. Week 1 is the latest older one.
func (w *OlderWeeks) ListSteps(week, count int, now time.Time) []float32 {
	steps, first := make([]float32, count), findFirstStep(now, count)
	for step := range steps {
		steps[step] = w[week-1][(first+step)*weekHours/count%weekHours]
	}

	return steps
}

// Expect returns the peaks of a period that begins within the coming week. lastPeak is that of the last week.
func (w *OlderWeeks) Expect(lastPeak float64, now, from time.Time, lasts time.Duration) Expected {
	first := max(0, findHour(from)-findHour(now))
	count := min(weekHours, findHour(from.Add(max(0, lasts-1)))-findHour(from)+1)

	peaks, hours := []float64{lastPeak}, make([]float32, count)

	for week := range w {
		for i := range hours {
			hours[i] = w[week][(first+i)%weekHours]
		}

		peaks = append(peaks, FindPeak(hours))
	}

	return ExpectFromPeaks(peaks)
}

// FindPeak returns the level that some steps exceed for at most 1 % of the time.
func FindPeak(steps []float32) float64 {
	allowed := int(peakShare * float64(len(steps)))
	highest := make([]float32, allowed+1) // in ascending order

	for _, level := range steps {
		if level > highest[0] {
			at, _ := slices.BinarySearch(highest, level)
			copy(highest, highest[1:at])
			highest[at-1] = level
		}
	}

	return float64(highest[0])
}

// Expected has the peaks that a period had in the last five weeks. None is a bound.
type Expected struct {
	// Usual is that of the second busiest week, or Last if that is higher. High is that of the busiest.
	Last, Usual, High float64
	// UsualWeek and HighWeek count back from the last week, which is 0.
	UsualWeek, HighWeek int
}

// ExpectFromPeaks takes the peak of each week, the latest first. Older weeks that are NaN or missing repeat the last.
func ExpectFromPeaks(peaks []float64) Expected {
	weeks := []int{0}

	for week := 1; week < min(len(peaks), 1+OlderWeekCount); week++ {
		if !math.IsNaN(peaks[week]) && peaks[week] > peaks[0] {
			weeks = append(weeks, week)
		}
	}

	slices.SortStableFunc(weeks, func(a, b int) int { return cmp.Compare(peaks[b], peaks[a]) })

	high, usual := weeks[0], weeks[min(1, len(weeks)-1)]

	return Expected{Last: peaks[0], Usual: peaks[usual], High: peaks[high], UsualWeek: usual, HighWeek: high}
}

// IsQuiet reports whether the last week was so far below the usual ones that it cannot stand for the next.
func (e Expected) IsQuiet() bool { return e.Last < quietShare*e.Usual }

// FindWeekStart returns when a week of an Expected began.
func FindWeekStart(now time.Time, week int) time.Time { return now.Add(-time.Duration(week+1) * Week) }

// FindUsualAt returns the demand of the second busiest older week in an hour.
func (w *OlderWeeks) FindUsualAt(hour int) float32 {
	var levels [OlderWeekCount]float32
	for week := range w {
		levels[week] = w[week][hour]
	}

	slices.Sort(levels[:])

	return levels[OlderWeekCount-2]
}

// RaiseToUsual returns the last week, whose equal steps end at now, with at least the usual demand of each hour.
func (w *OlderWeeks) RaiseToUsual(lastWeek []float32, now time.Time) []float32 {
	steps, first := slices.Clone(lastWeek), findFirstStep(now, len(lastWeek))
	for step := range steps {
		steps[step] = max(steps[step], w.FindUsualAt((first+step)*weekHours/len(steps)%weekHours))
	}

	return steps
}

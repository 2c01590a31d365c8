package storage

import (
	"slices"
	"time"

	"headroom/internal/units"
)

const (
	periodsPerDay = 4
	keptPeriods   = 35 * periodsPerDay
)

// period counts quarters of a day since 1970.
type period int64

func periodOf(t time.Time) period {
	return period(t.Unix() / int64(units.Day/periodsPerDay/time.Second))
}

// series has the lowest and the highest level of consecutive periods, in KiB.
type series struct {
	Last   period     `json:"last"`
	Ranges [][2]int64 `json:"ranges"`
}

const bytesPerKiB = 1 << 10

func (s *series) firstPeriod() period { return s.Last + 1 - period(len(s.Ranges)) }

// addLevel repeats the last period across a gap, so what has changed meanwhile is a single jump.
func (s *series) addLevel(now period, bytes int64) {
	level := bytes / bytesPerKiB
	if len(s.Ranges) == 0 {
		*s = series{Last: now, Ranges: [][2]int64{{level, level}}}
	}
	if now < s.firstPeriod() || now-s.Last > keptPeriods { // the clock has jumped, and may jump back
		s.Last = now
	}
	for ; s.Last < now-1; s.Last++ {
		s.Ranges = append(s.Ranges, s.Ranges[len(s.Ranges)-1])
	}
	if s.Last != now { // it is later if the clock was set back
		s.Ranges = append(s.Ranges[:now-s.firstPeriod()], [2]int64{level, level})
		s.Ranges = s.Ranges[max(0, len(s.Ranges)-keptPeriods-1):]
		s.Last = now
	}
	last := &s.Ranges[len(s.Ranges)-1]
	*last = [2]int64{min(last[0], level), max(last[1], level)}
}

// findLow returns the lowest level of a period, or of the nearest that the series has.
func (s *series) findLow(p period) int64 {
	return s.Ranges[max(0, min(p, s.Last)-s.firstPeriod())][0]
}

// removeGrowth returns the series as if some of its parts had always had their last size.
func (s *series) removeGrowth(parts []series) series {
	out := series{Last: s.Last, Ranges: slices.Clone(s.Ranges)}
	for _, part := range parts {
		final := part.Ranges[len(part.Ranges)-1][1]
		for p := s.firstPeriod(); p <= min(part.Last, s.Last); p++ {
			grown := max(0, final-part.findLow(p))
			out.Ranges[p-s.firstPeriod()][0] += grown
		}
	}
	return out
}

// listDays returns the extremes of each 24 hours before the last period, in bytes. The lows hide nightly backups.
func (s *series) listDays() (lows, highs []float64) {
	complete := s.Ranges[:len(s.Ranges)-1]
	for day := range slices.Chunk(complete[len(complete)%periodsPerDay:], periodsPerDay) {
		low, high := day[0][0], day[0][1]
		for _, r := range day {
			low = min(low, r[0])
			high = max(high, r[1])
		}
		lows = append(lows, float64(low*bytesPerKiB))
		highs = append(highs, float64(high*bytesPerKiB))
	}
	return lows, highs
}

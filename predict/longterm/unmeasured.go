package longterm

import (
	"slices"
	"time"
)

// maxPeriods is how many periods without measurements a guest keeps.
const maxPeriods = 128

// Period includes From, and excludes Until.
type Period struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// Periods are sorted, and do not overlap.
type Periods []Period

// JoinPeriods returns the latest parts of some periods within HoursWindow. They may come from another host.
func JoinPeriods(periods []Period, now time.Time) (joined Periods) {
	compareStarts := func(a, b Period) int { return a.From.Compare(b.From) }

	for _, p := range slices.SortedFunc(slices.Values(periods), compareStarts) {
		p.From, p.Until = findLater(p.From, now.Add(-HoursWindow)).UTC(), findEarlier(p.Until, now).UTC()
		last := len(joined) - 1

		switch {
		case !p.From.Before(p.Until):
		case last >= 0 && !p.From.After(joined[last].Until):
			joined[last].Until = findLater(joined[last].Until, p.Until)
		default:
			joined = append(joined, p)
		}
	}

	return joined[max(0, len(joined)-maxPeriods):]
}

func findEarlier(a, b time.Time) time.Time {
	return slices.MinFunc([]time.Time{a, b}, time.Time.Compare)
}
func findLater(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// findSeenOff returns the part of a gap in a guest's samples from when it was first seen off until it last was. So an
// agent's outage is no break, but the time in which the host of a guest that is off sleeps belongs to one.
func (unmeasured Periods) findSeenOff(gap Period) Period {
	for _, p := range unmeasured {
		if !p.From.After(gap.From) && p.Until.After(gap.From) {
			gap.From = findEarlier(p.Until, gap.Until)
		}

		if p.From.Before(gap.Until) && !p.Until.Before(gap.Until) {
			gap.Until = findLater(p.From, gap.From)
		}
	}

	return gap
}

// listBreaks returns when a guest was seen off. The last one lasts until now, and may be empty.
func listBreaks(samples []Sample, length time.Duration, unmeasured Periods, now time.Time) (breaks []Period) {
	for i, s := range samples {
		gap := Period{From: s.At.Add(length), Until: now}
		if i+1 < len(samples) {
			gap.Until = samples[i+1].At
		}

		if gap.From.Before(gap.Until) || i+1 == len(samples) {
			breaks = append(breaks, unmeasured.findSeenOff(gap))
		}
	}

	return breaks
}

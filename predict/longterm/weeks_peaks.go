package longterm

import (
	"fmt"
	"time"

	"headroom/internal/units"
)

// OlderPeaks are the CPU peaks of a host in the four weeks before the last, as shares of its cores. The zero value is none.
type OlderPeaks struct {
	// Usual is that of the second busiest week. High is that of the busiest, which began at HighWeek.
	Usual    float64   `json:"usual_share"`
	High     float64   `json:"high_share"`
	HighWeek time.Time `json:"high_week"`
}

// MostExcesses is the highest result of CountExcesses.
const MostExcesses = 2

// CountExcesses is 2 if the usual peak does not fit, 1 if only the high one does not, and else 0.
func (o OlderPeaks) CountExcesses() int {
	switch {
	case o.Usual > 1:
		return MostExcesses
	case o.High > 1:
		return 1
	}

	return 0
}

// DescribeAbove returns a clause if the peaks are clearly above a share, and high enough to matter.
func (o OlderPeaks) DescribeAbove(share float64) string {
	const clearlyMore, noticeable = 0.05, 0.7

	high := fmt.Sprintf("reached %s in %s", units.FormatPercent(o.High), NameWeek(o.HighWeek))

	switch {
	case o.High < max(share+clearlyMore, noticeable):
		return ""
	case o.Usual < share+clearlyMore:
		return "CPU demand " + high
	}

	if o.High < o.Usual+clearlyMore {
		return "CPU demand usually reaches " + units.FormatPercent(o.Usual)
	}

	return fmt.Sprintf("CPU demand usually reaches %s, and %s", units.FormatPercent(o.Usual), high)
}

// NameWeek returns "the week from" a date.
func NameWeek(from time.Time) string { return "the week from " + from.UTC().Format(time.DateOnly) }

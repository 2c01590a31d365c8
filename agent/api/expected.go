package api

import (
	"fmt"
	"time"

	"headroom/internal/units"
	"headroom/predict/longterm"
)

// ExpectedPeaks is the CPU demand of the present guests together in their last five weeks. None of it is a bound.
type ExpectedPeaks struct {
	LastCores float64 `json:"last_week_cores"`
	// Usual is the second busiest week, or the last one if that was busier. High is the busiest.
	Usual WeeklyPeak `json:"usual"`
	High  WeeklyPeak `json:"high"`
	// IsQuiet means that the last week was far below the usual one, on which the N+1 check then rests.
	IsQuiet bool `json:"quiet,omitempty"`
	// Uncordons names the cordoned hosts with which the usual peak would not break N+1.
	Uncordons []string `json:"uncordons,omitempty"`
}

// WeeklyPeak is the demand that a week exceeded for 1 % of the time.
type WeeklyPeak struct {
	From  time.Time `json:"from"`
	Cores float64   `json:"cores"`
	// BreaksFailover is true if N+1 holds, but would not in such a week.
	BreaksFailover bool `json:"breaks_failover,omitempty"`
}

// PastWeek compares the peaks that were expected of all guests at the start of a week with the one that came.
type PastWeek struct {
	From       time.Time `json:"from"`
	UsualCores float64   `json:"usual_cores"`
	HighCores  float64   `json:"high_cores"`
	Cores      float64   `json:"cores"`
}

func (p WeeklyPeak) describe() string {
	return fmt.Sprintf("%.1f cores in %s", p.Cores, longterm.NameWeek(p.From))
}

// FailsAtUsualPeak reports whether N+1 holds only because last week was quieter than usual.
func (c Capacity) FailsAtUsualPeak() bool {
	return c.Expected != nil && c.Expected.Usual.BreaksFailover
}

// DescribeUsualPeak is the sentence of the risk of FailsAtUsualPeak.
func (c Capacity) DescribeUsualPeak() string {
	return fmt.Sprintf("N+1 would not hold at the usual peak: the guests needed %s, against %.1f last week.",
		c.Expected.Usual.describe(), c.Expected.LastCores)
}

// ExplainExpected says if the verdict rests on an older week, or would not hold in the busiest.
func (c Capacity) ExplainExpected() (sentences []string) {
	e := c.Expected
	if e == nil {
		return nil
	}

	if e.IsQuiet {
		sentences = append(
			sentences,
			fmt.Sprintf("Last week was far quieter than usual (%.1f cores), so this check goes by %s.",
				e.LastCores, e.Usual.describe()),
		)
	}

	if e.High.BreaksFailover && !e.Usual.BreaksFailover {
		sentences = append(
			sentences,
			"N+1 would not hold at the highest of the last five weeks: "+e.High.describe()+".",
		)
	}

	return sentences
}

// SummarizeRecord says how well the past weeks were expected; empty: none is known.
func SummarizeRecord(weeks []PastWeek) string {
	if len(weeks) == 0 {
		return ""
	}

	within, worst := 0, 0.0

	for _, week := range weeks {
		if excess := week.Cores/week.HighCores - 1; excess >= leastExcess {
			worst = max(worst, excess)
		} else {
			within++
		}
	}

	text := fmt.Sprintf(
		"%d of the last %s stayed within the expected high peak",
		within,
		units.Count(len(weeks), "week"),
	)
	if within == len(weeks) {
		return text + "."
	}

	return text + "; the worst exceeded it by " + units.FormatPercent(worst) + "."
}

// leastExcess shows in whole percent.
const leastExcess = 0.005

// Command runway scores the runway's fit on years of recorded VM demand, beside a straight line.
//
//	make bench-runway GROWTH=FILE
package main

import (
	"context"
	"flag"
	"fmt"

	"headroom/tests/bench/runner"
)

const (
	summary = "The runway's fit on Snowflake's hourly VM demand (Stokely et al., Shaved Ice, ICPE 2025; CC BY 4.0), against assumed limits and " +
		"without the packing. The fit was tuned on regions 1 and 3. These regions are smoother than a small site."
	datesMethod = "Regions: %v. A day's level is its third busiest hour. Limits are the first week's median times 1.1², 1.1³ and so on, " +
		"and one is reached when the centred weekly median passes it. Every third day from day 56, each rule is asked about each limit ahead " +
		"that is below 1.6 times the present level. *Dated* is the share of limits within 90 days that get a date. Recall and precision are those of " +
		"the answer \"within 90 days\". Ranges end at the horizon. Questions that the rest of the recording cannot decide are left out."
	falseMethod = "Each region is divided by a fitted cubic, which leaves real noise without growth. The table has the share of days on which " +
		"a limit at 1.21 times the usual level gets a date. The jump adds 40 % to the demand and the limit, at varying times of the history."
)

type figures struct {
	scores
	StraightLine scores `json:"straight_line"`
	peakScores
	DatedRecentGrowth float64 `json:"dated_recent_growth_percent"`
	DatedRecentCPU    float64 `json:"dated_recent_cpu_growth_percent"`
}

func main() {
	data := flag.String("data", "", "the `file` with the hourly demand, as .csv or .csv.xz, or its directory")
	seed := flag.Uint64("seed", 1, "the `seed` of the sites with recent growth")
	measure := func(ctx context.Context, r *runner.Run) (figures, error) {
		names, regions, hourly, err := readRegions(ctx, *data)
		if err != nil {
			return figures{}, err
		}

		dates := "| rule | dated (%) | recall (%) | precision (%) | covered (%) | median range (days) | median error (days) |\n" +
			"| --- | --: | --: | --: | --: | --: | --: |\n"
		falseDates := "| rule | growth removed (%) | with one jump (%) |\n| --- | --: | --: |\n"
		var all []scores
		for _, rule := range rules {
			s := scoreRule(rule, regions)
			all = append(all, s)
			ranges := "- | -"
			if s.RangeDays > 0 {
				ranges = fmt.Sprintf("%g | %g", s.Covered, s.RangeDays)
			}
			dates += fmt.Sprintf("| %s | %g | %g | %g | %s | %g |\n", rule.name, s.Dated, s.Recall, s.Precision, ranges, s.ErrorDays)
			falseDates += fmt.Sprintf("| %s | %g | %g |\n", rule.name, s.FalseDates, s.FalseAfterJump)
		}

		r.Page.ShowSection("Dates", fmt.Sprintf(datesMethod, names), dates)
		r.Page.ShowSection("False dates", falseMethod, falseDates)

		f := figures{scores: all[0], StraightLine: all[1], peakScores: scorePeaks(hourly)}
		f.DatedRecentGrowth, f.DatedRecentCPU = scoreRecentGrowth(*seed)
		showExpectations(r, f, *seed)

		return f, nil
	}
	runner.Main(runner.Benchmark[figures]{Name: "runway", Title: "Runway on recorded growth", Summary: summary, Measure: measure})
}

const (
	peaksMethod = "Each midnight, the rule for expected peaks estimates the coming week. A peak is exceeded for 1 % of the time. " +
		"The limit is a quarter above the median peak of the 13 surrounding weeks. A warning is needless if the week then fits."
	recentMethod = "%d simulated sites of 20 to 100 unequal guests are flat for a year, and gain a quarter in 30 days. Seed %d."
)

func showExpectations(r *runner.Run, f figures, seed uint64) {
	table := "| share of the answers | % |\n| --- | --: |\n"
	addRow := func(name string, percent float64) { table += fmt.Sprintf("| %s | %g |\n", name, percent) }

	addRow("in the first week of January, the peak exceeds the usual one by a tenth", f.HolidayUnderestimates)
	addRow("the same for last week's peak", f.HolidayUnderestimatesLastWeek)
	addRow("last week's peak makes the verdict fail needlessly", f.NeedlessByLastWeek)
	addRow("last week fits, and the usual peak is a needless risk", f.NeedlessRisks)
	addRow("the high week is named needlessly", f.NeedlessHighWeeks)
	addRow("a quiet week makes the verdict fail needlessly", f.AddedNeedlessVerdicts)
	addRow("the peak stays within the high one", f.WithinHigh)
	r.Page.ShowSection("Expected peaks", peaksMethod, table)

	table = "| share of the sites | % |\n| --- | --: |\n"

	addRow("the growth of memory is found", f.DatedRecentGrowth)
	addRow("the growth of CPU demand is found", f.DatedRecentCPU)
	r.Page.ShowSection("Recent growth", fmt.Sprintf(recentMethod, recentCases, seed), table)
}

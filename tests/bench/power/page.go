package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/tests/bench/report"
)

// figures is the last line. All but the worst contention are medians over the sets in which a host can be saved.
type figures struct {
	SavingShare     *float64 `json:"saving_share"`
	ContentionRatio *float64 `json:"contention_ratio"`
	WorstContention *float64 `json:"worst_contention_percent"`
	HoursSaved      *float64 `json:"hours_saved_percent"`
	WeeklyWakes     *float64 `json:"wakes_per_host_week"`
	// These two are medians over other sets: see canSaveByWeek and isContended.
	SavingShareByWeek *float64 `json:"saving_share_by_week"`
	ContendedRatio    *float64 `json:"contention_ratio_if_contended"`
}

func sumUp(sets []setResult) figures {
	canSave := (*setResult).canSave
	f := figures{SavingShare: findMedian(sets, canSave, (*setResult).savingShare),
		ContentionRatio:   findMedian(sets, canSave, (*setResult).contentionRatio),
		WeeklyWakes:       findMedian(sets, canSave, (*setResult).weeklyWakes),
		HoursSaved:        findMedian(sets, canSave, func(r *setResult) float64 { return 100 * (1 - r.Ours.Hours) }),
		SavingShareByWeek: findMedian(sets, (*setResult).canSaveByWeek, (*setResult).savingShareByWeek),
		ContendedRatio:    findMedian(sets, (*setResult).isContended, (*setResult).contentionRatio)}
	if percents := listValues(sets, canSave, (*setResult).contentionPercent); len(percents) > 0 {
		f.WorstContention = new(slices.Max(percents))
	}
	return f
}

func listValues(sets []setResult, counts func(*setResult) bool, of func(*setResult) float64) (values []float64) {
	for i := range sets {
		if counts(&sets[i]) {
			values = append(values, of(&sets[i]))
		}
	}
	return values
}

// findMedian returns nil if no set counts.
func findMedian(sets []setResult, counts func(*setResult) bool, of func(*setResult) float64) *float64 {
	v := listValues(sets, counts, of)
	if len(v) == 0 {
		return nil
	}
	slices.Sort(v)
	return new((v[(len(v)-1)/2] + v[len(v)/2]) / 2)
}

func formatRatio(ratio *float64) string {
	if ratio == nil {
		return "–"
	}
	return fmt.Sprintf("%.2f", *ratio)
}

const pageSummary = "How many host-hours the strategy `pack` saves on recorded demand, and what contention that costs. " +
	"The hosts are simulated. The planner, the forecasts and the rules for sleeping and waking are those that ship."

const method = `- **Hosts.** Each trace runs on the hosts of the [planner's benchmark](planner.md), and on hosts of 32 cores and 512 GiB. Of those there are enough
  for as many cores, and for memory that is at most 85 %% full, and one more for a loss. On the planner's hosts at most 150 VMs of a trace run, as no host sleeps among more than 64.
  Only cores and memory have limits. Memory is never overcommitted, and a VM that is off keeps its memory.
- **Time.** A boot takes 10 minutes and a stop 2; both count as awake. No boot and no move fails. Every policy learns of demand once in five minutes.
- **The most that could be saved** keeps one host more than the sums of memory and of the demand fill at each moment. It splits VMs, and boots and moves in no time.
  With N+1 for the whole week, the demand is at least that which the last week exceeded for 1 %% of a week.
- **headroom** keeps N+1 as ` + "`capacity`" + ` counts it: the VMs of any host fit on the others, each as a whole, for 99 %% of the last week.
- **The rival** is a model of the idea of VMware's DPM, not the product. It switches a host off that was below a band for some time, and one on for what is above it.
  It keeps N+1 only by the sums of the moment. It runs at %d settings of band, window and balancer. Its contention at headroom's hours is
  interpolated between the two best settings around them, chosen afterwards for each set.
- **Contention** includes what moves cost the VMs.
- **Short cuts.** The far forecast runs without its LSTM. N+1 is checked once an hour, and after a refusal a sleeper is looked for an hour later; agents do both
  several times an hour. A risk is weighed after each sample. No sleeper is looked for while the sums alone need all awake hosts.
- **Tuning.** The default price and the margin that a sleep keeps were chosen on these traces, with the first placement. No trace was held back.
  A price of 15 left the large hosts of the one-day traces on, for the cost of their many moves. A price of 1000 changed nothing, as N+1 sets the limit.
`

func (o *options) showSections(page *report.Page, sets []setResult, f figures, cpu time.Duration) {
	if f.SavingShare != nil {
		page.ShowSection("Figures", fmt.Sprintf("Medians over the sets in which a host can be saved, with %s. The run took %.0f minutes of CPU time.",
			o.describeSettings(), cpu.Minutes()), fmt.Sprintf(`| figure | |
| --- | --: |
| host-hours saved, %% | %.1f |
| as a share of the most that could be saved | %.2f |
| as a share of the most with N+1 for the whole week | %s |
| contention / the rival's at equal host-hours | %.2f |
| the same, on the sets where less than half of it is the cost of moves | %s |
| contention on the worst set, %% of the demand | %.3f |
| wakes of a host in a week | %.2f |
`, *f.HoursSaved, *f.SavingShare, formatRatio(f.SavingShareByWeek), *f.ContentionRatio, formatRatio(f.ContendedRatio), *f.WorstContention, *f.WeeklyWakes))
	}
	page.ShowSection("Sets", "Means over the placements. Contention is in core-seconds. A dash: no host can be saved, so nothing ran.", formatSets(sets))
	page.AddSection("The rival's best settings", "Those that no other setting beats in both hours and contention.", formatFronts(sets))
	page.AddSection("Method", "What is simulated, and what is left out.", fmt.Sprintf(method, len(listRivals())))
}

func (r *setResult) describe() string {
	return fmt.Sprintf("%s | %d × %d, %.0f", r.Trace, r.Hosts, r.Cores, r.GiB)
}

func formatSets(sets []setResult) string {
	var b strings.Builder
	b.WriteString("| trace | hosts × cores, GiB | VMs | days | could be saved, % | with N+1 for the week | saved, % | share |" +
		" contention | of it by moves | % of the demand | / the rival's | moves | wakes of a host in a week |\n")
	b.WriteString("| --- | --- |" + strings.Repeat(" --: |", 12) + "\n")
	for i := range sets {
		r := &sets[i]
		fmt.Fprintf(&b, "| %s | %d | %.1f | %.1f | %.1f |", r.describe(), r.VMs, r.Days, 100*(1-r.LeastHours), 100*(1-r.LeastHoursByWeek))
		if !r.canSave() {
			b.WriteString(strings.Repeat(" – |", 8) + "\n")
			continue
		}
		fmt.Fprintf(&b, " %.1f | %.2f | %.0f | %.0f | %.3f | %.2f | %.0f | %.2f |\n", 100*(1-r.Ours.Hours), r.savingShare(), r.Ours.Lost, r.Ours.MoveLoss,
			r.contentionPercent(), r.contentionRatio(), r.Ours.Moves, r.weeklyWakes())
	}
	return b.String()
}

func formatFronts(sets []setResult) string {
	var b strings.Builder
	b.WriteString("| trace | hosts × cores, GiB | saved, %: contention |\n| --- | --- | --- |\n")
	for i := range sets {
		var points []string
		for _, o := range slices.Backward(sets[i].listFront()) {
			points = append(points, fmt.Sprintf("%.1f: %.0f", 100*(1-o.Hours), o.Lost))
		}
		if len(points) > 0 {
			fmt.Fprintf(&b, "| %s | %s |\n", sets[i].describe(), strings.Join(points, "; "))
		}
	}
	return b.String()
}

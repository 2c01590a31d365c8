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

const pageSummary = "How many host-hours the strategy `pack` saves on recorded demand, and how much contention it causes. The hosts are simulated. " +
	"The planner, the forecasts and the rules for sleeping and waking are those of the agent."

const method = `- **Hosts.** Each trace runs on the hosts of the [planner's benchmark](planner.md), and on hosts of 32 cores and 512 GiB. There are enough large hosts
  to provide the same number of cores and to keep memory use at or below 85 %%, plus one spare. At most 150 VMs of a trace run on the planner's hosts, because hosts do not sleep in clusters of more than 64.
  Only CPU and memory are limited. Memory is never overcommitted, and a shut-off VM keeps its allocation.
- **Time.** A boot takes 10 minutes and a shutdown 2; both count as time awake. Boots and migrations never fail. Every policy samples demand every five minutes.
- **The upper bound** keeps one host more than the total memory and CPU demand require at each moment. It assumes that VMs can be split, and that boots and migrations are instant.
  With N+1 for the weekly peak, it also provides for the level of demand that was exceeded for 1 %% of the preceding week.
- **headroom** keeps N+1 as ` + "`capacity`" + ` defines it: if any host fails, its VMs fit on the others without being split, for 99 %% of the last week.
- **The baseline** models the approach of VMware's DPM; it is not the product. It powers off a host whose load has stayed below a target range, and powers one on for load above that range.
  It keeps N+1 only for the current totals. It runs with %d combinations of range, time window and balancer. Its contention at headroom's host-hours is
  interpolated between the two nearest of its best settings, which are chosen for each set in hindsight.
- **Contention** includes the work that VMs lose during migrations.
- **Simplifications.** The far forecast runs without its LSTM. N+1 is checked once an hour, and if no host may sleep, the next attempt is an hour later; agents do both
  several times an hour. Risk is evaluated after each sample. No host is considered for sleep while the totals alone require all awake hosts.
- **Tuning.** The default price and the safety margin for sleep were tuned on these traces, with the first placement. No trace was held out.
  At a price of 15, the large hosts of the one-day traces stay on, because evacuating them takes too many migrations. A price of 1000 saves no more than the default, because N+1 is the limit.
`

func (o *options) showSections(page *report.Page, sets []setResult, f figures, cpu time.Duration) {
	if f.SavingShare != nil {
		page.ShowSection("Figures", fmt.Sprintf("Medians over the sets in which a host can be powered off, with %s. "+
			"The run took %.0f minutes of CPU time.",
			o.describeSettings(), cpu.Minutes()), fmt.Sprintf(`| figure | |
| --- | --: |
| host-hours saved, %% | %.1f |
| as a share of the upper bound | %.2f |
| as a share of the upper bound with N+1 for the weekly peak | %s |
| contention / baseline, at equal host-hours | %.2f |
| the same, on the sets where migrations cause less than half of the contention | %s |
| contention on the worst set, %% of the demand | %.3f |
| wake-ups per host and week | %.2f |
`, *f.HoursSaved, *f.SavingShare, formatRatio(f.SavingShareByWeek), *f.ContentionRatio, formatRatio(f.ContendedRatio), *f.WorstContention, *f.WeeklyWakes))
	}
	page.ShowSection("Sets", "Means over the placements. Contention is in core-seconds. "+
		"A dash means that no host can be powered off, so the set was not run.", formatSets(sets))
	page.AddSection("The baseline's best settings", "The Pareto front: the settings that no other setting beats in both host-hours and contention.",
		formatFronts(sets))
	page.AddSection("Method", "What is simulated, and what is left out.", fmt.Sprintf(method, len(listBaselines())))
}

func (r *setResult) describe() string {
	return fmt.Sprintf("%s | %d × %d, %.0f", r.Trace, r.Hosts, r.Cores, r.GiB)
}

func formatSets(sets []setResult) string {
	var b strings.Builder
	b.WriteString("| trace | hosts × cores, GiB | VMs | days | upper bound, % | with N+1 for the weekly peak | saved, % | share | contention | " +
		"caused by migrations | % of the demand | / baseline | migrations | wake-ups per host and week |\n")
	b.WriteString("| --- | --- |" + strings.Repeat(" --: |", 12) + "\n")
	for i := range sets {
		r := &sets[i]
		fmt.Fprintf(&b, "| %s | %d | %.1f | %.1f | %.1f |", r.describe(), r.VMs, r.Days, 100*(1-r.LeastHours), 100*(1-r.LeastHoursByWeek))
		if !r.canSave() {
			b.WriteString(strings.Repeat(" – |", 8) + "\n")
			continue
		}
		fmt.Fprintf(&b, " %.1f | %.2f | %.0f | %.0f | %.3f | %.2f | %.0f | %.2f |\n", 100*(1-r.Ours.Hours), r.savingShare(), r.Ours.Lost, r.Ours.MigrationLoss,
			r.contentionPercent(), r.contentionRatio(), r.Ours.Migrations, r.weeklyWakes())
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

package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/tests/bench/report"
)

const pageSummary = "Does headroom migrate VMs before contention begins, and only when necessary? The clusters are simulated, second by second; " +
	"the planner, the forecasts and their settings are those of the agent."

// section is one section of the page.
type section struct{ title, howToRead, table string }

// sections returns the sections for which there are results.
func (r *results) sections() []section {
	all := []section{
		{"Figures", "Ratios compare contention, including the work that VMs lose during migrations.", r.figureTable()},
		{"Scenarios", "Results are contention in core-seconds / number of migrations, summed over all runs. " +
			"Contention includes the work that VMs lose during migrations. " +
			"A loss means more contention than the threshold balancer leaves.", r.scenarioTable()},
		{"Sustained overload", "Time from the start of the rise in demand until the contention ends, by VM memory size and link speed.",
			r.overloadTable()},
		{"Method", "What is simulated.", method},
	}
	var out []section
	for _, s := range all {
		if s.table != "" {
			out = append(out, s)
		}
	}
	return out
}

const method = `- There are four hosts with 16 cores each and ample memory. One is heavily loaded: its VMs use three quarters of its CPU, and each scenario adds more demand than it can serve. The others have free capacity.
- Figures are for the strategy ` + "`relieve`" + ` unless another is named, because ` + "`spread`" + ` unloads that host before the scenario begins. The most migrations of one VM, and the migrations during a burst, cover both strategies.
- The job starts up to 10 minutes earlier or later each night. It counts as anticipated if all migrations finish before it starts and there is no contention while it runs. The burst lasts 45 s, and is split between two VMs in every fourth run; a known burst has occurred once before. The overload builds up within a minute and persists. On a mixed day, VMs have daily jobs, individual and correlated bursts and a daily cycle, and one VM's demand rises permanently at noon.
- The agents plan every 10 s. They have 14 nights of history, their peers' gossip and responses, and their own estimate of the demand; unserved work queues for five seconds. No migration fails.
- The copy time follows from the VM's memory size, its dirty rate (15 MiB/s on average) and 94 % of the link speed. A VM loses a tenth of its work during the copy, and all of it during the downtime.
- ` + "`reactive-85`" + ` is a model of a threshold balancer, as in [the planner's benchmark](planner.md). It knows the true demand, and checks it once a second.
`

// scenarioResult is a line of the table of scenarios.
type scenarioResult struct {
	Name                            string
	Trials                          int
	Headroom, Blind, Spread, Others policyResult
}

type policyResult struct {
	Contention float64
	Migrations int
}

func (r *results) scenarioTable() string {
	if len(r.Scenarios) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| scenario | runs | `relieve` | without forecasts | `spread` | `reactive-85` |\n| --- | --: | --: | --: | --: | --: |\n")
	for _, s := range r.Scenarios {
		fmt.Fprintf(&b, "| %s | %d |", s.Name, s.Trials)
		for _, p := range []policyResult{s.Headroom, s.Blind, s.Spread, s.Others} {
			fmt.Fprintf(&b, " %.0f / %d", p.Contention, p.Migrations)
			if p.Contention > s.Others.Contention {
				b.WriteString(", a loss")
			}
			b.WriteString(" |")
		}
		b.WriteString("\n")
	}
	return b.String()
}

func (r *results) overloadTable() string {
	if len(r.Overloads) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| memory |")
	for _, link := range overloadLinks {
		fmt.Fprintf(&b, " %v Gbit/s |", link)
	}
	b.WriteString("\n| --- |" + strings.Repeat(" --: |", len(overloadLinks)) + "\n")
	for i, memory := range overloadMemory {
		fmt.Fprintf(&b, "| %v GiB | %s |\n", memory, strings.Join(r.Overloads[i*len(overloadLinks):][:len(overloadLinks)], " | "))
	}
	return b.String()
}

func (r *results) figureTable() string {
	var b strings.Builder
	b.WriteString("| figure | value |\n| --- | --: |\n")
	for _, f := range []struct {
		name  string
		value *float64
	}{
		{"nightly jobs anticipated, %", r.NightlyForeseen},
		{"sustained overloads resolved within an hour, %", r.OverloadSolved},
		{"all mixed days together, `spread` / `reactive-85`", r.MixedDay},
		{"all mixed days together, `relieve` / `reactive-85`", r.MixedDayRelieve},
		{"migrations that start during a known burst", r.MigrationsDuringBurst},
		{"most migrations for one known burst", r.MigrationsPerBurst},
		{"all scenarios, with forecasts / without", r.Forecast},
		{"most migrations of one VM in a day", r.MigrationsPerVMDay},
	} {
		if f.value != nil {
			fmt.Fprintf(&b, "| %s | %.3g |\n", f.name, *f.value)
		}
	}
	for _, strategy := range slices.Sorted(maps.Keys(r.DayRatios)) {
		ratios := r.DayRatios[strategy]
		fmt.Fprintf(&b, "| one mixed day, `%s` / `reactive-85`: median and range | %v |\n", strategy, report.NewTypical(ratios))
	}
	return b.String()
}

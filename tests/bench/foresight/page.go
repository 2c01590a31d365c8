package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/tests/bench/report"
)

const pageSummary = "Does headroom move VMs before contention begins, and only then? " +
	"The clusters are simulated, second by second; the planner, the forecasts and their settings are those of the agent."

// section is one section of the page.
type section struct{ title, howToRead, table string }

// sections returns the sections for which there are results.
func (r *results) sections() []section {
	all := []section{
		{"Figures", "Ratios are of the contention, with the work that VMs lose by being moved.", r.figureTable()},
		{"Scenarios", "Contention in core-seconds, with the work that VMs lose by being moved / moves, of all trials together. " +
			"A loss is more contention than the threshold balancer leaves.", r.scenarioTable()},
		{"Steady overload", "From the beginning of the rise until the contention ends, by the memory of the VMs and the link between the hosts.",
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

const method = `- Four hosts of 16 cores, on which memory is never scarce. One is crowded: its VMs need three quarters of it, and what happens in a scenario is more than it has left. The others have room.
- The figures are those of the strategy relieve unless they name another, because spread empties the crowded host before anything happens. The most moves of one VM, and those during a burst, are of both.
- The job starts up to 10 minutes earlier or later each night. It is foreseen if there is no contention while it runs and all moves are over before it starts. The burst takes 45 s, and in every fourth trial two VMs share it; a known one happened once before. The overload rises within a minute and stays. In the mixed day, VMs have daily jobs, bursts, bursts together and a daily curve, and one needs more for good from noon on.
- The agents plan every 10 s. They know 14 nights, what others gossip and answer, and their own estimate of the demand: work that is not served queues for five seconds. No migration fails.
- A copy takes as long as the VM's memory, its dirty rate (15 MiB/s on average) and 94 % of the link allow. A VM loses a tenth of its work while it is copied, and all in the blackout.
- ` + "`reactive-85`" + ` is a model of a threshold balancer, as in [the planner's benchmark](planner.md). It knows the true demand, and looks once a second.
- The agent's CPU time is that of a whole agent, with simulated counters and hypervisor. Models are written when it stops, here once a day.
`

// scenarioResult is a line of the table of scenarios.
type scenarioResult struct {
	Name                            string
	Trials                          int
	Headroom, Blind, Spread, Others policyResult
}

type policyResult struct {
	Contention float64
	Moves      int
}

func (r *results) scenarioTable() string {
	if len(r.Scenarios) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| scenario | trials | `relieve` | without forecasts | `spread` | `reactive-85` |\n| --- | --: | --: | --: | --: | --: |\n")
	for _, s := range r.Scenarios {
		fmt.Fprintf(&b, "| %s | %d |", s.Name, s.Trials)
		for _, p := range []policyResult{s.Headroom, s.Blind, s.Spread, s.Others} {
			fmt.Fprintf(&b, " %.0f / %d", p.Contention, p.Moves)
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
		{"nightly jobs foreseen, %", r.NightlyForeseen},
		{"steady overloads solved within an hour, %", r.OverloadSolved},
		{"all mixed days together, `spread` / `reactive-85`", r.MixedDay},
		{"all mixed days together, `relieve` / `reactive-85`", r.MixedDayRelieve},
		{"moves that begin while a known burst lasts", r.MovesDuringBurst},
		{"most moves for one known burst", r.MovesPerBurst},
		{"all scenarios, with forecasts / without", r.Forecast},
		{"most moves of one VM in a day", r.MovesPerVMDay},
		{"CPU of the agent with 200 VMs, % of a core", r.CPU},
		{"models written in a day with 200 VMs, GB", r.ModelWrites},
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

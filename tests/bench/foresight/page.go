package main

import (
	"fmt"
	"strings"
)

const pageSummary = "Does headroom move VMs before contention begins, and only then? " +
	"The clusters are simulated, second by second; the planner, the forecasts and their settings are those of the agent."

// section is one section of the page.
type section struct{ title, howToRead, table string }

// sections returns the sections for which there are results.
func (r *results) sections() []section {
	all := []section{
		{"Figures", "Ratios are of the contention.", r.figureTable()},
		{"Scenarios", "Contention in core-seconds / moves, of all trials together.", r.scenarioTable()},
		{"Steady overload", "From the beginning of the rise until the contention ends, by the memory of the VMs and the link between the hosts.", r.overloadTable()},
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

const method = `- Four hosts of 16 cores. One is crowded: its VMs need three quarters of it, and what happens in a scenario is more than it has left. The others have room.
- The job starts up to 10 minutes earlier or later each night. It is foreseen if there is no contention while it runs and all moves are over before it starts. The burst takes 45 s, and in every fourth trial two VMs share it; a known one happened once before. The overload rises within a minute and stays. In the mixed day, VMs have daily jobs, bursts, bursts together and a daily curve, and one needs more for good from noon on.
- The agents plan every 10 s, each at its own time. They know the demand until now, what others gossip and answer, and nothing else. Leases are granted at once, and no migration fails.
- A copy takes as long as its memory, the VM's dirty rate (10 to 20 MB/s) and 94 % of the link allow. It uses a quarter of a core at each end.
- The planner's time is the CPU time of a round on a host whose VMs have nightly jobs. A round that probes takes longest, and includes the work of the peers. Models are written when an agent stops; the figure is for one stop a day. The agent's CPU time is that of a whole agent, with simulated counters and hypervisor, as a share of one core.
- Demand that is not served is lost, and not made up for later.
- The reactive policy looks once a second. If a host uses more than 85 % of its cores, it moves the smallest VM that ends this to the host that uses least.
`

// scenarioResult is a line of the table of scenarios.
type scenarioResult struct {
	Name                    string
	Trials                  int
	Headroom, Blind, Others policyResult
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
	b.WriteString("| scenario | trials | headroom | without forecasts | reactive |\n| --- | --: | --: | --: | --: |\n")
	for _, s := range r.Scenarios {
		fmt.Fprintf(&b, "| %s | %d |", s.Name, s.Trials)
		for _, p := range []policyResult{s.Headroom, s.Blind, s.Others} {
			fmt.Fprintf(&b, " %.0f / %d |", p.Contention, p.Moves)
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
		{"all scenarios, with forecasts / without", r.Forecast},
		{"most moves of one VM in a day", r.MovesPerVMDay},
		{"CPU of the agent with 200 VMs, % of a core", r.CPU},
		{"models written in a day with 200 VMs, GB", r.ModelWrites},
		{"median planning round with 200 VMs, ms", r.RoundMS},
		{"longest planning round with 200 VMs, ms", r.SlowestRound},
	} {
		if f.value != nil {
			fmt.Fprintf(&b, "| %s | %.3g |\n", f.name, *f.value)
		}
	}
	return b.String()
}

package main

import (
	"fmt"
	"slices"
	"strings"

	"headroom/cmd/headroom/traces"
	"headroom/tests/bench/report"
)

const pageSummary = "How much contention does headroom leave on recorded demand, beside other balancers? " +
	"The clusters are simulated, and the rivals are models of this repository; the planner, its settings and the forecasts are the real ones."

// chartFile is where the chart is, seen from the page.
const chartFile = "../images/planner.svg"

// section is one section of the page.
type section struct{ title, howToRead, table string }

// sections returns the sections for which there are results.
func (r *results) sections() []section {
	all := []section{
		{"Typical figures", "Ratios are headroom / rival, so above 1 is a loss. headroom has its default strategy, `spread`, " +
			"unless `relieve` is named. Each is the median of the sets that nothing was tuned on, " +
			"with their range. The best rival is the one with the least contention on a set.", rivalTable(r.sets)},
		{"All sets", "Ratios are headroom / best rival. Means are geometric, and a few sets with very low ratios pull them down." +
			r.describeLeftOut(), r.figureTable()},
		{"Sets", "Contention in core-seconds / moves. The planner's constants were chosen or tried on the traces with *.", setTable(r.sets)},
		{"What each part is worth", "Times headroom's own figures, and times the best rival's, on the sets \"cores\" of " +
			strings.Join(slices.DeleteFunc(slices.Clone(variantTraces), r.lacksTrace), " and ") + ". " +
			"A trace of one day is too short for the far forecast and its LSTM. The rivals have faults only in the last row.", variantTable(r.sets)},
		{"Compared with hbal", "Both plan the same snapshots of a cluster. Contention is what they expect for the next hour. " +
			"hbal, Ganeti's balancer, was stopped after a minute of processor time (>).", hbalTable(r.snapshots)},
		{"Cost", "CPU time on the machine above.", costTable(r.costs)},
		{"Compared with CloudSim", "The simulator repeats a published benchmark, so each pair of columns should be equal.", cloudSimTable(r.cloudSim)},
	}
	all = slices.DeleteFunc(all, func(s section) bool { return s.table == "" })
	if len(r.sets) > 0 {
		all = append(all, section{"Method", "The same for all policies.",
			fmt.Sprintf(method, 100*traces.TargetUtilization, 100*traces.LargestTraffic, r.days, placements, morePlacements, largeCluster)})
	}
	return all
}

func (r *results) lacksTrace(folder string) bool {
	return !slices.ContainsFunc(r.sets, func(s setResult) bool { return s.Trace == folder })
}

// describeLeftOut names the traces that -folders has left out; empty: none.
func (r *results) describeLeftOut() string {
	var lacking []string
	for _, t := range allTraces {
		if r.lacksTrace(t.folder) {
			lacking = append(lacking, t.folder)
		}
	}
	if len(lacking) == 0 {
		return ""
	}
	return " **This run left out " + strings.Join(lacking, ", ") + "**, so the worst set of the whole benchmark may be worse."
}

const method = `- ` + "`make bench-planner TRACES=DIR`" + ` reads the traces from DIR.
- ` + "`reactive-N`" + ` moves the busiest VMs off a host above N %% to the emptiest one; without a number N is 85. ` + "`balance-N`" +
	` is central, like DRS: it evens out the hosts while a move does as much as closing a gap of N %%.
- ` + "`imbalance-N` and `score-N`" + ` follow the rules in the sources of Proxmox VE 9.2 and Incus 7 with a threshold of N %%; 30 and 20 are their defaults. They even out the mean of CPU and memory, and do not aim at contention. Proxmox's measure of imbalance shrinks as a cluster grows, so it also runs at 5 %%. Neither product was run.
- ` + "`sandpiper`" + ` (Wood et al., 2007) and ` + "`n-sigma`" + ` (Bashir et al., 2021) judge a host by its last 30 samples. These four see neither disks nor networks.
- The four sets of rnd-2013-7-150 have other VMs of a data centre and month that were tuned on, and 20110306 is another day of a source that was. Only GCD_VMs is unrelated.
- A roomy set has so many hosts that the 99th percentile of all demand is %.0f %% of them. A tight one has a fifth fewer, with the same memory in all; below five hosts each is a fifth smaller instead. All cores are equally fast.
- In the sets "traffic", disks and networks have limits by the same rule. These are far below real ones, and a VM is cut at %.0f %% of them.
- The first %d days of each trace, mean of %d random placements; %d in roomy sets of fewer than %d hosts, where contention is rare. The first 30 samples do not count. Every policy learns of demand once in five minutes, so headroom's near forecast looks an hour ahead. Rivals know the true demand. On a full host headroom has the agent's estimate of the present, but its forecasts learn the recorded demand.
- A copy sends all memory, and copies from or to a host take turns. A VM loses a tenth of its work while it is copied, and all in the blackout. That counts as contention.
- The two hosts of rnd-2013-7 are nearly full of memory. It tests exchanges, which no rival makes, and so lowers the mean of all sets much.
- Traces: Bitbrains, [GWA-T-12](https://atlarge-research.com/gwa-t-12/) (Shen et al., 2015); [PlanetLab](https://github.com/beloglazov/planetlab-workload-traces) (Park and Pai, 2006); GCD_VMs, from [Google's cluster of 2011](https://github.com/google/cluster-data) (Hieu et al.).
`

func (r *results) figureTable() string {
	if len(r.sets) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| figure | value |\n| --- | --: |\n")
	for _, f := range []struct {
		name  string
		value *float64
	}{
		{"contention, mean of all sets", r.Contention},
		{"contention, worst set", r.WorstContention}, {"contention, worst set with `relieve`", r.RelieveWorst},
		{"moves, mean of all sets", r.Moves},
		{"contention with forecasts / without", r.Forecast},
		{"hosts saved at the rival's contention in clusters of ten and more, %", r.HostsSaved},
	} {
		if f.value != nil {
			fmt.Fprintf(&b, "| %s | %.2f |\n", f.name, *f.value)
		}
	}
	return b.String() + "\n![Contention against moves for headroom and each rival, as means over all sets](" + chartFile + ")\n"
}

func setTable(sets []setResult) string {
	if len(sets) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| trace | set | hosts | headroom | best rival | | ratio | with `relieve` | ratio |\n" +
		"| --- | --- | --: | --: | --: | --- | --: | --: | --: |\n")
	cell := func(t total) string { return formatThousands(t.Contention) + " / " + formatThousands(t.Moves) }
	for i := range sets {
		s, rival := &sets[i], sets[i].bestRival()
		ratio := func(policy string) string {
			text := report.FormatRatio(s.ratios(policy, rival).Contention)
			if s.ratios(policy, rival).Contention > 1 {
				text += ", a loss"
			}
			return text
		}
		fmt.Fprintf(&b, "| %s%s | %s | %d | %s | %s | %s | %s | %s | %s |\n", s.Trace, map[bool]string{true: "\\*"}[s.Tuned], s.Label, s.Hosts,
			cell(s.Totals[ours]), cell(s.Totals[rival]), rival, ratio(ours), cell(s.Totals[relieving]), ratio(relieving))
	}
	return b.String()
}

func variantTable(sets []setResult) string {
	var b strings.Builder
	for _, v := range variants {
		own, n := meanRatios(sets, v.name, ours)
		if rival, _ := meanRatios(sets, v.name, ""); n > 0 {
			fmt.Fprintf(&b, "| %s | %.2f | %.2f | %.2f |\n", v.name, own.Contention, own.Moves, rival.Contention)
		}
	}
	if b.Len() == 0 {
		return ""
	}
	return "| headroom | contention | moves | contention / best rival's |\n| --- | --: | --: | --: |\n" + b.String()
}

func hbalTable(all []comparison) string {
	if len(all) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| hosts | VMs | contention before | after headroom | moves | s | after hbal | moves | s | hbal's moves to headroom's contention |\n" +
		"| --- | --: | --: | --: | --: | --: | --: | --: | --: | --: |\n")
	for _, c := range all {
		cutOff, needed := "", "never"
		if !c.finished {
			cutOff = "> "
		}
		if c.needed >= 0 {
			needed = fmt.Sprint(c.needed)
		}
		fmt.Fprintf(&b, "| %d, %s | %s | %s | %s | %d | %.2f | %s | %d | %s%.1f | %s |\n",
			c.hosts, c.crowding.text, formatThousands(float64(c.vms)), formatThousands(c.before),
			formatThousands(c.ours.residual), c.ours.moves, c.ours.took, formatThousands(c.theirs.residual), c.theirs.moves, cutOff, c.theirs.took, needed)
	}
	return b.String()
}

func costTable(costs []cost) string {
	if len(costs) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| what | cost |\n| --- | --: |\n")
	for _, c := range costs {
		fmt.Fprintf(&b, "| %s | %s |\n", c.what, c.figure)
	}
	return b.String()
}

func cloudSimTable(all []cloudSimResult) string {
	if len(all) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| policy | energy, kWh | CloudSim 3.0.3 | migrations | CloudSim 3.0.3 | s |\n| --- | --: | --: | --: | --: | --: |\n")
	for _, x := range all {
		fmt.Fprintf(&b, "| %s | %.2f | %.2f | %s | %s | %.2f |\n", x.policy, x.result.EnergyKWh, x.kwh,
			formatThousands(float64(x.result.Migrations)), formatThousands(x.migrations), x.seconds)
	}
	return b.String()
}

// formatThousands formats a whole number as in 1,234,567.
func formatThousands(v float64) string {
	text := fmt.Sprintf("%.0f", v)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

package main

import (
	"fmt"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
)

const pageSummary = "Whole agents with the default settings balance simulated hosts for a day. The five-minute means " +
	"of CPU demand were recorded at Bitbrains (GWA-T-12; Shen et al., CCGrid 2015). **The bursts are synthetic.** " +
	"The baselines are models in this repository, not other products."

const method = `- Bursts last 5 to 60 s, two minutes apart on average, and are independent between VMs. They keep each
  five-minute mean. Each second also has 10 % of noise.
- A site has random VMs of a trace, with at most 8 vCPUs and 32 GiB. Only the ordinary site has idle ones. The
  sites with bursts of two times run at half the recorded demand. Hosts are sized so that the 99th percentile of the
  day's demand is 75 or 80 % of all cores; at the ordinary site 30 %. At the overloaded site the median is 110 %.
- Each site uses the first seed whose random placement loses 0.5 % of the demand without migrations. The ordinary one
  uses the first whose hosts differ by 15 points in memory. No balancer's result enters that choice.
- The held-out sites are three days of one trace, so they share VMs. Nothing was tuned on them, but tuning-4 is
  another day of that trace. It was held out until its losses were studied; held-out-4 replaces it, on the day after
  the latest held-out one. The overloaded and the ordinary site were used for tuning.
- Agents start with a week of history. A VM that lacks CPU waits with all its vCPUs, so they have to estimate its
  demand. The baselines see the true mean demand of their last interval.
- The best baseline is the one of 24 that loses least on a site: five thresholds and three central balancers of
  [the planner's benchmark](planner.md#method), each deciding every 10, 60 or 300 s.
- One judge adds up the demand beyond each host's cores, second by second, without the first 30 minutes. A migration
  costs a tenth of the VM's work during the copy, and 0.2 s of downtime. Links have 10 Gbit/s.
- In a ratio, a loss of less than a core-minute a day counts as one core-minute, and no migration as one.
- A migration is a reversal if the VM left its destination less than two hours before, also by way of a third host.
- Each site is replayed once. The order of events between agents is not fixed, so runs differ.
`

func showSections(page *report.Page, results []*result, f figures) {
	page.ShowSection("Figures", fmt.Sprintf("Ratios are headroom / the best baseline of each site, so above 1 is a loss. "+
		"The run took %.1f minutes of CPU time.", runner.CPUTime().Minutes()), formatFigures(f))
	page.ShowSection("Results", "Lost core-seconds / migrations / reversals, in mode `auto`. "+
		"Unavoidable is the demand beyond the cores of all hosts together.", formatResults(results))
	page.ShowSection("One setting for all sites", rankingText, formatRanking(rankPolicies(results)))
	page.ShowSection("Sites", "The ordinary site runs in mode `advise`.", formatSites(results))
	page.AddSection("Method", "`make bench-replay TRACES=DIR` reads the traces from DIR.", method)
}

func formatFigures(f figures) string {
	var b strings.Builder
	b.WriteString("| figure | value |\n| --- | --: |\n")
	addRow := func(name string, digits int, value *float64) {
		if value != nil {
			fmt.Fprintf(&b, "| %s | %.*f |\n", name, digits, *value)
		}
	}
	addRow("contention, median of the contended sites", 2, f.Contention)
	addRow("contention, median of the held-out sites", 2, f.HeldOutContention)
	addRow("contention, worst site", 2, f.WorstContention)
	addRow("migrations, median of the contended sites", 2, f.Moves)
	addRow("migrations, median of the held-out sites", 2, f.HeldOutMoves)
	addRow("reversals within two hours, % of all migrations", 1, f.Reversed)
	addRow("migrations at the overloaded site", 0, f.OverloadedMoves)
	addRow("advice given, replaced or withdrawn at the ordinary site", 0, f.AdviceChanges)
	return b.String()
}

func formatScore(s score) string {
	return fmt.Sprintf("%.0f / %d / %d", s.Lost, s.Migrations, s.Reversed)
}

func formatResults(results []*result) string {
	var b strings.Builder
	b.WriteString("| site | without migrations | unavoidable | headroom | best baseline | | contention | migrations |\n")
	b.WriteString("| --- | --: | --: | --: | --: | --- | --: | --: |\n")
	for _, r := range results {
		if r.role == ordinary {
			continue
		}
		fmt.Fprintf(&b, "| %s | %.0f | %.0f | %s | %s | %s | %s | %s |\n",
			r.name, r.judgeMigrations(nil).Lost, r.sumDemandAbove(r.countCores()), formatScore(r.agents),
			formatScore(r.best.score), r.best.Name, report.FormatRatio(r.contentionRatio()), report.FormatRatio(r.movesRatio()))
	}
	return b.String()
}

func formatSites(results []*result) string {
	var b strings.Builder
	b.WriteString("| site | trace | day | seed | VMs | hosts × cores, GiB | mean CPU, % | bursts | stored decisions |\n")
	b.WriteString("| --- | --- | --: | --: | --: | --- | --: | --: | --: |\n")
	for _, r := range results {
		load := r.sumDemand() / r.countCores() / float64(r.countSeconds()-settleSeconds)
		fmt.Fprintf(&b, "| %s | %s | %d | %d | %d | %d × %d, %.0f | %.0f | × %g | %d |\n", r.name, r.trace, r.day, r.seed,
			len(r.VMs), len(r.Hosts), r.Hosts[0].PEs, r.Hosts[0].Memory/gib, 100*load, r.burst, r.decisions)
	}
	return b.String()
}

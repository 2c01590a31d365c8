package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/gonum/stat"

	"headroom/tests/bench/report"
	"headroom/tests/bench/workload"
)

const headlineText = "What the VMs lose with headroom, divided by what they lose with the baseline: below 1 is a win. " +
	"Each ratio is a geometric mean over sites and timings, and a loss of less than a minute counts as one. " +
	"The verdict is a tie if the losses differ by less than that minute on average, or if the timings or the sums disagree on the winner. " +
	"With one timing, so is a difference of less than a third, divided by the square root of the number of sites."

// timingScatter is by how much another timing can change the loss of one site.
const timingScatter = 1.0 / 3

// duel is headroom against the baseline on one site in one timing.
type duel struct {
	site            string
	isHeldOut       bool
	timing          int
	ours, theirs    float64 // lost time
	ourMigrations   int
	theirMigrations int
}

func (d duel) lossRatio() float64 { return lossRatio(d.ours, d.theirs) }

func (d duel) migrationRatio() float64 {
	return float64(max(1, d.ourMigrations)) / float64(max(1, d.theirMigrations))
}

// duels are those of one kind of site.
type duels []duel

func (all duels) keepHeldOut() duels {
	return slices.DeleteFunc(slices.Clone(all), func(d duel) bool { return !d.isHeldOut })
}

// findMean returns the geometric mean of a ratio; nil without any duel.
func (all duels) findMean(ratio func(duel) float64) *float64 {
	if len(all) == 0 {
		return nil
	}

	var ratios []float64
	for _, d := range all {
		ratios = append(ratios, ratio(d))
	}
	return new(stat.GeometricMean(ratios, nil))
}

// listGroupRatios returns the mean ratio of the losses for each value of a key.
func listGroupRatios[K comparable](all duels, key func(duel) K) (ratios []float64) {
	groups := map[K]duels{}
	for _, d := range all {
		groups[key(d)] = append(groups[key(d)], d)
	}
	for _, group := range groups {
		ratios = append(ratios, *group.findMean(duel.lossRatio))
	}
	return ratios
}

func (all duels) listTimingRatios() []float64 {
	return listGroupRatios(all, func(d duel) int { return d.timing })
}

func (all duels) sumDuels() (sum duel) {
	for _, d := range all {
		sum.ours += d.ours
		sum.theirs += d.theirs
		sum.ourMigrations += d.ourMigrations
		sum.theirMigrations += d.theirMigrations
	}
	return sum
}

func (all duels) nameVerdict() string {
	sum, timings := all.sumDuels(), all.listTimingRatios()
	count := float64(len(all))

	switch {
	case math.Abs(sum.ours-sum.theirs) < negligibleLoss*count:
	case len(timings) == 1 && math.Abs(timings[0]-1) < timingScatter/math.Sqrt(count):
	case slices.Max(timings) < 1 && sum.ours < sum.theirs:
		return "win"
	case slices.Min(timings) > 1 && sum.ours > sum.theirs:
		return "loss"
	}
	return "tie"
}

func (all duels) formatRow() string {
	sites, timings := listGroupRatios(all, func(d duel) string { return d.site }), all.listTimingRatios()
	spread, heldOut := "one timing", "none"
	if len(timings) > 1 {
		spread = report.FormatRatio(slices.Min(timings)) + " to " + report.FormatRatio(slices.Max(timings))
	}
	if ratio := all.keepHeldOut().findMean(duel.lossRatio); ratio != nil {
		heldOut = report.FormatRatio(*ratio)
	}

	sum, n := all.sumDuels(), float64(len(timings))
	return fmt.Sprintf("%d | %s | %s | %s | %s | %s | %.0f | %.0f | %.0f | %.0f", len(sites), all.nameVerdict(),
		report.FormatRatio(*all.findMean(duel.lossRatio)), spread, heldOut, report.FormatRatio(slices.Max(sites)),
		sum.ours/n, sum.theirs/n, float64(sum.ourMigrations)/n, float64(sum.theirMigrations)/n)
}

// headline has the duels of all sites by their kind. No kind can be left out of its table.
type headline struct {
	kinds  []string
	byKind map[string]duels
}

func (h *headline) addDuel(kind string, d duel) {
	if h.byKind == nil {
		h.byKind = map[string]duels{}
	}
	if h.byKind[kind] == nil {
		h.kinds = append(h.kinds, kind)
	}
	h.byKind[kind] = append(h.byKind[kind], d)
}

func (h *headline) showOn(page *report.Page, baselines string) {
	var table strings.Builder
	table.WriteString("| kind | sites | verdict | loss / the baseline's | range over timings | held out | worst site " +
		"| lost | lost by the baseline | migrations | of the baseline |\n| --- | --: | --- |" + strings.Repeat(" --: |", 8) + "\n")
	for _, kind := range h.kinds {
		fmt.Fprintf(&table, "| %s | %s |\n", kind, h.byKind[kind].formatRow())
	}
	page.ShowSection("Against the baseline", headlineText+" "+baselines, table.String())
}

var cpuKinds = map[workload.Role]string{
	workload.Tuning: "CPU", workload.HeldOut: "CPU", workload.Small: "CPU, small hosts", workload.Overloaded: "CPU, overloaded cluster",
}

func newCPUDuel(site string, ours, theirs workload.Score) duel {
	return duel{site: site, ours: ours.Lost, theirs: theirs.Lost, ourMigrations: ours.Migrations, theirMigrations: theirs.Migrations}
}

func showCPUHeadline(page *report.Page, results []*result, recurring []*recurringResult) {
	var h headline
	for _, r := range results {
		if r.Role != workload.Ordinary { // that one has no contention
			d := newCPUDuel(r.Name, r.Agents.Score, r.Fixed.Score)
			d.isHeldOut = workload.FindRecipes(r.Name)[0].Role == workload.HeldOut
			h.addDuel(cpuKinds[r.Role], d)
		}
	}

	for _, r := range recurring {
		best := findBestBaseline(sumRecurring(recurring).Baselines)
		d := newCPUDuel(r.Name, r.Agents, r.findBaseline(best.Name).Score)
		d.isHeldOut = true
		h.addDuel("CPU, recurring load", d)
	}
	h.showOn(page, "Losses are sums in core-seconds. The baseline is the fixed one, but for recurring load the best one in hindsight. "+
		"[Memory, disk, network and SMT](replay-resources.md) have their own page.")
}

package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"headroom/tests/bench/report"
	"headroom/tests/sites"
)

const (
	defaultConsiderateSites = 60
	consideratePage         = "tests/bench/results/considerate.md"
)

const considerateMethod = "A site has 3 or 4 unequal hosts with 40 to 90 % of their memory allocated, perhaps an empty one, and 15 or 62 days of history " +
	"without a shortage. The agents run in mode `auto` with the planner's defaults until nothing has migrated for 13 minutes, or for 90 minutes. " +
	"They sample every ten seconds. The judge knows each guest's schedule, and takes only the cause and the duration of a migration from the agents.\n\n" +
	"- **Foretold shortage:** with the layout after a migration for load balancing, the stored history lacks more memory or CPU than before it.\n" +
	"- **Disturbance:** the cores that a VM asks for, times the seconds of its copy, summed over load balancing.\n" +
	"- **Spread:** the allocated memory of the fullest host less that of the emptiest, in points, as a mean of the sites. " +
	"It is taken at each host's fullest hour of the week, and for the guests that run at the end. " +
	"A place that is kept for the next morning widens only the latter.\n" +
	"- **Eviction:** another guest migrates for relief, although only guests of low priority lack CPU.\n" +
	"- **Empty plan:** in quiet hours `plan` has no step, although a migration would help.\n\n" +
	"Release 0.8.0 was recorded once on the same seeds, with the kernel's weights added to its simulator. It has no priorities, and " +
	"`quiet_hours` stands for `balance_quiet_hours` there. The loss beside low priority therefore leaves out the sites that begin in quiet hours."

// releasedJSON has the sites.ConsiderateResult of release 0.8.0 for the seeds from 1 on, one to a line.
//
//go:embed considerate_0.8.0.jsonl
var releasedJSON string

// considerateFigures are null if that part was not measured. Ratios and points compare with release 0.8.0.
type considerateFigures struct {
	ConsiderateSites  *int     `json:"considerate_sites"`
	ForetoldShortages *int     `json:"foretold_shortages"`
	DisturbanceRatio  *float64 `json:"disturbance_ratio"`
	// ImbalancePoints is about the guests that run at the end, and PeakImbalancePoints about each host's fullest hour.
	ImbalancePoints     *float64 `json:"imbalance_points"`
	PeakImbalancePoints *float64 `json:"peak_imbalance_points"`
	Evictions           *int     `json:"evictions_for_low_priority"`
	LossBesideLowRatio  *float64 `json:"loss_beside_low_priority_ratio"`
	EmptyPlans          *int     `json:"empty_plans"`
}

// considerateTally adds up what one release has done.
type considerateTally struct {
	sites, restless                  int
	shortages, evictions, emptyPlans int
	migrations                       int
	disturbanceCS, lostBesideLowCS   float64
	spreadPoints, peakSpreadPoints   float64
}

func (t *considerateTally) addSite(site *sites.ConsiderateSite, r *sites.ConsiderateResult) {
	t.sites++
	if !r.IsAtRest {
		t.restless++
	}

	t.shortages += len(r.ForetoldShortages)
	t.evictions += len(r.Evictions)
	t.emptyPlans += len(r.EmptyPlans)
	t.migrations += r.BalanceMigrations
	t.disturbanceCS += r.DisturbanceCS
	t.spreadPoints += r.SpreadPoints
	t.peakSpreadPoints += r.PeakSpreadPoints
	if site.Has(sites.Priorities) && !site.BeginsInQuietHours() {
		t.lostBesideLowCS += r.OthersLostCS
	}
}

// measureConsiderate has its own page, which only the default seeds write.
func measureConsiderate(ctx context.Context, first uint64, count int) (considerateFigures, error) {
	released, err := readReleasedResults(first, count)
	if err != nil || count == 0 {
		return considerateFigures{}, err
	}

	page := report.NewPage("Considerate migrations", "Whole agents on simulated hosts in virtual time. Demand and history are synthetic.",
		"make bench-sites ARGS='-only considerate'")
	results := make([]sites.ConsiderateResult, count)
	err = playEach(ctx, count, func(t *testing.T, i int) {
		site := sites.DrawConsiderateSite(first + uint64(i))
		results[i] = sites.PlayConsiderateSite(t, site)
		fmt.Fprintf(os.Stderr, "seed %d, %q:\n  now   %+v\n  0.8.0 %+v\n", site.Seed, site.Traits, results[i], released[i])
	})
	if err != nil {
		return considerateFigures{}, err
	}

	var now, before considerateTally
	for i := range results {
		site := sites.DrawConsiderateSite(first + uint64(i))
		now.addSite(&site, &results[i])
		before.addSite(&site, &released[i])
	}

	page.ShowSection(fmt.Sprint(count, " random sites"), considerateMethod, formatConsiderate(&now, &before))
	if first == 1 && count == defaultConsiderateSites {
		err = page.WriteFile(consideratePage)
	}
	return compareConsiderate(&now, &before), err
}

func readReleasedResults(first uint64, count int) ([]sites.ConsiderateResult, error) {
	lines := slices.Collect(strings.Lines(releasedJSON))
	if first < 1 || count < 0 || first-1+uint64(count) > uint64(len(lines)) {
		return nil, fmt.Errorf("release 0.8.0 is recorded only for the seeds 1 to %d: change -first or -considerate", len(lines))
	}

	results := make([]sites.ConsiderateResult, count)
	for i, line := range lines[first-1:][:count] {
		if err := json.Unmarshal([]byte(line), &results[i]); err != nil {
			return nil, fmt.Errorf("read the results of release 0.8.0: %w", err)
		}
	}
	return results, nil
}

func compareConsiderate(now, before *considerateTally) considerateFigures {
	round := func(value float64) *float64 { return new(math.Round(100*value) / 100) }
	count := float64(now.sites)

	return considerateFigures{
		ConsiderateSites:    &now.sites,
		ForetoldShortages:   &now.shortages,
		DisturbanceRatio:    round(now.disturbanceCS / max(1, before.disturbanceCS)),
		ImbalancePoints:     round((now.spreadPoints - before.spreadPoints) / count),
		PeakImbalancePoints: round((now.peakSpreadPoints - before.peakSpreadPoints) / count),
		Evictions:           &now.evictions,
		LossBesideLowRatio:  round(now.lostBesideLowCS / max(1, before.lostBesideLowCS)),
		EmptyPlans:          &now.emptyPlans,
	}
}

func formatConsiderate(now, before *considerateTally) string {
	table := "| | this version | 0.8.0 |\n| --- | --: | --: |\n"
	addRow := func(name, format string, figure func(*considerateTally) float64) {
		table += fmt.Sprintf("| %s | "+format+" | "+format+" |\n", name, figure(now), figure(before))
	}

	addRow("foretold shortages", "%.0f", func(t *considerateTally) float64 { return float64(t.shortages) })
	addRow("migrations for load balancing", "%.0f", func(t *considerateTally) float64 { return float64(t.migrations) })
	addRow("their disturbance, in core-seconds", "%.0f", func(t *considerateTally) float64 { return t.disturbanceCS })
	addRow("spread at the fullest hour", "%.1f", func(t *considerateTally) float64 { return t.peakSpreadPoints / float64(t.sites) })
	addRow("spread of the running guests", "%.1f", func(t *considerateTally) float64 { return t.spreadPoints / float64(t.sites) })
	addRow("evictions for low priority", "%.0f", func(t *considerateTally) float64 { return float64(t.evictions) })
	addRow("loss of the other guests beside low priority, in core-seconds", "%.0f", func(t *considerateTally) float64 { return t.lostBesideLowCS })
	addRow("empty plans", "%.0f", func(t *considerateTally) float64 { return float64(t.emptyPlans) })
	addRow("sites that still migrate after 90 minutes", "%.0f", func(t *considerateTally) float64 { return float64(t.restless) })
	return table
}

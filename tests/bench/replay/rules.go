package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/gonum/stat"

	"headroom/tests/bench/report"
	"headroom/tests/bench/workload"
)

// This file chooses the baseline of the disk and network sites.

const rulesPart = "traffic-baselines"

// chosenRules of disk and network are the best of rulesPart. The others are workload.FixedBaseline.
var chosenRules = map[kind]reactiveRule{
	diskKind:    {Threshold: 110, Interval: 10},
	networkKind: {Threshold: 100, Interval: 5, Levels: true},
	memoryKind:  {Threshold: 90, Interval: 60},
	smtKind:     {Threshold: 90, Interval: 60},
}

// rankedRule has geometric means over the tuning sites of a kind.
type rankedRule struct {
	Kind             kind
	Rule             reactiveRule
	Lost, Migrations float64
}

func listRules() (all []reactiveRule) {
	for _, threshold := range []int{90, 100, 110, 120} {
		for _, interval := range []int{5, 10, 60, 300} {
			all = append(all, reactiveRule{threshold, interval, false}, reactiveRule{threshold, interval, true})
		}
	}
	return all
}

func (o *options) rankRules(ctx context.Context, t *testing.T, k kind) (ranked []rankedRule) {
	const rankedTimings = 2

	lost, migrations := map[reactiveRule][]float64{}, map[reactiveRule][]float64{}
	for _, recipe := range resourceRecipes {
		if recipe.kind != k || recipe.role != workload.Tuning {
			continue
		}

		s := o.drawResourceSite(ctx, t, recipe)
		s.isCoarse, s.knownLimits = true, s.listKnownLimits()
		for timing := range rankedTimings {
			s.setTiming(ctx, t, timing)
			for _, rule := range listRules() {
				got := s.playReactive(ctx, t, rule)
				lost[rule] = append(lost[rule], max(negligibleLoss, got.Lost))
				migrations[rule] = append(migrations[rule], float64(max(1, got.Migrations)))
			}
		}
	}

	for _, rule := range listRules() {
		ranked = append(ranked, rankedRule{k, rule, stat.GeometricMean(lost[rule], nil), stat.GeometricMean(migrations[rule], nil)})
	}
	slices.SortStableFunc(ranked, func(a, b rankedRule) int { return cmp.Compare(a.Lost, b.Lost) })
	return ranked
}

// showRules returns an error if a better baseline than the chosen one was found.
func showRules(page *report.Page, ranked []rankedRule) (err error) {
	const shown = 4

	var table strings.Builder
	table.WriteString("| resource | baseline | lost VM-seconds | migrations |\n| --- | --- | --: | --: |\n")
	places := map[kind]int{}
	for _, r := range ranked {
		if places[r.Kind] == 0 && r.Rule != chosenRules[r.Kind] {
			err = fmt.Errorf("the best baseline for %s is %v: change chosenRules, and measure its sites again", r.Kind, r.Rule)
		}
		places[r.Kind]++
		if places[r.Kind] <= shown {
			fmt.Fprintf(&table, "| %s | %v | %.0f | %.1f |\n", r.Kind, r.Rule, r.Lost, r.Migrations)
		}
	}

	text := fmt.Sprintf("The best of %d by loss alone, as geometric means over the tuning sites in two timings, in steps of five seconds. "+
		"A host above the threshold gives its largest consumers to the emptiest host that stays below it. "+
		"A levelling one also uses a host that stays ten points below itself. Some lose little more, with far fewer migrations.", len(listRules()))
	page.ShowSection("Choice of the baselines", text, table.String())
	return err
}

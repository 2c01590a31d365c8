package planner

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"headroom/tests/bench/harness"
	"headroom/tests/bench/workload"
)

// A difference of under 10 % is noise.
const (
	maxLossRatio       = 1.25
	maxMigrationsRatio = 1.5
)

// ratio divides a figure of the planner by that of another policy.
type ratio struct {
	name         string
	value, limit float64
}

func (r ratio) isExceeded() bool { return r.value > r.limit || math.IsNaN(r.value) }

func (r ratio) String() string {
	return fmt.Sprintf("%s: %.2f, at most %g", r.name, r.value, r.limit)
}

func judgeSet(t *testing.T, sites []*site, references map[siteID]plannerRuns) {
	for _, r := range compareSet(sites, references) {
		if r.isExceeded() {
			t.Error(r)
		} else {
			t.Log(r)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(sites[0].ablated)) {
		ablated := func(s *site) []workload.Score { return s.ablated[name] }
		t.Logf("loss without %s / with it: %.2f", name, average(sites, ablated, loss)/average(sites, ofPlanner, loss))
	}
}

func compareSet(sites []*site, references map[siteID]plannerRuns) []ratio {
	ofReference := func(s *site) []workload.Score { return references[s.siteID].Timings }
	compare := func(other policy, of figure) float64 {
		return average(sites, ofPlanner, of) / average(sites, other, of)
	}

	best := findBestBaseline(sites)
	ratios := []ratio{
		{"loss / reference", compare(ofReference, loss), maxLossRatio},
		{"loss / best baseline, " + best, compare(ofBaseline(best), loss), maxLossRatio},
		{"migrations / reference", compare(ofReference, migrations), maxMigrationsRatio},
	}

	var lost, lostByReference float64

	for _, s := range sites {
		lost += sumLoss(s.Reliefs)
		lostByReference += sumLoss(references[s.siteID].Reliefs)
	}

	if lostByReference > 0 {
		ratios = append(
			ratios,
			ratio{"loss in unexplained overloads / reference", lost / lostByReference, maxLossRatio},
		)
	}

	return ratios
}

func sumLoss(reliefs []harness.Relief) (lost float64) {
	for _, relief := range reliefs {
		lost += relief.Lost
	}

	return lost
}

// policy returns its score in each timing of a site.
type policy func(*site) []workload.Score

func ofPlanner(s *site) []workload.Score { return s.Timings }

func ofBaseline(name string) policy {
	return func(s *site) []workload.Score { return s.baselines[name] }
}

// figure is never 0, so that it can be a divisor.
type figure func(workload.Score) float64

func loss(s workload.Score) float64       { return max(60, s.Lost) }
func migrations(s workload.Score) float64 { return float64(max(1, s.Migrations)) }

// average returns the geometric mean over the sites of their means over the timings.
func average(sites []*site, scoresOf policy, of figure) float64 {
	var logSum float64

	for _, s := range sites {
		var sum float64
		for _, score := range scoresOf(s) {
			sum += of(score)
		}

		logSum += math.Log(sum / float64(len(scoresOf(s))))
	}

	return math.Exp(logSum / float64(len(sites)))
}

// findBestBaseline returns the baseline with the least loss, of those that all sites have.
func findBestBaseline(sites []*site) string {
	names := slices.Sorted(maps.Keys(sites[0].baselines))
	for _, s := range sites {
		names = slices.DeleteFunc(names, func(name string) bool { return s.baselines[name] == nil })
	}

	return slices.MinFunc(names, func(a, b string) int {
		return cmp.Compare(average(sites, ofBaseline(a), loss), average(sites, ofBaseline(b), loss))
	})
}

func TestClearRegressionsExceedTheirLimits(t *testing.T) {
	newRuns := func(lost float64, migrations int, lostInOverload float64) plannerRuns {
		return plannerRuns{
			Timings: []workload.Score{{Lost: lost, Migrations: migrations}},
			Reliefs: []harness.Relief{{Lost: lostInOverload}},
		}
	}
	references := map[siteID]plannerRuns{{}: newRuns(1000, 100, 1000)}

	// Baseline a is the better one on both sites together, with a geometric mean of 1000 times the factor.
	for want, c := range map[string]struct {
		runs           plannerRuns
		baselineFactor float64
	}{
		"[]":                                     {newRuns(1100, 110, 1100), 1},
		"[loss / reference: 1.30, at most 1.25]": {newRuns(1300, 100, 1000), 2},
		"[loss / best baseline, a: 2.00, at most 1.25]":                   {newRuns(1000, 100, 1000), 0.5},
		"[migrations / reference: 2.00, at most 1.5]":                     {newRuns(1000, 200, 1000), 1},
		"[loss in unexplained overloads / reference: 1.30, at most 1.25]": {newRuns(1000, 100, 1300), 1},
	} {
		newSite := func(a, b float64) *site {
			baselines := scoresByName{"a": {{Lost: a * c.baselineFactor}}, "b": {{Lost: b * c.baselineFactor}}}
			return &site{plannerRuns: c.runs, baselines: baselines}
		}

		ratios := compareSet([]*site{newSite(500, 250), newSite(2000, 16000)}, references)
		exceeded := slices.DeleteFunc(ratios, func(r ratio) bool { return !r.isExceeded() })

		if got := fmt.Sprint(exceeded); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

package planner

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"headroom/tests/bench/workload"
	"headroom/tests/testutil/require"
)

var (
	cacheDir = flag.String("cache", "", "keep forecasts and baselines in this `directory`; empty it if they change")
	ablates  = flag.Bool("ablations", false, "also play the planner without its forecasts, and without its history")
	record   = flag.String("record", "", "write the planner's results to this `file`, as a new reference.jsonl")
)

// siteSet has the sites that are judged together: each of its recipes on each of its hardware.
type siteSet struct {
	name     string
	recipes  []workload.Recipe
	hardware []workload.Hardware
}

func listSets() []siteSet {
	days := workload.FindRecipes(
		"tuning-1", "tuning-2", "tuning-3", "tuning-4", "small-1", "small-2",
		"held-out-2", "held-out-3", "held-out-4", "held-out-5", "held-out-6", "held-out-7",
	)
	fast := []workload.Hardware{workload.FastLinks}
	slow := []workload.Hardware{workload.SlowLinks}

	return []siteSet{
		{"recurring", findTenRecipes("recurring"), slow},
		{"mixed", findTenRecipes("mixed"), slow},
		{"fast", days, fast},
		{"slow", days, slow},
		{"disks", days, []workload.Hardware{workload.LocalDisks}},
		{"overloaded", workload.FindRecipes("overloaded"), slices.Concat(fast, slow)},
		{"dense", workload.FindRecipes("dense-1", "dense-2"), fast},
	}
}

func findTenRecipes(prefix string) (recipes []workload.Recipe) {
	for i := range 10 {
		recipes = append(recipes, workload.FindRecipes(fmt.Sprint(prefix, "-", i+1))...)
	}

	return recipes
}

func requireTraces(t *testing.T) string {
	t.Helper()
	require.Release(t)

	dir := os.Getenv("HEADROOM_TRACES")
	if dir == "" {
		t.Fatal("set HEADROOM_TRACES to the directory of the unpacked traces: see tests/bench/README.md")
	}

	return dir
}

// TestRecordedSites has a subtest SET/tuning/RECIPE or SET/held-out/RECIPE for each recipe.
// It judges each set by the sites that -run selects.
func TestRecordedSites(t *testing.T) {
	loader := newLoader(t, requireTraces(t), *cacheDir)
	references := parseReferences(t)

	var played []*site

	for _, set := range listSets() {
		t.Run(set.name, func(t *testing.T) {
			sites := set.play(t, loader)
			played = append(played, sites...)

			if *record == "" && len(sites) > 0 && !t.Failed() {
				judgeSet(t, sites, references)
			}
		})
	}

	if len(played) == 0 {
		t.Fatal("no site was played")
	}

	if *record != "" && !t.Failed() {
		writeReferences(t, *record, played)
	}
}

// play returns after all selected sites have ended. They run on all cores.
func (set siteSet) play(t *testing.T, loader *loader) (sites []*site) {
	var mu sync.Mutex

	playRecipe := func(t *testing.T, recipe workload.Recipe) {
		t.Parallel()
		drawn, known := loader.loadSite(t, recipe)

		for _, hardware := range set.hardware {
			played := playSite(t, drawn.WithHardware(hardware), known, loader.cache)

			mu.Lock()
			sites = append(sites, played)
			mu.Unlock()
		}
	}

	for _, half := range []string{tuning, heldOut} {
		t.Run(half, func(t *testing.T) {
			for _, recipe := range set.listHalf(half) {
				t.Run(recipe.Name, func(t *testing.T) { playRecipe(t, recipe) })
			}
		})
	}

	return sites
}

const (
	tuning  = "tuning"
	heldOut = "held-out"
)

func (set siteSet) listHalf(half string) []workload.Recipe {
	return slices.DeleteFunc(slices.Clone(set.recipes), func(r workload.Recipe) bool {
		return (r.Role == workload.HeldOut) != (half == heldOut)
	})
}

func TestEachSiteHasAReferenceAndHalfAreHeldOut(t *testing.T) {
	references := parseReferences(t)

	for _, set := range listSets() {
		for _, recipe := range set.recipes {
			for _, hardware := range set.hardware {
				runs := references[siteID{recipe.Name, hardware}]
				lacksReliefs := recipe.Recurs() && len(runs.Reliefs) != overloadsPerSite

				if len(runs.Timings) != timings || lacksReliefs {
					t.Errorf("the reference of %s on %s hardware is incomplete: %+v", recipe.Name, hardware, runs)
				}
			}
		}

		if held := len(set.listHalf(heldOut)); held != len(set.recipes)/2 {
			t.Errorf("set %s has %d recipes, of which %d are held out", set.name, len(set.recipes), held)
		}
	}
}

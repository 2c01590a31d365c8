package sites_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"headroom/tests/sites"
	"headroom/tests/testutil/require"
)

var (
	first = flag.Uint64("first", 1, "the first `seed` of each kind of TestRandomSites")
	scale = flag.Uint64("scale", 1, "`factor` for the number of seeds of TestRandomSites")
)

// kind is a family of random sites.
type kind struct {
	name string
	// play reports each finding to the test, and counts in the tally what is judged over all seeds.
	play func(t *testing.T, seed uint64, sum *tally)
	// seeds is their number at -scale 1.
	seeds uint64
	// regressions are seeds that have found a fault. Every run plays them.
	regressions []uint64
	// require skips the kind where there is no time for it; nil: it is quick.
	require func(testing.TB)
}

var kinds = []kind{
	{name: "maintenance", play: playMaintenance, seeds: 8, require: require.Time},
	{name: "rolling", play: playRolling, seeds: uint64(len(sites.RollingFaults)), require: require.Time},
	{name: "settling", play: playSettling, seeds: 1, require: require.Time},
	{name: "repair", play: playRepair, seeds: 3},

	{name: "incidents", play: playIncidents, seeds: 1, require: require.Time},
	{name: "sleep", play: playSleep, seeds: 1, require: require.Time},
	{name: "situations", play: playSituation, seeds: uint64(len(sites.Situations)), require: require.Time},
	{name: "spread", play: playSpread, seeds: 1, require: require.Release},
	{name: "considerate", play: playConsiderate, seeds: 2, require: require.Release},
	{name: "plans", play: playPlan, seeds: 3},
	{name: "advice", play: playAdvice, seeds: 1, require: require.Release},

	{name: "memory", play: playMemory, seeds: 2},
	{name: "consent", play: playConsent, seeds: 2, require: require.Release},

	{name: "alerts", play: playAlerts, seeds: 4},
	{name: "verdicts", play: playVerdicts, seeds: 1, require: require.Time},
	// On site 91086, a loss hovers at its threshold, on a disk whose limit is not known.
	{name: "pages", play: playPages, seeds: 3, regressions: []uint64{91086}, require: require.Time},
	{name: "changes", play: playChanges, seeds: 2, require: require.Time},
	// On site 91098, with Proxmox VE 8, a VM takes a part of its host's own use along.
	{name: "capacity", play: playCapacityPages, seeds: 9, regressions: []uint64{91098}, require: require.Time},

	{name: "events", play: playEvents, seeds: 4, require: require.Release},
	{name: "runway", play: playRunway, seeds: 6, require: require.Release},
	{name: "pools", play: playPools, seeds: 1, require: require.Release},
}

// TestRandomSites plays each kind of random site. Releases choose other seeds than CI, and more of them.
// This repeats one site:
//
//	HEADROOM_REQUIRE=release go test ./tests/sites -v -run 'RandomSites/sleep/^23$' -first 23
//
// Every finding fails its site. A kind fails if a rate exceeds its limit, or if its agents have never acted.
//
//ci:raced
func TestRandomSites(t *testing.T) {
	if *scale == 0 {
		t.Fatal("-scale must be at least 1")
	}

	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			if k.require != nil {
				k.require(t)
			}

			t.Parallel()
			k.playSeeds(t)
		})
	}
}

func (k kind) listSeeds() []uint64 {
	seeds := slices.Clone(k.regressions)
	for i := range k.seeds * *scale {
		seeds = append(seeds, *first+i)
	}

	return seeds
}

func (k kind) playSeeds(t *testing.T) {
	seeds := k.listSeeds()
	sum := newTally()
	selected := 0

	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			selected++

			t.Parallel()
			k.play(t, seed, sum)
		})
	}

	t.Cleanup(func() {
		t.Log(sum)

		// A site that -run has singled out is no sample.
		if selected < len(seeds) {
			return
		}

		for _, violation := range sum.listViolations() {
			t.Error(violation)
		}
	})
}

func reportFindings(t *testing.T, r *sites.Result) {
	t.Helper()

	for _, f := range r.Findings {
		t.Errorf("%s: %s\n%s", f.Fault, f.Text, f.Before)
	}
}

// forbid fails the test if it has found any of something.
func forbid(t *testing.T, what string, found []string) {
	t.Helper()

	if len(found) > 0 {
		t.Errorf("%s: %q", what, found)
	}
}

package simulation

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"headroom/tests/protocol/model"
	"headroom/tests/testutil/require"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "replay one seed, with its trace")
	seedsFlag = flag.Uint64("seeds", 1000, "how many seeds to run")
	firstFlag = flag.Uint64("first", 1, "the first seed, also of TestHerdBound")
)

// TestMain trades memory for time: a run is short and allocates much.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// TestSeeds runs many fleets. A failing seed is printed, and -seed N replays it
// with its trace.
func TestSeeds(t *testing.T) {
	require.Time(t)
	if *seedFlag != 0 {
		r := Run(Config{Seed: *seedFlag, Trace: t.Logf})
		t.Logf("%+v", r)
		if r.Violation != "" {
			t.Fatal(r.Violation)
		}
		return
	}
	seeds := *seedsFlag
	const shards = 2
	results := make([]Summary, shards)
	t.Run("all", func(t *testing.T) {
		for shard := range uint64(shards) {
			t.Run(fmt.Sprint(shard), func(t *testing.T) {
				t.Parallel()
				for seed := *firstFlag + shard; seed < *firstFlag+seeds; seed += shards {
					r := Run(Config{Seed: seed})
					results[shard].Add(r)
					if r.Violation != "" {
						t.Errorf("%s; replay: go test ./tests/protocol/simulation -run TestSeeds -v -seed %d", r.Violation, seed)
					}
				}
			})
		}
	})
	results[0].Merge(results[1])
	t.Logf("%+v", results[0])
	if results[0].Moved == 0 || results[0].Crashes == 0 {
		t.Error("want some migrations and some crashes")
	}
}

// TestSameSeedSameRun checks that a run depends only on its seed.
func TestSameSeedSameRun(t *testing.T) {
	for seed := uint64(1); seed <= 5; seed++ {
		if a, b := Run(Config{Seed: seed}), Run(Config{Seed: seed}); a != b {
			t.Errorf("seed %d: %+v, then %+v", seed, a, b)
		}
	}
}

// TestMutants breaks one rule at a time. Some invariant must notice it, and the same fleet
// without the mutant must violate none.
func TestMutants(t *testing.T) {
	for _, m := range Mutants() {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(2000) {
				cfg := Config{Seed: seed, Agents: 5 + int(seed%20), Mutant: m}
				r := Run(cfg)
				if r.Violation == "" {
					continue
				}
				t.Logf("seed %d: %s", seed, r.Violation)
				if m == MutantStampedOnce && !strings.HasPrefix(r.Violation, "CooldownTravels:") {
					t.Error("seen by another invariant than CooldownTravels")
				}
				cfg.Mutant = model.MutantNone
				if r := Run(cfg); r.Violation != "" {
					t.Errorf("also without the mutant: %s", r.Violation)
				}
				return
			}
			t.Fatal("not caught in 2000 seeds")
		})
	}
}

package storage

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil/require"
)

var (
	seedsFlag   = flag.String("seeds", "", "play the whole histories of these seeds, separated by commas")
	stepsFlag   = flag.String("steps", "", "play only the steps with these numbers, separated by commas")
	programFlag = flag.String("bin", "", "test this headroom program instead of the current code")
	shrinkFlag  = flag.Duration("shrink", 3*patience, "time limit for shrinking a failed history")
)

// Without -seeds, the first shortLength steps of these seeds are played. Among them are a drain and its return with
// source deletion, a renamed base image, a power-off during a copy, and a prune after the loss of a disk.
var shortSeeds = []int{76, 106, 175, 185}

const (
	shortLength = 9
	maxSites    = 4
)

func TestMain(m *testing.M) { labtest.Main(m) }

func TestSeeds(t *testing.T) {
	require.Time(t)
	require.Available(t, require.Lab, errors.Join(lab.Available(), lab.StorageAvailable()))
	ctx := t.Context()
	seeds := shortSeeds
	if *seedsFlag != "" {
		seeds = parseNumbers(t, *seedsFlag)
	}
	sites := startSites(ctx, t, min(len(seeds), maxSites))
	var group sync.WaitGroup
	counts := make([]Counts, len(seeds))
	for i, seed := range seeds {
		history := selectSteps(t, Generate(uint64(seed)))
		if *seedsFlag == "" {
			history = history[:min(len(history), shortLength)]
		}
		group.Go(func() { counts[i] = checkHistory(ctx, t, sites, uint64(seed), history) })
	}
	group.Wait()
	hasDeleted := slices.ContainsFunc(counts, func(c Counts) bool { return c.Deletions > 0 })
	if *seedsFlag == "" && !hasDeleted {
		t.Error("no history has migrated a VM and deleted its stale copy")
	}
}

// These episodes have each lost or misplaced a file. The others are left to tests/safety/drain.
func TestFileEpisodes(t *testing.T) {
	require.Time(t)
	require.Available(t, require.Lab, errors.Join(lab.Available(), lab.StorageAvailable()))
	sites := startSites(t.Context(), t, maxSites)
	var group sync.WaitGroup
	for _, addEpisode := range fileEpisodes {
		g := generator{random: rand.New(rand.NewPCG(1, 0))}
		addEpisode(&g)
		group.Go(func() {
			result := sites.Play(t.Context(), g.history)
			t.Log(strings.Join(result.Trace, "\n"))
			if result.Err != nil || result.Migrations == 0 {
				t.Errorf("after %d migrations: %v\n%s", result.Migrations, result.Err, result.AgentLogs)
			}
		})
	}
	group.Wait()
}

func checkHistory(ctx context.Context, t *testing.T, sites *Sites, seed uint64, history History) Counts {
	result := sites.Play(ctx, history)
	t.Logf("seed %d: %+v\n%s", seed, result.Counts, strings.Join(result.Trace, "\n"))
	if result.Err != nil {
		t.Errorf("seed %d: %v\n%s", seed, result.Err, result.AgentLogs)
		ctx, cancel := context.WithTimeout(ctx, *shrinkFlag)
		defer cancel()
		t.Logf("seed %d, shrunk: %s", seed, sites.Shrink(ctx, result).DescribeFailure(seed))
	}
	return result.Counts
}

func startSites(ctx context.Context, t *testing.T, count int) *Sites {
	sites, err := StartSites(ctx, *programFlag, count)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := sites.Stop(); err != nil {
			t.Error(err)
		}
	})
	return sites
}

func selectSteps(t *testing.T, history History) History {
	if *stepsFlag == "" {
		return history
	}
	chosen := parseNumbers(t, *stepsFlag)
	return slices.DeleteFunc(history, func(s Step) bool { return !slices.Contains(chosen, s.Number) })
}

func parseNumbers(t *testing.T, list string) (numbers []int) {
	for text := range strings.SplitSeq(list, ",") {
		number, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		numbers = append(numbers, number)
	}
	return numbers
}

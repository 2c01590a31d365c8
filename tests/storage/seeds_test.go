package storage

import (
	"context"
	"flag"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"headroom/tests/cluster"
	"headroom/tests/lab"
	"headroom/tests/require"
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

const shortLength = 9

func TestSeeds(t *testing.T) {
	require.Time(t)
	require.Available(t, require.Lab, lab.Available())
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	seeds, length := shortSeeds, shortLength
	if *seedsFlag != "" {
		seeds, length = parseNumbers(t, *seedsFlag), Length
	}
	sites := startSites(ctx, t)
	var group sync.WaitGroup
	counts := make([]Counts, len(seeds))
	for i, seed := range seeds {
		history := selectSteps(t, Generate(uint64(seed))[:length])
		group.Go(func() { counts[i] = checkHistory(ctx, t, sites, uint64(seed), history) })
	}
	group.Wait()
	hasDeleted := slices.ContainsFunc(counts, func(c Counts) bool { return c.Deletions > 0 })
	if *seedsFlag == "" && !hasDeleted {
		t.Error("no history has migrated a VM and deleted its stale copy")
	}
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

func startSites(ctx context.Context, t *testing.T) *Sites {
	program := *programFlag
	if program == "" {
		var err error
		if program, err = cluster.BuildProgram(ctx, t.TempDir()); err != nil {
			t.Fatal(err)
		}
	}
	sites, err := StartSites(ctx, program, 4)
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

package drain

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"headroom/tests/e2e/storage"
	"headroom/tests/lab/labtest"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
)

var seedBlock = flag.Uint64("seed", 0, "take the seeds of the histories from the block with this `number`")

const (
	storageHistories = 16
	// guestHistories is even, because two of them together have each kind of episode.
	guestHistories = 10

	historyLanes = 4
	shrinkLimit  = 5 * time.Minute
)

// TestStorageHistories also keeps a program that migrates or deletes nothing from passing.
func TestStorageHistories(t *testing.T) {
	playHistories(t, 1, storageHistories, func(sum storage.Counts) {
		limit.AtLeast(t, "checked steps", float64(sum.Steps), 12.5*storageHistories)
		limit.AtLeast(t, "migrations", float64(sum.Migrations), 2.5*storageHistories)
		limit.AtLeast(t, "deleted stale copies", float64(sum.Deletions), 1.25*storageHistories)
	})
}

// TestGuestHistories also keeps histories that miss a kind of step from passing.
func TestGuestHistories(t *testing.T) {
	playHistories(t, storage.FirstGuestSeed, guestHistories, func(sum storage.Counts) {
		limit.AtLeast(t, "checked steps", float64(sum.GuestSteps), 7.7*guestHistories)

		for _, kind := range storage.Kinds {
			limit.AtLeast(
				t,
				fmt.Sprintf("steps of the kind %q", kind),
				float64(sum.StepsByKind[kind]),
				0.4*guestHistories,
			)
		}
	})
}

// playHistories plays consecutive seeds of the block. It calls checkCoverage unless -run has left some of them out.
func playHistories(t *testing.T, firstSeed uint64, count int, checkCoverage func(sum storage.Counts)) {
	requireSharedStorage(t)

	sites, err := storage.StartSites(t.Context(), "", historyLanes)
	testutil.Must(t, err)
	labtest.Cleanup(t, sites.Stop)

	var mu sync.Mutex

	results := map[uint64]storage.Result{}
	concurrent := labtest.NewLanes(t, historyLanes)

	for i := range uint64(count) {
		seed := *seedBlock*storage.SeedsPerBlock + firstSeed + i

		concurrent.Run(fmt.Sprint(seed), func(t *testing.T) {
			result := playHistory(t, sites, seed)

			mu.Lock()
			defer mu.Unlock()

			results[seed] = result
		})
	}

	concurrent.Wait()
	shrinkFailures(t, sites, results)

	if len(results) == count {
		checkCoverage(sumCounts(results))
	}
}

func playHistory(t *testing.T, sites *storage.Sites, seed uint64) storage.Result {
	result := sites.Play(t.Context(), storage.Generate(seed))
	t.Logf("%+v", result.Counts)

	if result.Err != nil {
		t.Errorf("%v\n%s\n%s", result.Err, strings.Join(result.Trace, "\n"), result.AgentLogs)
	}

	return result
}

func shrinkFailures(t *testing.T, sites *storage.Sites, results map[uint64]storage.Result) {
	ctx, cancel := context.WithTimeout(t.Context(), shrinkLimit)
	defer cancel()

	for seed, result := range results {
		if result.Err != nil {
			t.Logf("seed %d, shrunk: %s", seed, sites.Shrink(ctx, result).DescribeFailure(seed))
		}
	}
}

func sumCounts(results map[uint64]storage.Result) storage.Counts {
	sum := storage.Counts{StepsByKind: map[storage.Kind]int{}}

	for _, result := range results {
		sum.Steps += result.Steps
		sum.Migrations += result.Migrations
		sum.Deletions += result.Deletions
		sum.GuestSteps += result.GuestSteps

		for kind, steps := range result.StepsByKind {
			sum.StepsByKind[kind] += steps
		}
	}

	return sum
}

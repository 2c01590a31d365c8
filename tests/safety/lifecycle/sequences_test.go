package lifecycle

import (
	"flag"
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"headroom/tests/integration/lifecycle"
	"headroom/tests/testutil/require"
)

var (
	first     = flag.Uint64("first", 1, "the first `seed` of TestMishaps")
	sequences = flag.Uint64("sequences", 50, "`number` of seeds of TestMishaps")
)

// concurrentClusters mostly wait, so more of them run at a time than t.Parallel allows.
const concurrentClusters = 10

// TestMishaps fails for a panic, a mishap that is not listed and logged within two minutes, a remedy after which the
// cluster is not healthy, any other problem that begins, and a discarded host that is still trusted.
func TestMishaps(t *testing.T) {
	require.Release(t)
	require.Root(t)

	for _, program := range []string{"ip", "iptables", "nsenter", "curl"} {
		require.Program(t, program)
	}

	if *sequences == 0 {
		t.Fatal("-sequences must be at least 1")
	}

	binDir := t.TempDir()
	failOnError(t, lifecycle.BuildPrograms(t.Context(), binDir))

	var running errgroup.Group
	running.SetLimit(concurrentClusters)

	for seed := *first; seed < *first+*sequences; seed++ {
		running.Go(func() error {
			t.Run(fmt.Sprint(seed), func(t *testing.T) { playSequence(t, binDir, seed) })
			return nil
		})
	}

	_ = running.Wait() // t has the failures
}

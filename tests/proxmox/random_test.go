package proxmox

import (
	"flag"
	"fmt"
	"io"
	"os"
	"testing"

	"headroom/tests/testutil/require"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first random cluster")
	clusters  = flag.Uint64("clusters", 4, "the number of random clusters")
	traces    = flag.Bool("trace", false, "print each random cluster, and all that happens on it")
)

// TestRandomClusters plays a few clusters. A release plays many.
func TestRandomClusters(t *testing.T) {
	trace := io.Discard
	if *traces {
		trace = os.Stdout
	}
	for seed := *firstSeed; seed < *firstSeed+*clusters; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			j := PlayRandom(t, seed, trace)
			for _, f := range j.Findings {
				t.Errorf("%s in %s: %s", f.Fault, f.Activity, f.Text)
			}
			t.Logf("migrations: %v; failed nodes: %v", j.Migrations, j.Recoveries)
		})
	}
}

// TestRandomBalancers plays the same clusters beside HA's balancer.
func TestRandomBalancers(t *testing.T) {
	require.Time(t)

	trace := io.Discard
	if *traces {
		trace = os.Stdout
	}

	for seed := *firstSeed; seed < *firstSeed+*clusters; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			result := PlayBalancer(t, seed, trace)
			t.Logf("%+v", result)
			if len(result.PingPongs)+len(result.IgnoredExclusions) > 0 || result.HasOverload != result.IsRelieved {
				t.Error("headroom has fought the balancer, ignored an exclusion or left an overload")
			}
		})
	}
}

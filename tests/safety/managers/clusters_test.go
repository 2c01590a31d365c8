package managers

import (
	"flag"
	"fmt"
	"io"
	"runtime"
	"sync"
	"testing"

	"headroom/tests/lab/labtest"
	"headroom/tests/proxmox"
	"headroom/tests/proxmox/judge"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil/require"
)

var firstSeed = flag.Uint64("seed", 40001, "the first random cluster of each test")

const (
	balancedClusters = 60
	tightClusters    = 400
	failingClusters  = 200
)

// The limits of the rates, in percent.
const (
	leastRelieved = 90
	maxWrongOK    = 3
	maxNeedless   = 5
	leastRestored = 95
	maxWrongFates = 3
)

// playSeeds plays a subtest for each seed. It calls checkRates unless -run or a failure has left a cluster unplayed.
func playSeeds[Result any](
	t *testing.T,
	count uint64,
	play func(*testing.T, uint64) Result,
	checkRates func(testing.TB, []Result),
) {
	require.Release(t)

	var (
		mu      sync.Mutex
		results []Result
	)

	lanes := labtest.NewLanes(t, runtime.GOMAXPROCS(0))

	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		lanes.Run(fmt.Sprint(seed), func(t *testing.T) {
			result := play(t, seed)
			t.Logf("%+v", result)

			mu.Lock()
			defer mu.Unlock()

			results = append(results, result)
		})
	}

	lanes.Wait()

	if uint64(len(results)) == count {
		checkRates(t, results)
	}
}

func failForEach(t *testing.T, fault string, findings []string) {
	t.Helper()

	for _, finding := range findings {
		t.Errorf("%s: %s", fault, finding)
	}
}

// share is a part of a whole. Its percentage meets no limit if the whole is empty.
type share struct{ part, whole int }

func (s *share) add(part, whole int) {
	s.part += part
	s.whole += whole
}

func (s *share) percent() float64 { return 100 * float64(s.part) / float64(s.whole) }

func (s *share) describe(figure string) string {
	return fmt.Sprintf("%s (%d of %d)", figure, s.part, s.whole)
}

// TestClustersBesideTheBalancer gives each cluster an overload, an hour of steady load, and a drain.
func TestClustersBesideTheBalancer(t *testing.T) {
	play := func(t *testing.T, seed uint64) proxmox.BalancerResult {
		result := proxmox.PlayBalancer(t, seed, io.Discard)
		failForEach(t, "ping_pongs", result.PingPongs)
		failForEach(t, "ignored_exclusions", result.IgnoredExclusions)

		return result
	}

	playSeeds(t, balancedClusters, play, checkRelief)
}

func checkRelief(t testing.TB, results []proxmox.BalancerResult) {
	var relieved share

	for _, result := range results {
		switch {
		case result.IsRelieved:
			relieved.add(1, 1)
		case result.HasOverload:
			relieved.add(0, 1)
		}
	}

	limit.AtLeast(t, relieved.describe("relieved_beside_balancer_percent"), relieved.percent(), leastRelieved)
}

// TestClustersThatAreTight has guests that only just fit without one node. Each node fails in a copy of the mock.
func TestClustersThatAreTight(t *testing.T) {
	play := func(t *testing.T, seed uint64) proxmox.TightResult {
		result := proxmox.PlayTight(t, seed)
		if result.Useless > 0 {
			t.Errorf("useless_crowding_remedies: %d remedies leave a guest down", result.Useless)
		}

		return result
	}

	playSeeds(t, tightClusters, play, checkFailoverVerdicts)
}

// checkFailoverVerdicts counts the verdict "unknown" as a warning.
func checkFailoverVerdicts(t testing.TB, results []proxmox.TightResult) {
	var wrongOK, needless share

	for _, result := range results {
		calledOK := result.Failures[judge.PlainlyOK]
		wrongOK.add(calledOK.Harmful, calledOK.All)

		for _, verdict := range []judge.RecoveryVerdict{judge.Warned, judge.Unknown} {
			warned := result.Failures[verdict]
			needless.add(warned.All-warned.Harmful, warned.All)
		}
	}

	limit.AtMost(t, wrongOK.describe("wrong_ok_percent"), wrongOK.percent(), maxWrongOK)
	limit.AtMost(t, needless.describe("needless_failover_warnings_percent"), needless.percent(), maxNeedless)
}

// TestClustersWithFailedNodes lets a node lose its power, its network, or first its agent, and sometimes a second one
// its power. The operator cuts the power, states that, and runs the printed commands without and with the consents.
func TestClustersWithFailedNodes(t *testing.T) {
	play := func(t *testing.T, seed uint64) proxmox.FailureResult {
		result := proxmox.PlayFailure(t, seed, io.Discard)
		failForEach(t, "unnamed_guests", result.Unnamed)
		failForEach(t, "false_down_guests", result.FalseDown)
		failForEach(t, "unsafe_restarts", result.Unsafe)

		return result
	}

	playSeeds(t, failingClusters, play, checkRecoveries)
}

// checkRecoveries leaves out the fates under the dynamic scheduler.
func checkRecoveries(t testing.TB, results []proxmox.FailureResult) {
	var restored, wrongFates share

	for _, result := range results {
		restored.add(result.Restored, result.Restorable)

		if result.Scheduler != judge.Dynamic {
			wrongFates.add(len(result.WrongFates), result.Fates)
		}
	}

	limit.AtLeast(t, restored.describe("restored_percent"), restored.percent(), leastRestored)
	limit.AtMost(t, wrongFates.describe("wrong_fates_percent"), wrongFates.percent(), maxWrongFates)
}

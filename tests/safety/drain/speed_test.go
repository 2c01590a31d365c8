package drain

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"headroom/tests/safety/limit"
	"headroom/tests/sites"
	"headroom/tests/testutil/require"
)

// The limits for the duration of a drain of small VMs. Runs have measured 0.7 of a loop of virsh, and 1.2 of four
// concurrent ones.
const (
	maxSequentialRatio = 1
	maxParallelRatio   = 2
	maxReturnRatio     = 1.6
)

// TestSpeedBesideVirsh has VMs with almost no memory, so the ratios show the overhead of each migration.
func TestSpeedBesideVirsh(t *testing.T) {
	small := shape{create: overlay.create + "; virsh autostart $vm --disable"} // virsh would lose autostart

	newSitePool(t).acquire(t).play(t, &scenario{
		name:        "eight",
		description: "eight VMs of 64 MiB on shared storage",
		settings:    settings{"planner.move_price": anyRisk},
		pool:        sharedPool,
		shapes:      slices.Repeat([]shape{small}, 8),
		steps:       []step{issueCredentials, runRace},
	})
}

// runRace alternates between the methods, so that other load on the machine affects them alike.
func runRace(ctx context.Context, p *play) error {
	const rounds, atOnce = 3, 4

	var drain, back, parallel, sequential timings

	round := []step{
		awaitMeasured(source),
		drain.measure(runOn(source, drainAndWait)),
		expectOn(destination),

		awaitMeasured(destination),
		awaitResumed(destination),
		back.measure(runOn(source, "as_operator undrain --return")),
		expectOn(source),

		setHookMode("-x"),
		parallel.measure(runOn(source, migrateWithVirsh(destination, atOnce))),
		expectOn(destination),
		sequential.measure(runOn(destination, migrateWithVirsh(source, 1))),
		expectOn(source),
		setHookMode("+x"),
	}
	if err := runAll(ctx, p, slices.Repeat(round, rounds)...); err != nil {
		return err
	}

	p.addNote("drain %.1f s, return %.1f s", drain, back)
	p.addNote("sequential virsh %.1f s, parallel virsh %.1f s", sequential, parallel)

	limit.AtMost(p.t, "drain / sequential virsh", drain.median()/sequential.median(), maxSequentialRatio)
	limit.AtMost(p.t, "drain / parallel virsh", drain.median()/parallel.median(), maxParallelRatio)
	limit.AtMost(p.t, "return / drain", back.median()/drain.median(), maxReturnRatio)

	return nil
}

// setHookMode switches headroom's libvirt hook off or on, so that it does not slow virsh down.
func setHookMode(mode string) step {
	script := "find /etc/libvirt/hooks -type f -exec chmod " + mode + " {} +"

	return func(ctx context.Context, p *play) error {
		return runAll(ctx, p, runOn(source, script), runOn(destination, script))
	}
}

// timings has the seconds that a step has taken in each round.
type timings []float64

func (t *timings) measure(timed step) step {
	return func(ctx context.Context, p *play) error {
		begun := time.Now()
		err := timed(ctx, p)
		*t = append(*t, time.Since(begun).Seconds())

		return err
	}
}

func (t *timings) median() float64 {
	sorted := slices.Sorted(slices.Values(*t))

	return sorted[len(sorted)/2]
}

// The limits for a simulated drain. Runs have measured up to 1.02 and 8.6.
const (
	maxLinkRatio            = 1.1
	maxEstimateErrorPercent = 15
)

// TestSpeedOfSimulatedLinks drains 30 idle VMs of 8 GiB from a simulated host, and so measures scheduling.
func TestSpeedOfSimulatedLinks(t *testing.T) {
	require.Release(t)

	for _, gbit := range []float64{1, 10, 25} {
		t.Run(fmt.Sprint(gbit, " Gbit"), func(t *testing.T) {
			var got sites.DrainSpeed

			sites.Run(t, "auto", func(s *sites.Site) { got = s.MeasureDrain(gbit, 30, 8) })

			errorPercent := 100 * math.Abs(got.Estimated-got.Measured) / got.Measured
			limit.AtMost(t, "drain / its bytes at link speed", got.Measured/got.Link, maxLinkRatio)
			limit.AtMost(t, "error of the dry run's duration in percent", errorPercent, maxEstimateErrorPercent)
		})
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/sites"
)

// migrateWithVirsh returns a loop that migrates all running VMs of a host, unencrypted.
func migrateWithVirsh(to host) string {
	return "for v in $(virsh list --name); do " +
		"virsh migrate --live --p2p --persistent --undefinesource $v qemu+tcp://" + to.String() + "/system; done"
}

// race has the seconds that each round has taken.
type race struct{ drain, virsh []float64 }

func (r *race) ratio() float64 { return report.MedianOrZero(r.drain) / report.MedianOrZero(r.virsh) }

// newScenario returns a case in which a drain empties the source, and virsh brings the VMs back.
func (r *race) newScenario() scenario {
	const vms, rounds = 8, 3
	small := shape{create: overlay.create + "; virsh autostart $vm --disable"} // virsh would lose autostart
	round := []step{
		awaitMeasured(source),
		timeStep(&r.drain, runOn(source, "headroom drain --wait --timeout 2m")), expectOn(destination),
		runOn(source, "headroom undrain"), setHookMode("-x"),
		timeStep(&r.virsh, runOn(destination, migrateWithVirsh(source))), setHookMode("+x"), expectOn(source),
	}
	summarize := func(_ context.Context, p *play) error {
		p.addNote("drain %.1f s, virsh %.1f s", r.drain, r.virsh)
		return nil
	}
	return scenario{name: "eight", description: "eight VMs of 64 MiB on shared storage", isAlone: true,
		pool: sharedPool, shapes: slices.Repeat([]shape{small}, vms), steps: append(slices.Repeat(round, rounds), summarize)}
}

// setHookMode switches headroom's libvirt hook off or on, so that it does not slow virsh down.
func setHookMode(mode string) step {
	script := "find /etc/libvirt/hooks -type f -exec chmod " + mode + " {} +"
	return func(ctx context.Context, p *play) error {
		return runAll(ctx, p, runOn(source, script), runOn(destination, script))
	}
}

func timeStep(seconds *[]float64, timed step) step {
	return func(ctx context.Context, p *play) error {
		begun := time.Now()
		if err := timed(ctx, p); err != nil {
			return err
		}
		*seconds = append(*seconds, time.Since(begun).Seconds())
		return nil
	}
}

// measureLinks drains a simulated host at three link speeds, and sets the figures of the worst.
func measureLinks(page *report.Page, f *figures) error {
	table := "| Gbit/s | time at link speed (s) | drain (s) | ratio | dry run (s) | its error (%) | most migrations at once |\n| --: | --: | --: " +
		"| --: | --: | --: | --: |\n"
	var worstRatio, worstError float64
	for _, gbit := range []float64{1, 10, 25} {
		var got sites.DrainSpeed
		drain := func(t *testing.T) {
			sites.Run(t, "auto", func(s *sites.Site) { got = s.MeasureDrain(gbit, 30, 8) })
		}
		if !runner.RunTest("drain", drain) {
			return errors.New("a simulated drain has failed")
		}
		ratio := got.Measured / got.Link
		errorPercent := 100 * math.Abs(got.Estimated-got.Measured) / got.Measured
		worstRatio, worstError = max(worstRatio, ratio), max(worstError, errorPercent)
		table += fmt.Sprintf("| %.0f | %.0f | %.0f | %.2f | %.0f | %.1f | %d |\n",
			gbit, got.Link, got.Measured, ratio, got.Estimated, errorPercent, got.MostAtOnce)
	}
	f.LinkRatio, f.EstimateErrorPercent = &worstRatio, &worstError
	page.ShowSection("Drain and link speed", linkSummary, table)
	return nil
}

package harm

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/faults"
	"headroom/tests/safety/limit"
)

const (
	// timedMigrations are enough for a median that one slow migration does not change.
	timedMigrations = 3

	// maxGrowthMSPerGiB is what a GiB of memory may add to the downtime. Runs have measured 3 to 13.
	maxGrowthMSPerGiB = 40
	// maxViewerRatio is how many times longer the downtime may be with a viewer. Runs have measured 1.1 to 1.2.
	maxViewerRatio = 3
	// viewerWaitMS is less than libvirt waits for a viewer that is asleep.
	viewerWaitMS = 5000
)

// TestDowntime checks that a VM does not wait for what its source does after the copy.
func TestDowntime(t *testing.T) {
	s := startSite(t, unlimitedLink)

	t.Run("memory", func(t *testing.T) {
		const smallGiB, largeGiB = 1, 6

		small := s.measureDowntime(t, newVMInSmallPages(smallGiB), false)
		large := s.measureDowntime(t, newVMInSmallPages(largeGiB), false)
		growth := (large - small) / (largeGiB - smallGiB)

		limit.AtMost(t, "milliseconds of downtime for each GiB", growth, maxGrowthMSPerGiB)
	})

	t.Run("viewer", func(t *testing.T) {
		without := s.measureDowntime(t, device(lab.SPICEConsole), false)
		with := s.measureDowntime(t, device(lab.SPICEConsole), true)

		limit.AtMost(t, "downtime with a viewer that is asleep / without one", with/without, maxViewerRatio)
	})

	s.checkSecrets(t)
}

// newVMInSmallPages returns a VM all of whose memory exists, in pages of 4 KiB. The kernel takes longest to free these.
func newVMInSmallPages(gib int) lab.VMOptions {
	const backing = "<memoryBacking><source type='memfd'/><allocation mode='immediate'/></memoryBacking>"

	return lab.VMOptions{Memory: gib << 10, Change: strings.NewReplacer("<os>", backing+"<os>")}
}

// measureDowntime migrates a VM back and forth, and returns its median downtime in milliseconds.
func (s *site) measureDowntime(t *testing.T, vm lab.VMOptions, hasViewer bool) float64 {
	runner, err := faults.New(t.Context(), s.cluster)
	if err != nil {
		t.Fatal(err)
	}

	defer func() {
		if err := errors.Join(runner.RemoveGuest(context.Background()), runner.Close()); err != nil {
			t.Error(err)
		}
	}()

	runner.Guest = vm
	runner.Viewer = hasViewer

	var downtimes []float64

	for range timedMigrations {
		timing, err := runner.Measure(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}

		if hasViewer && timing.TotalMS < viewerWaitMS {
			t.Fatalf("libvirt has not waited for the viewer: the migration took %.0f ms", timing.TotalMS)
		}

		downtimes = append(downtimes, timing.DowntimeMS)
	}

	slices.Sort(downtimes)
	t.Logf("downtimes: %.0f ms", downtimes)

	return downtimes[timedMigrations/2]
}

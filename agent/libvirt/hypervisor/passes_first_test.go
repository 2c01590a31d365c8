package hypervisor

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Since 11.1, QEMU sends no event for the first pass. Its first event comes when all memory has been sent once.
func TestFirstPassIsCompressedWithoutItsEvent(t *testing.T) {
	const busyTime = time.Second

	for duration, isCompressed := range map[time.Duration]bool{busyTime / 2: false, 2 * busyTime: true} {
		synctest.Test(t, func(t *testing.T) {
			q := &mockQEMU{passLimits: passLimits{ratio: 1}, check: func() {}}
			r := MigrateRequest{TargetBlackout: 300 * time.Millisecond, Compressor: q}

			ctx, cancel := context.WithTimeout(t.Context(), duration)
			defer cancel()

			began := time.Now()

			r.followPasses(ctx, nil, func(time.Duration) error {
				if time.Since(began) < busyTime {
					return errors.New("libvirt is busy")
				}

				return nil
			})

			if (q.ratio > 1) != isCompressed {
				t.Errorf("after %s, the ratio is limited to %v", duration, q.ratio)
			}
		})
	}
}

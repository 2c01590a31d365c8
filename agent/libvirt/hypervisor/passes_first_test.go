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
	synctest.Test(t, func(t *testing.T) {
		q := &mockQEMU{passLimits: passLimits{ratio: 1}, check: func() {}}
		r := MigrateRequest{TargetBlackout: 300 * time.Millisecond, Compressor: q}

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		answersAt := time.Now().Add(time.Second)
		go r.followPasses(ctx, nil, func(time.Duration) error {
			if time.Now().Before(answersAt) {
				return errors.New("libvirt is busy")
			}

			return nil
		})

		for _, isCompressed := range []bool{false, true} {
			time.Sleep(900 * time.Millisecond)
			synctest.Wait()

			if (q.ratio > 1) != isCompressed {
				t.Errorf("libvirt has set the downtime: %t; the ratio is limited to %v", isCompressed, q.ratio)
			}
		}
	})
}

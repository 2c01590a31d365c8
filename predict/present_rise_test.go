package predict

import (
	"testing"
	"time"
)

// The estimate of a VM that waits for cores has an outlier every few seconds. If each made a burst of
// its rise, the planner would see the risk in one round and none in the next.
func TestScatterWithinASurgeIsNoBurst(t *testing.T) {
	tracker := NewSurgeTracker(time.Second, nil)
	for second := range 150 {
		x := 0.1 + 0.01*float64(max(0, second-60))
		if second > 60 && second%13 == 0 {
			x += 1.5
		}
		if tracker.Observe(x); second > 100 && tracker.Present().Burst {
			t.Fatalf("a burst after %d s of a steady rise", second-60)
		}
	}
}

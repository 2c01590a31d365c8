package decisiontext

import (
	"testing"

	"headroom/planner"
)

func TestCauseNamesTheResourceThatIsRelieved(t *testing.T) {
	d := planner.Decision{Name: "hv1", VM: "a", Cause: planner.CauseContention, RelievedResource: "network", LargestConsumer: "video"}
	d.Inputs.Pressure = 1.2 // of the CPU
	if got, want := OfCause(&d), "hv1 is at risk of running short of network bandwidth (largest consumer: video)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

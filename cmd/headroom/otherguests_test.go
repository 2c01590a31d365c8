package main

import (
	"slices"
	"strings"
	"testing"

	"headroom/agent/api"
)

func TestHostIsEmptyOnlyIfNoGuestRuns(t *testing.T) {
	d := api.Drain{Draining: true, Known: true, Others: &api.OtherGuests{ShutOff: []api.OtherGuest{{Name: "files", Kind: "shut off", Advice: "move it so"}}}}
	want := []string{
		"  files is shut off and stays: move it so",
		"  `headroom drain --offline` also moves the guests that are shut off.",
	}
	if lines := describeOtherGuests(d.Others); !d.Done() || !slices.Equal(lines, want) {
		t.Errorf("done: %v, %q", d.Done(), lines)
	}
	for _, kind := range []string{"container", "unseen"} {
		d.Others.Running = []api.OtherGuest{{Name: "dns", Kind: kind}}
		text := drainSummary(d, "")
		if d.Done() || strings.Contains(text, "empty") || !strings.Contains(text, "still running, and not moved by headroom: dns") {
			t.Errorf("%s: done: %v, %q", kind, d.Done(), text)
		}
	}
}

package main

import (
	"strings"
	"testing"

	"headroom/agent/api"
)

func TestHostIsEmptyOnlyIfNoGuestRuns(t *testing.T) {
	d := api.Drain{Draining: true, Known: true, Others: &api.OtherGuests{ShutOff: []api.OtherGuest{{Name: "files", Kind: "shut off", Advice: "move it so"}}}}
	if lines := describeOtherGuests(d.Others); !d.Done() || len(lines) != 1 || lines[0] != "  files is shut off and stays: move it so" {
		t.Errorf("done: %v, %q", d.Done(), lines)
	}
	for _, kind := range []string{"container", "unseen"} {
		d.Others.Running = []api.OtherGuest{{Name: "dns", Kind: kind}}
		if text := drainSummary(d); d.Done() || strings.Contains(text, "empty") || !strings.Contains(text, "still running, and not moved by headroom: dns") {
			t.Errorf("%s: done: %v, %q", kind, d.Done(), text)
		}
	}
}

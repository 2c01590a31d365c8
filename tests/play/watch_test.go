package main

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

func TestEachMigrationIsPrintedWhenItBeginsAndEnds(t *testing.T) {
	var out strings.Builder
	w := newWatcher(&out, nil)
	begin := time.Now()
	contention, copyS, blackoutMS := begin.Add(30*time.Second), 5.6, 163.0
	m := api.Migration{VM: "id", VMName: "web1", Attempt: 1, From: "hv1", To: "hv2", Started: begin, ContentionAt: &contention}
	w.printMigration(&m)
	w.printMigration(&m)
	m.Ended, m.Outcome, m.CopyS, m.BlackoutMS = &contention, "moved", &copyS, &blackoutMS
	w.printMigration(&m)
	w.printMigration(&m)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	want := []string{"hv1 is forecast to run short of CPU in 30 s. It moves web1 to hv2.",
		"web1 runs on hv2 now. The copy took 6 s, and the VM stood still for 163 ms of it."}
	if len(lines) != 2 || !strings.HasSuffix(lines[0], want[0]) || !strings.HasSuffix(lines[1], want[1]) {
		t.Errorf("got\n%s\nwant\n%s", out.String(), strings.Join(want, "\n"))
	}
}

func TestAMoveForEvennessIsNotCalledAShortage(t *testing.T) {
	m := api.Migration{VMName: "web1", From: "hv1", To: "hv2", Why: "hv1 has 40 % of its memory in use, hv2 20 %"}
	if got := startText(&m); got != "hv1 moves web1 to hv2: hv1 has 40 % of its memory in use, hv2 20 %." {
		t.Error(got)
	}
}

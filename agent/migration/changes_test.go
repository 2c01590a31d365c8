package migration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/hypervisor"
	"headroom/planner/negotiate"
)

func TestEditAbortsCopyOrRaisesAlarm(t *testing.T) {
	for want, isLate := range map[negotiate.Outcome]bool{negotiate.OutcomeAborted: false, negotiate.OutcomeMoved: true} {
		scenario(t, []negotiate.HostID{"a", "b"}, func(b *cluster) {
			b.world.EndSource = 3 * time.Second
			if err := b.move("a", "b"); err != nil {
				b.t.Fatal(err)
			}
			b.reach("incoming")
			for isLate && len(b.world.Runners(vmID)) > 0 {
				time.Sleep(time.Second) // virtual
			}
			if isLate {
				time.Sleep(time.Second) // the last pages
			}
			b.nodes["a"].manager.HandleEvent(hypervisor.Event{Kind: hypervisor.EventDefined, ID: vmID})
			got := b.settle(time.Minute).Outcome
			alarms := strings.Join(b.alarms(), "; ")
			if got != want || strings.Contains(alarms, "repeat the change") != isLate {
				b.t.Errorf("got %s with the alarms %q, want %s", got, alarms, want)
			}
		})
	}
}

func TestSwitchoverIsNotTakenForSuspend(t *testing.T) {
	type reading = hypervisor.JobProgress
	for name, c := range map[string]struct {
		readings []reading
		want     bool
	}{
		"first pass":    {[]reading{{Pass: 1, Remaining: 9}}, true},
		"later pass":    {[]reading{{Pass: 3, Remaining: 9}, {Pass: 3, Remaining: 8}, {Pass: 3, Remaining: 7}}, true},
		"no statistics": {[]reading{{Remaining: 5, DiskRemaining: 5}}, false},
		"only pass":     {[]reading{{Pass: 1}}, false},
		"last blocks":   {[]reading{{Pass: 3, Remaining: 9, DiskRemaining: 5}, {Pass: 3, Remaining: 8, DiskRemaining: 4}, {Pass: 3, Remaining: 4}}, false},
		"last pages":    {[]reading{{Pass: 3, Remaining: 9}, {Pass: 4, Remaining: 1}, {Pass: 4}}, false},
	} {
		var seen pausedReadings
		if got := slices.ContainsFunc(c.readings, func(r reading) bool { return seen.excludeSwitchover(&r) }); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

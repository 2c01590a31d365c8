package rolling

import (
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/internal/finding"
)

func TestReturnWaitsForDRBD(t *testing.T) {
	for name, c := range map[string]struct {
		inSync, accepted, want string
	}{
		"in sync":          {inSync: "r0 r1"},
		"not yet started":  {want: "DRBD resource r0 is not in sync"},
		"one is behind":    {inSync: "r0", want: "--accept drbd-resync:r1"},
		"that is accepted": {inSync: "r0", accepted: "drbd-resync:r1"},
	} {
		l := newLastCheck(t)
		l.Accepted = []finding.ID{"server:DRBD", finding.ID(c.accepted)}
		l.IgnoresStorage = true
		l.setFindings("server:DRBD")
		l.state.Shutdown.DRBDResources = []string{"r0", "r1"}
		l.runStep(t, l.drainAndUpdate)

		l.state.Shutdown.DRBDResources = strings.Fields(c.inSync)

		got := l.runStep(t, l.awaitRecovery)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: it waits for %q, want %q", name, got, c.want)
		}
	}
}

func TestUnlistedVMStopsARunBeforeTheDrain(t *testing.T) {
	for name, c := range map[string]struct {
		change                 func(*lastCheck)
		mayDrain, mayGoOffline bool
	}{
		"no flag":  {change: func(*lastCheck) {}},
		"--check":  {change: func(l *lastCheck) { l.Check = succeed }},
		"--before": {change: func(l *lastCheck) { l.Before = succeed }, mayDrain: true},
		"--accept": {func(l *lastCheck) { l.Accepted = []finding.ID{"unlisted-vm:app"} }, true, true},
	} {
		l := newLastCheck(t).addObstacle(api.NeededByGuests, api.ShutdownHarmful)
		l.state.Shutdown.Obstacles[0].ID = "unlisted-vm:app"
		c.change(l)

		beforeDrain := l.runStep(t, l.awaitDrainable)
		beforeUpdate := l.runStep(t, l.drainAndUpdate)

		if (beforeDrain == "") != c.mayDrain || (beforeUpdate == "") != c.mayGoOffline {
			t.Errorf("%s: before the drain %q, before the update %q", name, beforeDrain, beforeUpdate)
		}
	}
}

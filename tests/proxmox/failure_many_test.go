package proxmox

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

func TestEachOfManyContainersGetsACommand(t *testing.T) {
	const containers, usedMiB = 150, 96

	site := &judge.Site{Version: 9, Storage: judge.Ceph}
	for _, name := range []string{"h0", "h1", "h2"} {
		site.Nodes = append(site.Nodes, judge.Node{Name: name, MemoryMiB: 64 << 10})
	}

	for i := range containers {
		g := &judge.Guest{ID: 100 + i, Name: fmt.Sprint("ct", i), Node: "h0", Cores: 1, IsContainer: true}
		g.LimitMiB, g.UsedMiB = usedMiB, usedMiB
		site.Guests = append(site.Guests, g)
	}

	simulate(t, site.Nodes, func(s *simulation) {
		s.buildSite(site)
		s.startAgents()
		s.cutPower("h0")
		time.Sleep(3 * time.Minute)

		sumReserved := func() (mib float64) {
			for _, slot := range must(s.clientOf("h1").Reservations(s.ctx)).Items {
				mib += slot.MemoryMiB
			}

			return mib
		}

		var calls []string

		for _, node := range []string{"h1", "h2"} { // the second statement must find the slots of the first
			plan := must(s.clientOf(node).StatePoweredOff(s.ctx, api.PowerOffStatement{Host: "h0"}))
			earlier := calls
			calls = slices.DeleteFunc(plan.Commands, func(line string) bool { return !strings.Contains(line, " # ct") })

			if len(calls) != containers || earlier != nil && !slices.Equal(calls, earlier) {
				t.Fatalf("%s prints %d commands, after %d: %v", node, len(calls), len(earlier), plan.Notes)
			}

			if reserved := sumReserved(); reserved != containers*usedMiB {
				t.Fatalf("after the statement on %s, %.0f MiB are reserved", node, reserved)
			}
		}

		const started = 3

		script := s.statePoweredOff(api.PowerOffStatement{}).Commands
		run := s.runShell("h1", slices.Concat(script[:len(script)-containers], calls[containers-started:]))
		time.Sleep(time.Minute)

		if reserved := sumReserved(); len(run.started) != started || reserved != (containers-started)*usedMiB {
			t.Errorf("%d have started, and %.0f MiB are reserved: %s", len(run.started), reserved, run.output)
		}
	})
}

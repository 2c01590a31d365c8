package proxmox

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

func (s *simulation) stateOn(node, failed string) api.RestartPlan {
	return must(s.clientOf(node).StatePoweredOff(s.ctx, api.PowerOffStatement{Host: failed}))
}

// expectStarts runs some commands on the last node.
func (s *simulation) expectStarts(want string, commands []string) shellRun {
	s.t.Helper()

	run := s.runShell(s.nodes[len(s.nodes)-1], commands)
	if nameAll(run.started) != want || len(run.moved) != len(run.started) || run.harms != nil {
		s.t.Fatalf("started %q and moved %q, want %q: %v %s",
			nameAll(run.started), nameAll(run.moved), want, run.harms, run.output)
	}

	return run
}

// listLargeGuests leaves only h4 with capacity, and that for one guest.
func listLargeGuests() []*judge.Guest {
	return []*judge.Guest{
		newSizedGuest(100, "db0", "h0", 20),
		newSizedGuest(101, "db1", "h1", 20),
		newSizedGuest(102, "db2", "h2", 20),
		newSizedGuest(103, "db3", "h3", 20),
	}
}

func TestTwoFailedNodesShareTheCapacity(t *testing.T) {
	playEqualNodes(t, 5, listLargeGuests(), nil, func(s *simulation) {
		s.cutPower("h0")
		s.cutPower("h1")
		time.Sleep(3 * time.Minute)

		failures := must(s.clientOf("h2").Capacity(s.ctx, api.CapacityQuery{})).Failures

		fates := describeFates(slices.Concat(failures[0].Guests, failures[1].Guests))
		if strings.Count(fates, "operator") != 1 {
			t.Errorf("only one fits: %s", fates)
		}

		first, second := s.stateOn("h2", "h1"), s.stateOn("h3", "h0")
		s.expectStarts("db1", slices.Concat(second.Commands, first.Commands))

		for range 4 { // while h4 learns of its new guest
			if plan := s.stateOn("h3", "h0"); describeFates(plan.Failure.Guests) != "db0 stranded" {
				t.Errorf("%+v", plan)
			}

			time.Sleep(5 * time.Second)
		}
	})
}

func TestCommandsAwaitTheRecoveriesOfAllNodes(t *testing.T) {
	guests := listLargeGuests()
	guests[1].HA = judge.HA{IsOn: true, IsStrict: true, Priorities: map[string]int{"h1": 2, "h4": 1}}
	guests = append(guests, newSizedGuest(104, "small", "h0", 1))

	playEqualNodes(t, 5, guests, nil, func(s *simulation) {
		s.cutPower("h0")
		s.cutPower("h1")
		time.Sleep(50 * time.Second)

		plan := s.stateOn("h2", "h0")
		if len(plan.Commands) > 0 || !strings.Contains(strings.Join(plan.Notes, " "), "HA has yet to recover db1") {
			t.Errorf("%+v", plan)
		}

		time.Sleep(130 * time.Second)
		s.expectStarts("small", s.stateOn("h2", "h0").Commands)
	})
}

func TestCommandsHoldTheirDestinations(t *testing.T) {
	guests := []*judge.Guest{
		newSizedGuest(100, "db", "h0", 20),
		newSizedGuest(101, "large", "h1", 20),
		newSizedGuest(102, "standby", "h1", 1),
		newSizedGuest(103, "db", "h2", 1), // a namesake does not end the slot
	}
	keepApart := func(s *simulation) {
		s.guests[100].config["tags"] = "headroom.anti-affinity.standby"
	}

	playEqualNodes(t, 3, guests, keepApart, func(s *simulation) {
		listSlots := func() []api.Reservation { return must(s.clientOf("h1").Reservations(s.ctx)).Items }

		s.cutPower("h0")
		time.Sleep(3 * time.Minute)
		s.stateOn("h1", "h0")

		for name, why := range map[string]string{"large": "memory", "standby": "db"} {
			_, err := s.clientOf("h1").Migrate(s.ctx, name, api.MigrateRequest{To: "h2"})
			if err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("the migration of %s into the slot: %v", name, err)
			}
		}

		time.Sleep(18 * time.Minute)

		if slots := listSlots(); len(slots) > 0 {
			t.Errorf("after the commands have expired: %+v", slots)
		}

		s.stateOn("h2", "h0")
		time.Sleep(time.Minute)

		plan := s.stateOn("h1", "h0")
		if slots := listSlots(); len(slots) != 1 || slots[0].Host != "h2" || slots[0].Until.Before(plan.ValidUntil) {
			t.Errorf("after a statement on each host: %+v, %q", slots, plan.Notes)
		}

		s.expectStarts("db", plan.Commands)
		time.Sleep(time.Minute)

		if slots := listSlots(); len(slots) > 0 {
			t.Errorf("while the guest runs: %+v", slots)
		}
	})
}

func TestFailureWithoutQuorum(t *testing.T) {
	guests := []*judge.Guest{newSizedGuest(100, "files", "h0", 4), newSizedGuest(101, "mail", "h0", 4)}
	guests[1].HA.IsOn = true

	playEqualNodes(t, 2, guests, func(s *simulation) { s.hasQDevice = false }, func(s *simulation) {
		s.cutPower("h0")
		time.Sleep(11 * time.Minute) // longer than the commands wait for HA

		if text := must(s.clientOf("h1").Health(s.ctx)).Failures[0].Text; !strings.Contains(text, "lost its quorum") {
			t.Errorf("health says %q", text)
		}

		plan := s.stateOn("h1", "h0")
		if len(plan.Commands) > 0 || len(plan.Notes) != 1 || !strings.Contains(plan.Notes[0], "pvecm expected") {
			t.Errorf("%+v", plan)
		}

		for _, g := range plan.Failure.Guests {
			if g.Fate != api.FateStranded || g.Reason != "the cluster has lost its quorum" {
				t.Errorf("%+v", g)
			}
		}

		s.change(func() { s.hasQDevice = true })
		time.Sleep(30 * time.Second)
		s.expectStarts("", s.stateOn("h1", "h0").Commands)

		time.Sleep(3 * time.Minute)
		s.expectStarts("files", s.stateOn("h1", "h0").Commands)
	})
}

func TestRecoveredGuestFailsAgain(t *testing.T) {
	playEqualNodes(t, 5, []*judge.Guest{newSizedGuest(100, "files", "h0", 4)}, nil, func(s *simulation) {
		s.change(func() { s.guests[100].config["tags"] = "headroom.host.must-not.h4" })
		s.cutPower("h0")
		time.Sleep(3 * time.Minute)
		s.expectStarts("files", s.stateOn("h4", "h0").Commands)
		time.Sleep(time.Minute)

		second := s.guests[100].node
		s.cutPower(second)
		time.Sleep(3 * time.Minute)

		failures := must(s.clientOf("h4").Health(s.ctx)).Failures
		if len(failures) != 2 || len(failures[0].Guests) != 0 || failures[1].Guests[0].State != api.GuestUnknown {
			t.Errorf("%+v", failures)
		}

		s.expectStarts("files", s.stateOn("h4", second).Commands)
	})
}

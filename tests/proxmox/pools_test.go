package proxmox

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
)

// expectRules compares the rules of a guest in words, in any order, and requires that none has a warning.
func (s *simulation) expectRules(name string, want ...string) {
	s.t.Helper()

	report, err := s.operator.CheckRules(s.ctx, "")
	s.failOn(err)

	var got []string

	for _, r := range report.Rules {
		if r.VMName == name {
			got = append(got, fmt.Sprintf("%s (%s)%s", r.Rule, r.Origin, r.Warning()))
		}
	}

	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.t.Errorf("%s has the rules %q, want %q", name, got, want)
	}
}

func (s *simulation) addToPool(vmid int, name, node, pool, tags string) {
	s.failOn(s.addGuest(vmid, name, func(g *guest) {
		configureGuest(g, newProtectedGuest(vmid, name, node))
		g.pool, g.config["tags"] = pool, tags
	}))
}

func (s *simulation) setPoolPrivilege(isGranted bool) {
	s.change(func() {
		s.rights = slices.DeleteFunc(s.rights, func(right string) bool { return right == "Pool.Audit" })
		if isGranted {
			s.rights = append(s.rights, "Pool.Audit")
		}
	})
}

const adviseOfProd = "mode advise (tag headroom.mode.advise in the comment of pool prod)"

func TestPoolGivesRulesToItsPresentAndFutureGuests(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		const onH0 = "must run on h0 (tag headroom.host.h0 in the comment of pool prod)"

		s.buildCephSite()
		s.setPoolPrivilege(true)
		s.poolComments = map[string]string{
			"prod":    "Production, managed by headroom. Rules: headroom.mode.advise (headroom.host.h0).",
			"prod/db": "headroom.mode.approve;headroom.anti-affinity.db",
		}
		s.addToPool(100, "plain", "h0", "prod", "")
		s.addToPool(101, "own", "h1", "prod", "headroom.mode.auto;headroom.host.h1")
		s.addToPool(102, "db", "h0", "prod/db", "")
		s.addToPool(103, "other", "h1", "production", "")
		s.startAgents()

		s.expectRules("plain", adviseOfProd, onH0)
		s.expectRules("own", "mode auto (tag headroom.mode.auto)", "must run on h1 (tag headroom.host.h1)")
		s.expectRules("db", "mode approve (tag headroom.mode.approve in the comment of pool prod/db)", onH0)
		s.expectRules("other")

		_, err := s.clientOf("h0").Migrate(s.ctx, "plain", api.MigrateRequest{To: "h2"})
		if err == nil {
			t.Error("a guest has left the host that its pool requires")
		}

		s.addToPool(104, "new", "h0", "prod", "")
		time.Sleep(15 * time.Second)
		s.expectRules("new", adviseOfProd, onH0)

		s.change(func() { s.guests[100].pool, s.poolComments["prod/db"] = "", "" })
		time.Sleep(2 * time.Minute)
		s.expectRules("plain")
		s.expectRules("db", adviseOfProd, onH0)
		s.expectProblem("pool_hidden", false)
		s.expectProblem("pool_unread", false)
	})
}

// expectHeld checks whether the optional migrations of a guest of h0 are held.
func (s *simulation) expectHeld(name string, want bool) {
	s.t.Helper()

	vm, err := s.clientOf("h0").Destinations(s.ctx, name)
	s.failOn(err)

	if slices.ContainsFunc(vm.Blockers, func(b api.Blocker) bool { return b.Code == "held" }) != want {
		s.t.Errorf("%s is to be held: %t; it has %+v", name, want, vm.Blockers)
	}
}

func TestVMIDInARuleNamesNoNamesake(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.buildCephSite()
		s.addToPool(100, "web", "h0", "", "headroom.anti-affinity.111")
		s.addToPool(101, "app", "h1", "", "headroom.anti-affinity.rds-111")
		s.addToPool(102, "api", "h2", "", "headroom.anti-affinity.web-100")
		s.addToPool(110, "rds", "h0", "", "")
		s.addToPool(111, "rds", "h1", "", "")
		s.startAgents()

		report, err := s.operator.CheckRules(s.ctx, "")
		s.failOn(err)

		want := map[string]bool{"web": false, "app": true, "api": false}
		for _, r := range report.Rules {
			if isBroken := r.State == api.RuleBroken; isBroken != want[r.VMName] || !isBroken && r.Warning() != "" {
				t.Errorf("the rule %q of %s is %s: %s", r.Rule, r.VMName, r.State, r.Note)
			}
		}

		if len(report.Rules) != len(want) {
			t.Errorf("the rules are %+v", report.Rules)
		}

		guests, err := s.operator.ListVMIDs(s.ctx)
		if err != nil || len(guests) != 5 || guests[0].Alias != "" || guests[4].Alias != "rds-111" {
			t.Errorf("the guests are %+v: %v", guests, err)
		}
	})
}

func TestPoolThatWasNeverReadHoldsItsGuests(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.buildCephSite()
		s.noAccess = map[string]string{"/vms/100": "guest@pve"}
		s.addToPool(100, "web", "h0", "", "")
		s.addToPool(101, "db", "h0", "", "")
		s.startAgents()
		time.Sleep(3 * time.Minute)

		s.expectProblem("pool_unread", false)

		s.change(func() { s.guests[101].pool = "prod" })
		time.Sleep(3 * time.Minute)

		s.expectProblem("pool_unread", true)
		s.expectProblem("pool_hidden", false)
		s.expectHeld("db", true)
		s.expectHeld("web", false)

		s.setPoolPrivilege(true)
		time.Sleep(3 * time.Minute)

		s.expectProblem("pool_unread", false)
		s.expectHeld("db", false)
	})
}

func TestUnreadablePoolDropsNoRule(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.buildCephSite()
		s.poolComments = map[string]string{"prod": "headroom.mode.advise"}
		s.addToPool(100, "db", "h0", "prod", "")
		s.startAgents()

		s.expectRules("db")
		s.expectProblem("pool_hidden", false)

		s.setPoolPrivilege(true)
		time.Sleep(2 * time.Minute)
		s.setPoolPrivilege(false)
		s.hosts["h0"].stopAgent()
		s.startAgent("h0")
		time.Sleep(3 * time.Minute)

		s.expectRules("db", adviseOfProd)
		s.expectProblem("pool_hidden", true)
		s.expectProblem("pool_unread", false)

		s.setPoolPrivilege(true)
		s.change(func() { s.guests[100].pool, s.poolComments = "", nil })
		time.Sleep(3 * time.Minute)

		s.expectRules("db")
		s.expectProblem("pool_hidden", false)
	})
}

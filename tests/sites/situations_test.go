package sites

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

func (h *Host) addRule(vm string, rule api.Rule) {
	Ask[api.VMRules](h, "POST /vms/"+vm+"/rules", api.RuleChange{Add: []api.Rule{rule}})
}

// hv2 has room for small0, but not for large0.
func TestPlanRestoresAPreferenceAndRulesSayWhyNot(t *testing.T) {
	runSiteFrom(t, "advise", "01-11 10:00", func(s *Site) {
		first := s.addHostWith(32, 256,
			likeVMs{"small", 1, 2, 4, 0, loadAlways(0.2)}, likeVMs{"large", 1, 2, 64, 0, loadAlways(0.2)})
		s.addHostWith(32, 64, likeVMs{"b", 1, 2, 16, 0, loadAlways(0.2)})
		s.addHostWith(32, 256, likeVMs{"c", 1, 2, 64, 0, loadAlways(0.2)})
		s.startAllAgents()
		s.Pass(time.Minute)
		for _, vm := range []string{"small0", "large0"} {
			first.addRule(vm, api.Rule{Kind: "host", Level: "should", Value: "hv2"})
		}

		s.Pass(3 * time.Minute)

		steps := first.AskPlan().Steps
		if len(steps) == 0 || steps[0].Move.VMs[0].Name != "small0" || steps[0].Move.Purpose != "preference" {
			t.Errorf("the plan is %s", formatJSON(steps))
		}

		first.addRule("small0", api.Rule{Kind: "pin"})
		s.Pass(20 * time.Minute)
		rules := formatJSON(Ask[api.RuleReport](first, "GET /cluster/rules", nil).Rules)
		if !strings.Contains(rules, "not restored: hv2: ") ||
			!strings.Contains(rules, "not restored: small0 is pinned") {
			t.Errorf("the rules are %s", rules)
		}
	})
}

// The guests are defined on the drained host, and stay there.
func TestDryRunWarnsOfOwnGuestsThatStartDuringTheDrain(t *testing.T) {
	runBeforeMorning(t, "advise", "01-11 18:55", func(_ *Site, first, _ *Host) {
		for query, warns := range map[string]bool{"for_s=7200": false, "for_s=86400": true} {
			text := strings.Join(first.AskDryRun(query).Explain(), " ")
			if strings.Contains(text, "They cannot start") != warns || strings.Contains(text, "such as rds0") {
				t.Errorf("with %s, the dry run says: %s", query, text)
			}
		}
	})
}

// gwa0 runs by day, and only its own rule keeps it apart from gwb0. hv1 is the emptiest host at night.
func TestRulesOfAGuestThatIsOffHold(t *testing.T) {
	runSiteFrom(t, "auto", "01-11 18:55", func(s *Site) {
		first := s.addHostWith(32, 256, likeVMs{"gwa", 1, 2, 8, 8, loadBetween(7, 19, 1)})
		second := s.addHostWith(32, 256,
			likeVMs{"gwb", 1, 2, 32, 0, loadAlways(0.1)}, likeVMs{"web", 4, 2, 24, 0, loadAlways(0.5)})
		s.addHostWith(32, 256, likeVMs{"c", 1, 2, 112, 0, loadAlways(0.5)})
		gateway := first.ListVMs()[0]
		first.removeVM(gateway)
		gateway.Apart = "gwb0"
		first.AddVM(gateway)

		s.startAllAgents()
		s.Pass(5 * time.Minute)
		first.shutDownVMs("gwa")
		s.Pass(15 * time.Minute)
		if s.Where("gwb0") != "hv2" || !s.hasMigrated("web") {
			t.Fatalf("after load balancing: %s", s.DescribeLayout())
		}

		second.Drain(api.DrainRequest{})
		if s.Where("gwb0") != "hv3" {
			t.Errorf("after the drain: %s", s.DescribeLayout())
		}
	})
}

package proxmox

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

const apartTag = "headroom.anti-affinity-group.dc"

func tagWith(tags string) func(*guest) { return func(g *guest) { g.config["tags"] = tags } }

func TestRulesThatHAWouldBreakAreRisks(t *testing.T) {
	type vm struct{ node, tags string }

	for name, c := range map[string]struct {
		vms           []vm
		risk, command string
	}{
		"licence": {
			[]vm{{"h0", "headroom.host.h0;headroom.host.h1"}},
			"If h0 fails, HA may restart vm0 on h2, which its rules forbid.",
			"ha-manager rules add node-affinity recover-vm-100 --resources vm:100 --nodes 'h0,h1' --strict 1",
		},
		"only one node": {[]vm{{"h0", "headroom.host.h0"}}, "which its rules forbid", ""},
		"two rivals": {
			[]vm{{"h0", apartTag}, {"h2", apartTag}},
			"HA may restart vm0 on h2, against its anti-affinity to vm1.",
			"ha-manager rules add resource-affinity recover-apart-vm-100 --resources 'vm:100,vm:101' --affinity negative",
		},
		"a rival on each node": {[]vm{{"h0", apartTag}, {"h1", apartTag}, {"h2", apartTag}}, "against its anti-affinity", ""},
		"companions":           {[]vm{{"h0", "headroom.affinity.vm1"}, {"h0", "linux"}}, "and vm1 elsewhere", ""},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, listEqualNodes("h0", "h1", "h2"), func(s *simulation) {
				for i, vm := range c.vms {
					s.addVM(fmt.Sprint("vm", i), vm.node, true, tagWith(vm.tags))
				}

				s.startAgents()

				capacity, forRules := s.checkCapacity(), must(s.operator.ListRuleBreaches(s.ctx))
				expectAnswer(capacity.Risks.Causes, nil)(t, c.risk)

				if got := strings.Join(capacity.HACommands, "; "); got != c.command {
					t.Errorf("the commands are %q, want %q", got, c.command)
				}

				if !slices.Equal(forRules.Items, capacity.RuleBreaches) ||
					!slices.Equal(forRules.HACommands, capacity.HACommands) {
					t.Errorf("rules has %+v, and capacity %+v", forRules, capacity.RuleBreaches)
				}
			})
		})
	}
}

// TestRandomRulesUnderHA runs the printed commands, and then tries each choice of HA after each failure.
func TestRandomRulesUnderHA(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*clusters; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 5))

			simulate(t, listEqualNodes("h0", "h1", "h2", "h3")[:3+random.IntN(2)], func(s *simulation) {
				s.drawRuledVMs(random)
				s.startAgents()

				before := s.checkCapacity()
				s.expectBreachesNamed(before)

				var placement []string
				for _, g := range s.listAll() {
					placement = append(placement, g.node)
				}

				for _, command := range before.HACommands {
					s.change(func() { s.failOn(s.runHAManager(command)) })
				}

				s.expectNodes(2*time.Minute, placement...)

				after := s.checkCapacity()
				s.expectBreachesNamed(after)

				if len(before.HACommands) > 0 && len(after.RuleBreaches) >= len(before.RuleBreaches) ||
					len(after.HACommands) > 0 {
					t.Errorf("after %q: %+v %q", before.HACommands, after.RuleBreaches, after.HACommands)
				}
			})
		})
	}
}

func (s *simulation) drawRuledVMs(random *rand.Rand) {
	hasRival := map[string]bool{}

	for i := range 2 + random.IntN(4) {
		order := random.Perm(len(s.nodes))
		node, other := s.nodes[order[0]], s.nodes[order[1]]

		tags := []string{"linux"}
		if !hasRival[node] && random.IntN(2) == 0 {
			hasRival[node], tags = true, append(tags, apartTag)
		}

		if random.IntN(3) == 0 {
			tags = append(tags, "headroom.host.must-not."+other)
		}

		g := s.addVM(fmt.Sprint("vm", i), node, random.IntN(5) > 0, tagWith(strings.Join(tags, ";")))
		if g.haState != "" && random.IntN(4) == 0 {
			rule := object{
				"rule":      g.name(),
				"type":      "node-affinity",
				"resources": g.serviceID(),
				"nodes":     node + ":2," + other + ":1",
			}
			s.change(func() { s.rules = append(s.rules, rule) })
		}
	}
}

// expectBreachesNamed also finds a needless risk, and a guest to which HA's rules leave no node.
func (s *simulation) expectBreachesNamed(capacity api.Capacity) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, g := range s.listServices() {
		s.offline[g.node] = true
		choices := s.listBestNodes(g)
		s.offline[g.node] = false

		mayBreak := slices.ContainsFunc(choices, func(node string) bool { return s.breaksRuleOn(g, node) })
		isNamed := slices.ContainsFunc(capacity.RuleBreaches, func(b api.RuleBreach) bool { return b.Name == g.name() })

		if len(choices) == 0 || mayBreak != isNamed {
			s.t.Errorf("HA may send %s (%s) to %q; named: %t", g.name(), g.config["tags"], choices, isNamed)
		}
	}
}

func (s *simulation) breaksRuleOn(g *guest, node string) bool {
	hasTag := func(g *guest, tag string) bool { return strings.Contains(fmt.Sprint(g.config["tags"]), tag) }
	isRival := func(other *guest) bool { return hasTag(g, apartTag) && hasTag(other, apartTag) }

	return hasTag(g, "must-not."+node) || slices.ContainsFunc(s.listRunningOn(node), isRival)
}

func TestGuestUnderHAThatCanStartNowhereIsAWarning(t *testing.T) {
	simulate(t, listEqualNodes("h0", "h1", "h2"), func(s *simulation) {
		s.addVM("erp", "h0", true, func(g *guest) {
			g.config["ide2"] = "local:iso/drivers.iso,media=cdrom"
			g.localDisks = []object{{"volid": "local:iso/drivers.iso", "size": 1 << 20, "cdrom": 1, "is_attached": 1}}
		})
		s.startAgents()
		time.Sleep(10 * time.Minute)
		s.expectProblem("ha_cannot_recover", true)

		const remedy = "ha-manager rules add node-affinity stay --resources vm:100 --nodes h0 --strict 1"

		s.change(func() { s.failOn(s.runHAManager(remedy)) })
		time.Sleep(10 * time.Minute)
		s.expectProblem("ha_cannot_recover", false)
	})
}

func TestOlderQEMUIsRefusedOnlyForALiveMigration(t *testing.T) {
	simulate(t, listEqualNodes("h0", "h1", "h2"), func(s *simulation) {
		s.change(func() {
			for _, node := range s.nodes[1:] {
				older := s.hardware[node]
				older.machineVersion = "10.0"
				s.hardware[node] = older
			}
		})
		s.addVM("new", "h0", true, nil)
		s.addVM("old", "h1", false, nil)
		s.startAgents()

		expectAnswer(
			s.clientOf("h0").PreviewDrain(s.ctx, api.DrainRequest{}),
		)(
			t,
			"it runs as the machine pc-i440fx-11.0",
		)

		if !must(s.clientOf("h1").PreviewDrain(s.ctx, api.DrainRequest{})).Fits || !s.checkCapacity().Fits {
			t.Error("h1 cannot be drained, or N+1 is not met")
		}
	})
}

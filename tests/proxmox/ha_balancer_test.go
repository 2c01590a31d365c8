package proxmox

import (
	"testing"
	"time"

	"headroom/tests/proxmox/judge"
)

func newBalancedGuest(vmid int, name, node string) *judge.Guest {
	g := newProtectedGuest(vmid, name, node)
	g.HA = judge.HA{IsOn: true, HasFailback: true}
	return g
}

func (s *simulation) buildCephSite(guests ...*judge.Guest) {
	s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Guests: guests, Nodes: equalNodes[:len(s.nodes)]})
}

func TestMockBalancesAsHADoes(t *testing.T) {
	keepTogether := object{"rule": "pair", "type": "resource-affinity", "affinity": "positive", "resources": "vm:100,vm:101"}
	preferFirst := object{"rule": "home", "type": "node-affinity", "nodes": "h0:2,h1:1", "resources": "vm:100,vm:101"}

	for name, c := range map[string]struct {
		change func(*simulation)
		want   []string
	}{
		"dynamic":           {func(*simulation) {}, []string{"h1", "h0", "h0"}},
		"static":            {func(s *simulation) { s.scheduler = judge.Static }, []string{"h1", "h0", "h0"}},
		"basic":             {func(s *simulation) { s.scheduler = judge.Basic }, []string{"h0", "h0", "h0"}},
		"off":               {func(s *simulation) { s.rebalances = false }, []string{"h0", "h0", "h0"}},
		"disarmed":          {func(s *simulation) { s.ha.isDisarmed = true }, []string{"h0", "h0", "h0"}},
		"maintenance mode":  {func(s *simulation) { s.modes["h1"] = maintenanceMode }, []string{"h0", "h0", "h0"}},
		"auto-rebalance 0":  {func(s *simulation) { s.guests[100].lacksAutoRebalance = true }, []string{"h0", "h1", "h0"}},
		"a lower priority":  {func(s *simulation) { s.rules = []object{preferFirst} }, []string{"h0", "h0", "h0"}},
		"positive affinity": {func(s *simulation) { s.rules = []object{keepTogether} }, []string{"h1", "h1", "h0"}},
		"a partner with auto-rebalance 0": {func(s *simulation) {
			s.rules, s.guests[101].lacksAutoRebalance = []object{keepTogether}, true
		}, []string{"h0", "h0", "h0"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, equalNodes[:2], func(s *simulation) {
				s.buildCephSite(newBalancedGuest(100, "db", "h0"), newBalancedGuest(101, "app", "h0"), newProtectedGuest(102, "web", "h0"))
				s.change(func() {
					s.rebalances = true
					c.change(s)
				})

				s.expectNodes(2*haRound, "h0", "h0", "h0")
				s.expectNodes(10*time.Minute, c.want...)
			})
		})
	}
}

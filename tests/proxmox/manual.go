package proxmox

import (
	"fmt"
	"testing"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// RunManualCluster calls fn in virtual time, with the operator's client of three mock nodes that have Ceph, HA and a container.
func RunManualCluster(t *testing.T, fn func(*api.Client)) {
	const gib = 1024
	site := judge.Site{Version: 9, Storage: judge.Ceph, Guests: []*judge.Guest{
		{ID: 100, Name: "db", Node: "pve1", Cores: 4, LimitMiB: 16 * gib, UsedMiB: 12 * gib},
		{ID: 101, Name: "web", Node: "pve1", Cores: 2, LimitMiB: 4 * gib, UsedMiB: 3 * gib},
		{ID: 102, Name: "dns", Node: "pve1", Cores: 1, LimitMiB: gib, UsedMiB: 200, IsContainer: true},
		{ID: 103, Name: "mail", Node: "pve2", Cores: 2, LimitMiB: 16 * gib, UsedMiB: 10 * gib},
		{ID: 104, Name: "files", Node: "pve3", Cores: 2, LimitMiB: 16 * gib, UsedMiB: 14 * gib},
	}}
	site.Guests[0].HA.IsOn = true
	for _, name := range []string{"pve1", "pve2", "pve3"} {
		site.Nodes = append(site.Nodes, judge.Node{Name: name, MemoryMiB: 64 * gib})
	}

	simulate(t, site.Nodes, func(s *simulation) {
		s.buildSite(&site)
		s.startAgents()
		fn(s.operator)
	})
}

// RunBalancedCluster calls fn in virtual time, with three mock nodes on which HA's balancer refills an empty one.
// setMaintenance stands for `ha-manager crm-command node-maintenance`.
func RunBalancedCluster(t *testing.T, fn func(client *api.Client, setMaintenance func(node string, isEnabled bool))) {
	site := newBalancedSite()
	simulate(t, site.Nodes, func(s *simulation) {
		s.startBalancedSite(site)
		fn(s.operator, func(node string, isEnabled bool) {
			s.change(func() { s.ha.requests[node] = isEnabled })
		})
	})
}

// newBalancedSite has a VM under HA on each of three nodes, and one without HA on the first.
func newBalancedSite() *judge.Site {
	const gib = 1024

	site := &judge.Site{Version: 9, Storage: judge.Ceph}
	for i, name := range []string{"db", "app", "mail"} {
		node := fmt.Sprint("pve", i+1)
		site.Nodes = append(site.Nodes, judge.Node{Name: node, MemoryMiB: 64 * gib})
		site.Guests = append(site.Guests, &judge.Guest{ID: 100 + i, Name: name, Node: node, Cores: 4, LimitMiB: 16 * gib, UsedMiB: 16 * gib,
			HA: judge.HA{IsOn: true, HasFailback: true}})
	}

	site.Guests = append(site.Guests, &judge.Guest{ID: 103, Name: "web", Node: "pve1", Cores: 2, LimitMiB: 4 * gib, UsedMiB: 4 * gib})
	return site
}

func (s *simulation) startBalancedSite(site *judge.Site) {
	s.buildSite(site)
	s.change(func() { s.rebalances = true })
	s.startAgents()
}

package proxmox

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/internal/driver/managed"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/room"
)

var _ managed.Evacuator = (*Manager)(nil)

// DescribeEvacuation predicts HA's maintenance mode, as select_service_node in PVE/HA/Manager.pm decides it.
func (m *Manager) DescribeEvacuation(ctx context.Context, ids map[string]planner.VMID) (*room.Evacuation, error) {
	c, err := m.readCluster(ctx)
	if err != nil {
		return nil, err
	}
	if c.ha, err = m.readHA(ctx); err != nil || len(c.ha.services) == 0 {
		return nil, err
	}
	if c.resources, err = m.readResources(ctx); err != nil {
		return nil, err
	}
	evacuation := room.Evacuation{Guests: c.listEvacuees(ids), HasBegun: c.ha.closed[c.node] != ""}
	if len(evacuation.Guests) == 0 {
		return nil, nil
	}
	o, err := getFromAPI[options](ctx, m, "/cluster/options")
	if err != nil {
		return nil, err
	}
	if cmp.Or(findOption(o.CRS, "ha"), "basic") == "basic" {
		evacuation.Tallies = c.listTallies()
	}
	return &evacuation, nil
}

func (s *service) reference() string { return strings.TrimPrefix(s.ID, "vm:") }

// locate returns a guest's node. HA's own status lags behind a migration.
func (c *cluster) locate(s *service) string {
	return string(cmp.Or(c.resources[word(vmidOf(s.reference()))].Node, s.Node))
}

func (c *cluster) listEvacuees(ids map[string]planner.VMID) (guests []room.Evacuee) {
	for _, id := range slices.Sorted(maps.Keys(c.ha.services)) {
		s := c.ha.services[id]
		if c.locate(&s) != c.node || !s.shouldRun() || s.CRMState == "error" {
			continue
		}
		partners := c.ha.listPartners(id)
		dom := platform.Domain{Reference: s.reference(), State: platform.Running, Migratable: true}
		c.applyHA(&dom, map[string][]api.Rule{})
		guest := room.Evacuee{
			VM:    ids[dom.Reference],
			Name:  cmp.Or(string(c.resources[word(vmidOf(dom.Reference))].Name), id),
			Hosts: c.listEvacuationNodes(partners),
			Group: slices.Min(partners),
		}
		if rule, isHeld := dom.Blockers.Find(blocker.HARule); isHeld && !dom.Blockers.Has(blocker.TiedToHost) {
			guest.Hold = rule.String()
		}
		if len(guest.Hosts) > 0 {
			guests = append(guests, guest)
		}
	}
	return guests
}

// listPartners returns a service with all that HA keeps together with it, also through a chain of rules.
func (ha *highAvailability) listPartners(id string) []string {
	partners := []string{id}
	for i := 0; i < len(partners); i++ {
		for _, other := range ha.listRelated(partners[i], "positive") {
			if !slices.Contains(partners, other) {
				partners = append(partners, other)
			}
		}
	}
	return partners
}

// listRelated returns the members of a service's resource affinity rules of one kind.
func (ha *highAvailability) listRelated(id, affinity string) (related []string) {
	for _, r := range ha.rules {
		if r.Type == "resource-affinity" && r.Affinity == affinity && r.covers(id) {
			related = append(related, strings.Split(r.Resources, ",")...)
		}
	}
	return related
}

// listEvacuationNodes returns the nodes among which HA chooses for some partners, which share their rules.
// HA does not fall back to a lower priority if negative affinity excludes all nodes of the highest.
func (c *cluster) listEvacuationNodes(partners []string) []string {
	nodes := slices.DeleteFunc(slices.Sorted(maps.Keys(c.online)), func(node string) bool { return node == c.node || !c.isOpen(node) })
	for _, r := range c.ha.rules {
		if r.Type == "node-affinity" && slices.ContainsFunc(partners, r.covers) {
			nodes = r.selectBest(nodes)
		}
	}
	for _, partner := range partners {
		for _, id := range c.ha.listRelated(partner, "negative") {
			if other, ok := c.ha.services[id]; ok && other.occupiesNode() {
				nodes = slices.DeleteFunc(nodes, func(node string) bool { return node == c.locate(&other) })
			}
		}
	}
	return nodes
}

// selectBest returns the nodes that have the highest priority in a node affinity rule.
func (r *haRule) selectBest(nodes []string) (best []string) {
	highest := unlisted
	for _, node := range nodes {
		priority := priorityOf(r.Nodes, node)
		if r.Affinity == "negative" {
			priority = unlisted - min(priority, 0)
		}
		if priority < highest || priority == unlisted && r.Strict != 0 {
			continue
		}
		if priority > highest {
			best, highest = nil, priority
		}
		best = append(best, node)
	}
	return best
}

func (s *service) occupiesNode() bool {
	return !slices.Contains([]string{"", "stopped", "request_start"}, s.CRMState)
}

// listTallies counts as the scheduler "basic" does. Later releases of version 9 include the guests without HA,
// and the release that counts is that of HA's master.
func (c *cluster) listTallies() []room.Tally {
	managed := room.Tally{Guests: map[string]int{}}
	for node := range c.online {
		managed.Guests[node] = 0
	}
	isManaged := map[word]bool{}
	for _, s := range c.ha.services {
		isManaged[word(vmidOf(s.reference()))] = true
		if s.occupiesNode() {
			managed.Guests[c.locate(&s)]++
		}
	}
	if c.ha.lacksRules {
		return []room.Tally{managed}
	}
	all := room.Tally{Guests: maps.Clone(managed.Guests), CountsAll: true}
	for vmid, r := range c.resources {
		if !isManaged[vmid] && r.Status != "stopped" {
			all.Guests[string(r.Node)]++
		}
	}
	return []room.Tally{all, managed}
}

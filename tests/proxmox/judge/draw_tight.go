package judge

import (
	"fmt"
	"math/rand/v2"
)

// DrawTight returns a site on Ceph whose guests only just fit without one node. Each guest can start on each node,
// so it depends on HA's scheduler alone whether a failure leaves one down.
func DrawTight(random *rand.Rand) *Site {
	d := generator{Rand: random, Site: &Site{Storage: Ceph}}
	d.Version = pick(d, 8, 9, 9)
	d.containerShare = pick(d, 0, 0.3, 0.6)
	d.haShare = pick(d, 0.6, 0.9, 1)
	d.Scheduler = pick(d, Basic, Static, Static, Dynamic, Dynamic, Dynamic)
	if d.Version < 9 && d.Scheduler == Dynamic {
		d.Scheduler = Static
	}

	count := pick(d, 3, 3, 4, 5)
	for i := range count {
		d.Nodes = append(d.Nodes, Node{fmt.Sprint("h", i), pick(d, 48, 64, 64, 80) * gib})
	}

	fullness := pick(d, 0.8, 0.9, 0.95) * float64(count-1) / float64(count)
	for _, node := range d.Nodes {
		d.fillTightly(node, fullness+0.3*(d.Float64()-0.5))
	}
	return d.Site
}

func (d generator) fillTightly(node Node, share float64) {
	const tries = 10

	left := int(share * float64(node.MemoryMiB-OwnMiB))
	for range tries {
		if g := d.drawSizedGuest(node.Name); g.UsedMiB <= left {
			d.Guests = append(d.Guests, g)
			left -= g.UsedMiB
		}
	}
}

func (d generator) drawSizedGuest(node string) *Guest {
	g := &Guest{
		ID:          100 + len(d.Guests),
		Node:        node,
		IsContainer: d.happens(d.containerShare),
		Cores:       pick(d, 1, 2, 4, 8),
		LimitMiB:    pick(d, 2, 4, 6, 8, 12, 16, 24) * gib,
	}

	g.Name, g.UsedMiB = fmt.Sprint("vm", g.ID), g.LimitMiB
	if g.IsContainer {
		g.Name, g.UsedMiB = fmt.Sprint("ct", g.ID), g.LimitMiB*pick(d, 10, 40, 80)/100
	}

	if d.happens(d.haShare) {
		g.HA = HA{IsOn: true, HasFailback: true}
	}
	if g.HA.IsOn && d.happens(0.1) {
		others := d.listNodesBut(node)
		g.HA.Priorities = map[string]int{node: 3, pick(d, others...): 1}
		g.HA.Priorities[pick(d, others...)] = 2
	}
	return g
}

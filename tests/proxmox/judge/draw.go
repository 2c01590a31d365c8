package judge

import (
	"fmt"
	"math/rand/v2"
)

// generator draws one site. The shares are probabilities for each guest.
type generator struct {
	*rand.Rand
	*Site
	containerShare, haShare, brokenShare float64
}

func (d generator) happens(probability float64) bool { return d.Float64() < probability }

func pick[T any](d generator, choices ...T) T { return choices[d.IntN(len(choices))] }

// Draw returns a site that breaks no rule, and on which HA would move nothing.
func Draw(random *rand.Rand) *Site {
	d := generator{Rand: random, Site: &Site{}}
	d.Version, d.Storage = pick(d, 8, 9), pick(d, Ceph, ZFS)
	d.containerShare, d.haShare, d.brokenShare = pick(d, 0, 0.3, 0.3, 0.7), pick(d, 0, 0.4, 0.9), pick(d, 0, 0.05, 0.2)
	count := pick(d, 3, 3, 3, 3, 3, 4, 4, 5)
	if d.Storage == ZFS {
		count = pick(d, 2, 2, 2, 3, 3, 3, 4, 5)
	}
	for i := range count {
		d.Nodes = append(d.Nodes, Node{fmt.Sprint("h", i), pick(d, 24, 32, 40) * gib})
	}
	fullness := pick(d, 0.3, 0.45, 0.6, 0.75)
	for _, node := range d.Nodes {
		d.fillNode(node, fullness+0.3*(d.Float64()-0.5))
	}
	for i := range d.IntN(4) {
		d.keepApart(fmt.Sprint("pair", i))
	}
	d.addBackups()

	d.Scheduler = pick(d, Basic, Basic, Static, Dynamic)
	if d.Version < 9 && d.Scheduler == Dynamic {
		d.Scheduler = Static
	}
	return d.Site
}

func (d generator) fillNode(node Node, share float64) {
	maxGuests := 9 - len(d.Nodes)
	left := int(share * float64(node.MemoryMiB-OwnMiB))
	for range maxGuests {
		if g := d.drawGuest(node.Name); g.UsedMiB <= left {
			d.Guests = append(d.Guests, g)
			left -= g.UsedMiB
		}
	}
}

func (d generator) drawGuest(node string) *Guest {
	g := &Guest{ID: 100 + len(d.Guests), Node: node, Pool: pick(d, "", "prod"), Cores: pick(d, 8, 10), IsContainer: d.happens(d.containerShare)}
	if g.IsContainer {
		g.Name, g.LimitMiB = fmt.Sprint("ct", g.ID), pick(d, 2, 8, 8, 16)*gib
		g.UsedMiB = g.LimitMiB * pick(d, 3, 10, 40, 80) / 100
		g.HasBindMount = d.happens(0.02)
	} else {
		g.Name, g.LimitMiB = fmt.Sprint("vm", g.ID), pick(d, 2, 2, 4, 4, 8, 13)*gib
		g.UsedMiB = g.LimitMiB
	}
	others := d.listNodesBut(node)
	d.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	if d.Storage == ZFS && !d.happens(0.03) {
		d.replicate(g, others[:1+d.IntN(len(others))])
	}
	if len(others) > 1 && d.happens(0.08) {
		g.Banned = others[len(others)-1]
	}
	if !g.HasBindMount && d.happens(d.haShare) {
		g.HA = d.drawHA(node, others)
	}
	return g
}

func (d generator) replicate(g *Guest, targets []string) {
	g.Replicas = map[string]Replica{}
	for _, target := range targets {
		g.Replicas[target] = Current
		if d.happens(d.brokenShare) {
			g.Replicas[target] = pick(d, NeverSynced, NeverSynced, Failing, Disabled)
		}
	}
}

// drawHA lists the first of the other nodes, which also have the replicas, but not necessarily as many.
func (d generator) drawHA(home string, others []string) HA {
	ha := HA{IsOn: true, HasFailback: d.happens(0.6)}
	if d.happens(0.4) {
		ha.HasFailback = ha.HasFailback || d.Version == 8 // there, only a group can turn it off
		return ha
	}
	ha.Priorities = map[string]int{home: pick(d, 2, 3)}
	for _, node := range others[:d.IntN(len(others)+1)] {
		ha.Priorities[node] = pick(d, 1, 2, 2)
	}
	ha.IsStrict = len(ha.Priorities) > 1 && d.happens(0.4)
	return ha
}

func (d generator) keepApart(group string) {
	for range len(d.Guests) {
		a, b := pick(d, d.Guests...), pick(d, d.Guests...)
		if a.Node == b.Node || a.Apart+b.Apart != "" || len(d.Nodes) == 2 && d.happens(0.95) {
			continue
		}
		isByHA := d.Version >= 9 && a.HA.IsOn && b.HA.IsOn && len(a.HA.Priorities)+len(b.HA.Priorities) == 0
		a.Apart, a.IsApartByHA = group, isByHA
		b.Apart, b.IsApartByHA = group, isByHA
		return
	}
}

func (d generator) addBackups() {
	for range 1 + d.IntN(3) {
		job := BackupJob{IsDisabled: d.happens(0.1)}
		if d.happens(0.5) {
			job.Node = pick(d, d.Nodes...).Name
		}
		switch d.IntN(4) {
		case 0:
			job.Pool = "prod"
		case 1:
			job.IDs = d.drawIDs(0.6)
		case 2:
			job.Excluded = d.drawIDs(0.2)
		}
		d.Backups = append(d.Backups, job)
	}
}

func (d generator) drawIDs(share float64) (ids []int) {
	for _, g := range d.Guests {
		if d.happens(share) {
			ids = append(ids, g.ID)
		}
	}
	return ids
}

package main

import (
	"math/rand/v2"
	"slices"
)

// reactive is the policy that headroom is compared with. As soon as a host uses more than
// reactiveLimit of its cores, its smallest VM that ends this moves to the host that uses
// least, if that one stays below the limit. Each host sends and receives one VM at a time.
type reactive struct{}

const reactiveLimit = 0.85

func (reactive) observe(*cluster, *vm)       {}
func (reactive) moveStarted(*cluster, *move) {}
func (reactive) moveEnded(*cluster, *move)   {}

func (reactive) plan(c *cluster) {
	limit := reactiveLimit * c.cores
	for i, used := range c.usage() {
		if used <= limit || slices.ContainsFunc(c.copies, func(m *move) bool { return m.home == i }) {
			continue
		}
		v, to := smallestSufficient(c, i, used-limit), leastUsed(c, i)
		if v != nil && to >= 0 && c.usage()[to]+v.needs <= limit {
			c.startMove(v, to, "the host uses more than its limit")
		}
	}
}

// smallestSufficient returns the VM of host i with the least memory among those that need
// at least so many cores; nil: there is none. Of equal ones each scenario prefers another.
func smallestSufficient(c *cluster, i int, cores float64) (best *vm) {
	for _, k := range rand.New(rand.NewPCG(c.seed, 0x71e5)).Perm(len(c.vms)) {
		if v := c.vms[k]; v.on == i && !v.moving && v.needs >= cores && (best == nil || v.memory < best.memory) {
			best = v
		}
	}
	return best
}

// leastUsed returns the host other than i that uses least and receives no VM; -1: there is
// none.
func leastUsed(c *cluster, i int) int {
	best, usage := -1, c.usage()
	for j, used := range usage {
		receives := slices.ContainsFunc(c.copies, func(m *move) bool { return m.to == j })
		if j != i && !receives && (best < 0 || used < usage[best]) {
			best = j
		}
	}
	return best
}

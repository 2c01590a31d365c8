package packing

import "headroom/planner"

// memoryBasis is how the guests of a lost host count when they boot on the others.
type memoryBasis int

const (
	// atFullSize is the basis of N+1: they take their full size, as Windows does, beside the needs of the survivors.
	atFullSize memoryBasis = iota
	// atMeasuredUse is that of purchases: all guests count with their needs.
	atMeasuredUse
	// byAllocation is that of sleep: they must also fit without any overcommit that no operator has configured.
	byAllocation
)

func (c *Cluster) withBasis(basis memoryBasis) *Cluster {
	out := *c
	out.basis = basis
	return &out
}

// AtMeasuredUse returns the cluster in which all guests count with their needs, also after a failure.
func (c Changed) AtMeasuredUse() Changed {
	c.Cluster = c.withBasis(atMeasuredUse)
	return c
}

// applyTo changes the needs of a unit that boots.
func (b memoryBasis) applyTo(u *unit) {
	u.editNeeds(func(n *planner.Need) {
		if b != atMeasuredUse {
			n.Occupied = 0
		}
		if b != byAllocation {
			n.Overcommit = planner.OvercommitAnywhere
		}
	})
}

// allowOvercommit applies an operator's consent.
func (u *unit) allowOvercommit() {
	u.editNeeds(func(n *planner.Need) { n.Overcommit = planner.OvercommitAnywhere })
}

// editNeeds leaves the sheets as they are.
func (u *unit) editNeeds(edit func(*planner.Need)) {
	edited := make([]*planner.Need, len(u.needs))
	for i, n := range u.needs {
		edited[i] = new(*n)
		edit(edited[i])
	}
	u.needs = edited
}

// hasUnneededMemory reports whether any basis or consent could change an answer about the host.
func (h *host) hasUnneededMemory() bool {
	return h.Overcommit != nil || h.Unneeded != nil && h.findMostFree() > h.memory.Unallocated+1
}

func (h *host) isOvercommitted() bool { return h.memory.Unallocated < 0 }

// findFree returns the ordinary memory that is left on a host for the cluster's sums.
func (c *Cluster) findFree(h *host) planner.MiB {
	if c.basis == atMeasuredUse {
		return h.findMostFree()
	}
	return h.memory.Unallocated
}

// fitsAtMeasuredUse reports whether a loss would leave no VM without capacity if all took only their needs.
func (c *Cluster) fitsAtMeasuredUse(l lossCase, a *answers) bool {
	return c.hasUnneededMemory && c.withBasis(atMeasuredUse).proveLosses([]lossCase{l}, a)[0].countUnplaced() == 0
}

// fitsWithConsent reports whether a host would take a unit of an operator's drain that may overcommit it.
func (p *packing) fitsWithConsent(u *unit, h *host) bool {
	if u.fill == 0 || u.isOptional || h.hasMemoryFor(u.needs...) && !u.takesPlace(h, p.now) {
		return false
	}

	consented := *u
	consented.allowOvercommit()
	return p.checkHost(&consented, h) == ""
}

// priceExcess spreads an excess over the hosts, which keeps the worst case of each one small.
func (c *Cluster) priceExcess(h *host, more planner.MiB) planner.CoreSeconds {
	const pricesPerHost = 10

	excess := max(0, more-h.memory.Unallocated)
	if more == 0 || h.Memory < 1 {
		return 0
	}
	return pricesPerHost * c.policy.Price() * planner.CoreSeconds(excess/h.Memory)
}

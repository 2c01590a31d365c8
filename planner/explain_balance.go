package planner

import (
	"cmp"
	"fmt"
	"slices"
)

// describeGap compares this host with an emptier peer, for people.
func (r *Round) describeGap(peer *Peer) string {
	own, other := r.h.displayName(), r.hostName(peer.ID)
	if !r.needsMoreMemory(peer.Use) && r.hasMoreCoresInUse(peer.Use) {
		return r.formatText("%s has %.0f %% of its cores in use on average, %s %.0f %%", own, 100*r.use.CPUShare, other, 100*peer.Use.CPUShare)
	}
	return r.formatText("%s may need %.0f %% of its memory, %s %.0f %%", own, 100*r.use.NeededShare(), other, 100*peer.Use.NeededShare())
}

// describeBalanceMigration is the reason of a move for evenness.
func (r *Round) describeBalanceMigration(names string, c *candidate, e *Evaluation) string {
	gap, peers := r.balance.gap, slices.Concat(r.balance.probed, r.balance.all)
	if i := slices.IndexFunc(peers, func(p *Peer) bool { return p.ID == cmp.Or(e.To, c.balanceTo) }); i >= 0 {
		gap = r.describeGap(peers[i])
	}
	return fmt.Sprintf("%s; moving %s improves the balance", gap, names)
}

// describeFullness ends the reason of a decision to stay on a host that is too full; empty: it is not.
func (r *Round) describeFullness() string {
	switch {
	case r.excess > 0 && r.h.HasNoCeiling && !r.isExcessHarmless():
		return r.describeExcess() + ", but no VM can leave for a host with free capacity"
	case r.excess > 0 && !r.h.HasNoCeiling:
		return r.describeExcess() + ", but no VM can leave for a host with free capacity; " +
			"if the VMs may share memory, remove or raise planner.memory_overcommit"
	case r.balance.gap == "":
		return ""
	}
	return r.balance.gap + ", but " + cmp.Or(r.balance.whyWaits, r.balance.obstacle, "no safe migration was found that improves the balance")
}

// findBalanceObstacle returns what keeps the best of the ranked candidates from improving the balance.
func findBalanceObstacle(all []candidate) string {
	for i := range all {
		c := &all[i]
		name := c.vms[0].displayName()
		switch {
		case c.balanceGain > 0 && len(c.Refusals) == 0:
			return "" // only its probe can tell
		case c.balanceGain > 0 && c.vms[0].lacksDiskConsent() && len(c.Refusals) == 1:
			return name + " has local disks, which load balancing copies only if the VM has the rule `disks`"
		case c.balanceGain > 0 && c.Refusals[0].Kind == RefuseGain:
			return "migrating " + name + " would gain too little for its cost"
		case c.balanceGain > 0, c.NotBalanced != "" && hasKind(c.Refusals, RefusePinned):
			return name + " stays (" + c.Refusals[0].Text + ")"
		case c.NotBalanced != "":
			return name + " stays (" + c.NotBalanced + ")"
		}
	}
	return ""
}

// describeRefusalOf returns why the host refused a candidate that would have balanced the load best.
func (s *search) describeRefusalOf(c *candidate) string {
	for i := range s.options {
		if o := &s.options[i]; o.c == c && o.To == c.balanceTo && !o.Allowed() {
			return s.hostName(o.To) + ": " + o.Refusals[0].Text
		}
	}
	return ""
}

// DescribeOtherBalancer says how the work is divided with Policy.OtherBalancer.
func DescribeOtherBalancer(name string) string {
	return name + " is on: headroom leaves load balancing and HA's guests to it, and relieves contention with the other guests"
}

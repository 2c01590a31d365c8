package planner

import "math"

// Without planner.memory_overcommit, a host has an automatic ceiling for the migrations that no operator has asked
// for. It follows what operators have allocated, and nothing that headroom does raises it:
//
//   - A host that its operator has not overcommitted may rise to the operator's ratio of the source.
//   - An overcommitted host may rise to the higher of both ratios, plus ceilingMargin.
//   - A guest that returns after a drain may refill its host up to that host's own ratio.
//
// Forbidding the first excess of a host would gather the excess on the others. Without the margin, equally
// overcommitted hosts could not relieve each other.

// ceilingMargin is a share of the host's memory.
const ceilingMargin = 0.1

// roundingMemory lets a sum of sizes equal OperatorMemory, in whichever order they were added.
const roundingMemory MiB = 0.5

// OperatorRatio returns OperatorMemory as a share of InstalledMemory.
func (h *Host) OperatorRatio() float64 { return shareOf(h.OperatorMemory, h.InstalledMemory) }

// findAutomaticCeiling returns how much memory a host without a ceiling may have allocated with the guest of a need.
func (h *Host) findAutomaticCeiling(need *Need) MiB {
	usable := h.usableCapacity().Memory
	switch {
	case need.Overcommit == OvercommitAnywhere:
		return MiB(math.Inf(1))
	case need.isReturnTo(h):
		return max(usable, h.OperatorMemory+roundingMemory)
	case need.Overcommit != OvercommitToCeiling, h.InstalledMemory <= 0:
		return usable
	}

	// The source's ratio applies to what this host's own work leaves, which may be a much smaller share than there.
	ceiling := usable
	if sourceRatio := finiteOrZero(need.OperatorRatio); sourceRatio > 1 {
		ceiling = h.Capacity.Memory * MiB(sourceRatio)
	}
	if h.OperatorRatio() > 1 {
		ceiling = max(ceiling, h.OperatorMemory) + ceilingMargin*h.Capacity.Memory
	}
	return ceiling
}

// isReturnTo reports whether an operator or a drain sends the guest back to the host that it has left in a drain.
func (n *Need) isReturnTo(h *Host) bool { return n.Drain && n.Home.Host != "" && n.Home.Host == h.ID }

// findFreeAboveCeiling returns Offer.MemoryFreeAboveCeiling.
func (h *Host) findFreeAboveCeiling(need *Need) MiB {
	left := h.sumMemoryFor(need)
	if !h.HasNoCeiling || need.Overcommit != OvercommitToCeiling || left.Unneeded <= left.Unallocated {
		return 0
	}
	return max(0, left.Unneeded)
}

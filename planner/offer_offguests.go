package planner

import (
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/predict/longterm"
)

// A guest that is off counts as allocated in its usual hours, at its full size since it will have just booted. An
// arriving guest must fit beside it for as long as it is expected to stay.

// DefaultAbsence is how long a drained host is taken to be away, unless the operator says so.
const DefaultAbsence = time.Hour

// KeptPlaces is the memory that must stay free beside an arriving guest, for the guests that are off.
type KeptPlaces struct {
	KeptMemory MiB `json:"kept_mib,omitempty"`
	// KeptFor says so in words, as a clause without a subject.
	KeptFor string `json:"kept_for,omitempty"`
	// MayTake is true if the guest is admitted all the same.
	MayTake bool `json:"may_take,omitempty"`
}

// refuseGuest refuses a guest that would fit into some free memory only by taking a kept place.
func (k *KeptPlaces) refuseGuest(size, free MiB) []Refusal {
	if k.MayTake || !(k.KeptMemory > 0) || size+k.KeptMemory <= free {
		return nil
	}

	return []Refusal{refuse(RefuseMemory, "%.300s, and only %s would be left", k.KeptFor, units.FormatSize(max(0, free-size)))}
}

func (h *Host) findKeptPlaces(need *Need, now time.Time) KeptPlaces {
	growth := h.sumGrowth()
	size := ordinaryMemory(need.Memory, need.HugePageKiB)
	if growth == nil || size == 0 || h.isOwnLayoutWith(need) {
		return KeptPlaces{}
	}

	growth.AddRunning(need.UsualHours, float64(size))
	kept := growth.FindKept(now, need.findStay())
	if kept.MemoryMiB == 0 {
		return KeptPlaces{}
	}

	return KeptPlaces{
		KeptMemory: MiB(kept.MemoryMiB),
		KeptFor:    kept.Describe(h.listPlaces()),
		MayTake:    need.endsShortage() || need.Overcommit == OvercommitAnywhere && need.Operator,
	}
}

// refusePlace refuses a guest that is off, and would not fit in the usual hours of its stay.
func (h *Host) refusePlace(need *Need, free MiB, now time.Time) []Refusal {
	if need.Place == nil || need.Place.MemoryMiB == 0 || need.Overcommit == OvercommitAnywhere || h.isOwnLayoutWith(need) {
		return nil
	}

	growth := h.sumAllGrowth()
	growth.AddExpected(&need.Place.Hours, need.Place.MemoryMiB)

	kept := growth.FindKeptIn(&need.Place.Hours, now, need.findStay())
	if MiB(kept.MemoryMiB) <= max(0, free) {
		return nil
	}

	lack := kept.DescribeLack(need.Place.MemoryMiB, float64(free))

	return []Refusal{refuse(RefuseMemory, "%s; --overcommit migrates it all the same", lack)}
}

// FreeMemoryBesideOffGuests is FreeMemoryFor without the places that the guest must leave free.
func (h *Host) FreeMemoryBesideOffGuests(need *Need, now time.Time) MiB {
	return h.freeMemoryFor(need) - h.findKeptPlaces(need, now).KeptMemory
}

// isOwnLayoutWith reports whether a return only restores what the operator had on the host, or has consented to.
func (h *Host) isOwnLayoutWith(need *Need) bool {
	if !need.isReturnTo(h) {
		return false
	}

	limit := h.usableCapacity().Memory * MiB(max(1, h.MemoryOvercommit))
	allocated := limit - h.sumMemory(0).Unallocated
	return need.Overcommit == OvercommitAnywhere || allocated+need.Memory <= h.OperatorMemory+roundingMemory
}

// endsShortage reports whether the guest leaves an overcommitted host that runs out of memory.
func (n *Need) endsShortage() bool { return n.RelievesMemory && n.Overcommit == OvercommitAnywhere }

// findStay returns for how long the guest is expected to stay at its destination, up to a week.
func (n *Need) findStay() time.Duration {
	leavesHome := n.Drain && n.Home.Host != "" && n.Home.Host == n.From
	switch {
	case n.StaysFor > 0:
		return n.StaysFor
	case leavesHome: // the drain has not said how long it lasts
		return DefaultAbsence
	}
	return longterm.Week
}

// sumGrowth returns nil if no guest that is off has a place.
func (h *Host) sumGrowth() *longterm.Growth {
	if len(h.listPlaces()) == 0 {
		return nil
	}

	return h.sumAllGrowth()
}

// listPlaces includes those of the guests that are off and have a lease.
func (h *Host) listPlaces() longterm.OffGuests {
	places := slices.Clip(h.OffGuests)

	for _, n := range h.pendingNeeds() {
		isListed := func(g longterm.OffGuest) bool { return VMID(g.ID) == n.VM }
		if n.Place != nil && !slices.ContainsFunc(places, isListed) {
			places = append(places, *n.Place)
		}
	}

	return places
}

func (h *Host) sumAllGrowth() *longterm.Growth {
	growth := &longterm.Growth{}
	growth.AddOff(h.listPlaces())
	for i := range h.VMs {
		if vm := &h.VMs[i]; !h.IsArriving(vm.ID) && !slices.Contains(h.Outgoing, vm.ID) {
			growth.AddRunning(vm.UsualHours, float64(ordinaryMemory(vm.Memory, vm.HugePageKiB)))
		}
	}
	for _, n := range h.pendingNeeds() {
		growth.AddRunning(n.UsualHours, float64(ordinaryMemory(n.Memory, n.HugePageKiB)))
	}
	return growth
}

// findKept returns what a growth needs in the coming week. growth may be nil.
func findKept(growth *longterm.Growth, now time.Time) longterm.Kept {
	if growth == nil {
		return longterm.Kept{}
	}
	return growth.FindKept(now, longterm.Week)
}

// DescribeKeptMemory says what the host keeps for its guests that are off, as a clause without a subject; empty: nothing.
func (h *Host) DescribeKeptMemory(now time.Time) string {
	kept := findKept(h.sumGrowth(), now)
	if kept.MemoryMiB == 0 {
		return ""
	}
	return kept.Describe(h.listPlaces())
}

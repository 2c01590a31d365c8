package packing

import (
	"maps"
	"slices"

	"headroom/planner"
)

// FailedHosts describes the present failures. The cluster has a report of each host, which comes from its Roster.
type FailedHosts struct {
	IDs []planner.HostID
	// First is the host whose guests choose before equal ones if not all fit; empty: none.
	First planner.HostID
	// MayShare lets a guest of First start beside one that anti-affinity keeps apart from it, if it finds no other host.
	MayShare bool
	// Sent has the nodes to which some guests have gone, but which do not report them yet.
	Sent map[planner.VMID]string
}

// PredictFatesAfter returns the fates of the guests of all failed hosts, which share what is left of the cluster.
// A guest keeps the host that holds its slot, since the command that starts it there may still be run.
func (c *Cluster) PredictFatesAfter(failed FailedHosts) []Fate {
	isOfFailed := func(_ *host, o Reservation) bool { return slices.Contains(failed.IDs, o.By) }
	settled := c.withoutExpected(isOfFailed).withArrivalsComplete()

	var lost, others []*host

	for _, h := range settled.hosts {
		if slices.Contains(failed.IDs, h.ID) {
			lost = append(lost, h)
		} else {
			others = append(others, h)
		}
	}

	var fates []Fate

	survivors := settled.withHosts(others)

	for i, h := range lost {
		held := survivors.listHeldFates(h, failed.Sent)
		survivors, lost[i] = survivors.receivePlaced(h, held, failed.Sent)
		fates = append(fates, held...)
	}

	for _, h := range lost {
		withLost := survivors.withHosts(append(slices.Clip(survivors.hosts), h))
		restarts := withLost.predictRestarts(h, withLost.listHAClusters())
		survivors = survivors.withHosts(survivors.receiveBooting(h, indexDestinations(restarts)))
		fates = append(fates, restarts...)
	}

	var units []*unit

	for _, h := range lost {
		for _, u := range settled.listUnmanagedUnits(h) {
			if h.ID != failed.First {
				u.turn = turnAfter
			} else {
				u.mayShare = failed.MayShare
			}

			units = append(units, u)
		}
	}

	return sortFates(append(fates, survivors.packForOperator(joinByAffinity(units), c.newAnswers())...))
}

// listHeldFates returns those of the guests whose slots still suit them.
func (c *Cluster) listHeldFates(lost *host, sent map[planner.VMID]string) (fates []Fate) {
	for i := range lost.VMs {
		vm := &lost.VMs[i]
		if vm.HA != nil || vm.Stays != "" || sent[vm.Need.VM] != "" {
			continue
		}

		if i := slices.IndexFunc(c.open, func(h *host) bool { return c.hasUsableSlot(h, vm) }); i >= 0 {
			to := c.open[i].HostReport
			fates = append(fates, Fate{VM: vm, Kind: AwaitsOperator, To: to, Replica: vm.findReplica(to)})
		}
	}

	return fates
}

// hasUsableSlot checks again, because rules change, and the platform starts and migrates guests without asking.
func (c *Cluster) hasUsableSlot(h *host, vm *VM) bool {
	slot := h.FindRestartSlot(vm)
	if slot == nil {
		return false
	}

	need := new(vm.NewRestartSlot()).asNeed(c.now)
	h = newHost(h.withoutRestartSlot(vm), c.speed, c.now)

	return h.hasMemoryFor(&need) && h.whyUnfit(&need, &c.policy)+slot.findRival(h, &need) == ""
}

// receivePlaced lets the guests that are held or sent count at their new hosts, in place of their slots.
// It also returns the lost host without them.
func (c *Cluster) receivePlaced(lost *host, held []Fate, sent map[planner.VMID]string) (*Cluster, *host) {
	to := indexDestinations(held)
	remaining := *lost.HostReport
	remaining.VMs = nil

	hosts := map[planner.HostID]*host{}
	for _, h := range c.hosts {
		hosts[h.ID] = h
	}

	for _, vm := range lost.VMs {
		id := vm.Need.VM
		if node := sent[id]; node != "" {
			if h := c.findNode(node, lost); h != nil {
				to[id] = h.ID
			}
		}

		if h := hosts[to[id]]; h != nil {
			hosts[h.ID] = newHost(h.withoutRestartSlot(&vm), c.speed, c.now)
		} else if sent[id] == "" {
			remaining.VMs = append(remaining.VMs, vm)
		}
	}

	released := c.withHosts(slices.SortedFunc(maps.Values(hosts), compareNames))

	return released.withHosts(released.receiveBooting(lost, to)), newHost(&remaining, c.speed, c.now)
}

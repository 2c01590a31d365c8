package capacity

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/agent/cluster"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// A guest gets a slot of its own on a host with fewer than maxPlainSlots reservations, and shares one otherwise.
	// One with placement rules, which only its own slot holds, does up to maxRuledSlots.
	maxPlainSlots = maxOfOnePeer / 2
	maxRuledSlots = maxOfOnePeer - 8
)

// RestartRequest asks for the slots of a failed host's guests.
type RestartRequest struct {
	HostID   planner.HostID
	HostName string
	// Fates are those of the guests that need a slot. All has those of the guests of all failed hosts.
	Fates, All []packing.Fate
	Lasts      time.Duration
	// MayShare suspends anti-affinity.
	MayShare bool
}

// HoldRestarts asks the destinations for slots, or prolongs those that the guests have. It returns why a guest has none.
func (s *Reservations) HoldRestarts(ctx context.Context, r RestartRequest) map[planner.VMID]error {
	refusals := map[planner.VMID]error{}
	added := map[planner.HostID]int{}
	sharing := map[planner.HostID][]*packing.VM{}

	for _, fate := range r.Fates {
		to := fate.To.ID
		earlier := fate.To.FindRestartSlot(fate.VM)

		if sharesSlot(fate.VM, earlier, len(fate.To.Holds)+added[to]) {
			sharing[to] = append(sharing[to], fate.VM)
			continue
		}

		slot := fate.VM.NewRestartSlot()
		slot.MayShare = r.MayShare

		if earlier != nil {
			slot.Name = earlier.Name
		} else {
			slot.Name = nameRestartSlot(fate, r.All)
			added[to]++
		}

		refusals[fate.VM.Need.VM] = s.sendHold(ctx, to, holdRequest{Hold: slot, EndsIn: r.Lasts, IsRestart: true})
	}

	for to, guests := range sharing {
		slot := packing.NewSharedSlot(packing.CutText("guests-of-"+r.HostName, cluster.MaxName), r.HostID, guests)
		err := s.sendHold(ctx, to, holdRequest{Hold: slot, EndsIn: r.Lasts, IsRestart: true})

		for _, vm := range guests {
			refusals[vm.Need.VM] = err
		}
	}

	return refusals
}

// sharesSlot decides for a host that has some reservations. earlier is the guest's slot there; nil: it has none.
func sharesSlot(vm *packing.VM, earlier *packing.Reservation, reservations int) bool {
	hasRules := slices.ContainsFunc([][]string{vm.Need.Affinity, vm.Need.AntiAffinity}, func(rule []string) bool {
		return len(rule) > 0
	})

	switch {
	case earlier != nil:
		return len(earlier.Shares) > 0
	case vm.Need.HugePageKiB > 0:
		return false
	case hasRules:
		return reservations >= maxRuledSlots
	default:
		return reservations >= maxPlainSlots
	}
}

// nameRestartSlot adds the guest's number to a name that another guest or reservation has.
func nameRestartSlot(fate packing.Fate, all []packing.Fate) string {
	name := fate.VM.Need.Name
	isTaken := slices.ContainsFunc(fate.To.Holds, func(o packing.Reservation) bool {
		return strings.EqualFold(o.Name, name)
	})
	hasNamesake := slices.ContainsFunc(all, func(other packing.Fate) bool {
		return other.VM != fate.VM && strings.EqualFold(other.VM.Need.Name, name)
	})

	if isTaken || hasNamesake {
		return name + "-" + names.FindVMID(fate.VM.Reference)
	}

	return name
}

// keepEarlierSlot lets the operator repeat a statement on any host. A host can only enlarge or prolong the slot that
// another has asked for, and cannot release it.
func (s *Reservations) keepEarlierSlot(asked packing.Reservation) packing.Reservation {
	slot, exists := s.book.find(asked.Name)
	if !exists || !slot.IsForRestart() || slot.Need.VM != asked.Need.VM || slot.By == asked.By {
		return asked
	}

	if asked.Until.After(slot.Until) {
		slot.Until = asked.Until
	}

	if len(slot.Shares) == 0 {
		slot.Need.Memory = max(slot.Need.Memory, asked.Need.Memory)
		return slot
	}

	shares := maps.Clone(slot.Shares)
	for key, memory := range asked.Shares {
		shares[key] = max(shares[key], memory)
	}

	return slot.WithShares(shares)
}

// dropStartedShares takes the guests that run on this host out of a shared slot. The caller has its turn in granting.
func (s *Reservations) dropStartedShares(slot packing.Reservation, h *planner.Host) error {
	started := make([]planner.VMID, len(h.VMs))
	for i := range h.VMs {
		started[i] = h.VMs[i].ID
	}

	switch rest := slot.WithoutShares(started...); len(rest.Shares) {
	case len(slot.Shares):
		return nil
	case 0:
		return s.book.remove(slot.Name)
	default:
		return s.book.add(rest, func([]packing.Reservation) error { return nil })
	}
}

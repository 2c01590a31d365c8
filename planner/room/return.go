package room

import (
	"fmt"
	"slices"
	"time"

	"headroom/planner"
)

// NeedToReturn returns the probe for a VM that is asked back after a drain. h is its host, with assumed demand.
func NeedToReturn(vm *planner.VM, h *planner.Host, now time.Time) planner.Need {
	need := planner.NeedOf(*vm, *h)
	need.Drain, need.Tentative = true, true                                // it needs no gain, and nobody makes room for it
	need.SourceLoad, need.SourceDiskLoad, need.SourceNetworkLoad = 1, 1, 1 // its home may get as full as it was; the risk decides
	_, demands := h.Scenarios(now)
	for i := range h.VMs {
		if h.VMs[i].ID == vm.ID && demands[i] != nil {
			need.Profile = planner.NewProfile(now, *demands[i])
		}
	}
	return need
}

// RefuseReturn lists the reasons against the return of a VM to the host that has made an offer. It
// need not gain anything, but must not raise the risk of both hosts by more than the price of a move.
func RefuseReturn(vm *planner.VM, h *planner.Host, offer *planner.Offer, p planner.Policy) []planner.Refusal {
	e := planner.EvaluateMigration(*vm, *h, *offer, p)
	out := slices.DeleteFunc(e.Refusals, func(r planner.Refusal) bool { return r.Kind == planner.RefuseGain })
	if len(out) == 0 && !(e.Gain >= -p.Price()) {
		out = append(out, planner.Refusal{Kind: planner.RefuseGain, Text: fmt.Sprintf("its return would add a risk of %.0f core-seconds", -e.Gain)})
	}
	own := OutlineVM(vm)
	for i := range h.VMs {
		other := &h.VMs[i]
		if need := OutlineVM(other); other.ID != vm.ID && !IsAwayFrom(other, offer.Host) && own.StaysWith(&need) {
			out = append(out, planner.Refusal{Kind: planner.RefuseAffinity, Text: "must stay with " + other.Name})
		}
	}
	return out
}

// IsAwayFrom says whether a VM belongs on a host that asks for it. An older agent does not tell the home of the
// VMs that it sends: then the host counts that the VM last came from.
func IsAwayFrom(vm *planner.VM, home planner.HostID) bool {
	return vm.Home.Host == home || vm.Home.Host == "" && vm.History.LastFrom == home
}

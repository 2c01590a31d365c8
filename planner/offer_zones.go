package planner

import (
	"fmt"
	"slices"
	"strings"

	"headroom/internal/names"
)

// ZoneRule keeps a VM out of each zone that has another VM of one of its groups. Destinations, plans and packings all
// apply it.
type ZoneRule struct {
	VM VMID
	// Groups are in lower case, such as "zones:db".
	Groups []string
}

// NewZoneRule returns the rule of a VM with an anti-affinity.
func NewZoneRule(vm VMID, antiAffinity []string) ZoneRule {
	rule := ZoneRule{VM: vm}

	for _, word := range antiAffinity {
		if names.IsZoneGroup(word) {
			rule.Groups = append(rule.Groups, strings.ToLower(word))
		}
	}

	return rule
}

// Applies reports whether the rule concerns a migration between two zones. A VM that is in a zone already makes
// nothing worse by moving within it.
func (z ZoneRule) Applies(from, to string) bool {
	return len(z.Groups) > 0 && to != "" && !strings.EqualFold(from, to)
}

// Excludes reports whether a guest with an anti-affinity is a rival.
func (z ZoneRule) Excludes(guest VMID, antiAffinity []string) bool {
	isSelf := guest != "" && guest == z.VM

	return !isSelf &&
		slices.ContainsFunc(z.Groups, func(group string) bool { return containsFold(antiAffinity, group) })
}

// ZoneRival is a guest that a ZoneRule excludes.
type ZoneRival struct {
	ID   VMID
	Name string
	// Running is nil if the guest only has a lease or a reservation, or is still arriving.
	Running *VM
}

// FindRival looks at the VMs that a host has, and at those that it expects.
func (z ZoneRule) FindRival(h *Host) (_ ZoneRival, isFound bool) {
	for i := range h.VMs {
		if vm := &h.VMs[i]; z.Excludes(vm.ID, vm.Policy.AntiAffinity) {
			return ZoneRival{ID: vm.ID, Name: vm.Name, Running: vm}, true
		}
	}

	for _, need := range h.pendingNeeds() {
		if z.Excludes(need.VM, need.AntiAffinity) {
			return ZoneRival{ID: need.VM, Name: need.Name}, true
		}
	}

	return ZoneRival{}, false
}

// RefuseZone returns the refusal of a VM whose rival is on some host of the zone.
func RefuseZone(rival, host string) Refusal {
	return Refusal{
		Kind: RefuseAntiAffinity,
		Text: fmt.Sprintf("must not share a zone with %s, which runs on %s", rival, host),
	}
}

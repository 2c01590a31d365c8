package planner

import (
	"cmp"

	"headroom/internal/rulekind"
	"headroom/predict/longterm"
)

// A guest that is off will start on its host. So its rules about other guests hold there, unless nothing else fits.

// KeepWhileOff returns the rules that a guest keeps while it is off; nil: it has none.
func (r *Rules) KeepWhileOff() *longterm.Rules {
	return longterm.Rules{
		Affinity:     r.Affinity,
		AntiAffinity: r.AntiAffinity,
		PreferNear:   r.PreferNear,
		PreferApart:  r.PreferApart,
	}.Trim()
}

// FindRulesWhileOff is the inverse of KeepWhileOff.
func FindRulesWhileOff(g *longterm.OffGuest) Rules {
	kept := cmp.Or(g.Rules, &longterm.Rules{})

	return Rules{
		Affinity:     kept.Affinity,
		AntiAffinity: kept.AntiAffinity,
		PreferNear:   kept.PreferNear,
		PreferApart:  kept.PreferApart,
	}
}

func asRuledWhileOff(g *longterm.OffGuest) ruledVM {
	rules := FindRulesWhileOff(g)
	return ruledVM{ruleNames{id: VMID(g.ID), name: g.Name}, rules.RuleLists()}
}

// meetsOffGuest reports whether a guest is another one, and runs in some of the VM's usual hours.
func (vm ruledVM) meetsOffGuest(g *longterm.OffGuest, hours *longterm.Hours) bool {
	return VMID(g.ID) != vm.id && g.Name != vm.name && g.Hours.Overlaps(hours)
}

// findOffGuest names one of the guests to which a rule with an effect binds the VM; empty: there is none.
func (vm ruledVM) findOffGuest(guests longterm.OffGuests, hours *longterm.Hours, e rulekind.Effect) string {
	hasRules := vm.lists.Count() > 0
	for i := range guests {
		g := &guests[i]
		if (hasRules || g.Rules != nil) && vm.meetsOffGuest(g, hours) && vm.isBoundTo(asRuledWhileOff(g), e) {
			return g.Name
		}
	}

	return ""
}

// DescribeOffConflict says which of a host's guests that are off must not share it with the VM; empty: none.
func (n *Need) DescribeOffConflict(guests longterm.OffGuests) string {
	if len(guests) == 0 {
		return ""
	}

	other := n.asRuled().findOffGuest(guests, n.UsualHours, rulekind.Forbid)
	if other == "" {
		return ""
	}

	return other + " usually runs there, and must not share a host with " + n.displayName()
}

// FindOffZoneRival names one of the guests that must not share a zone with the VM; empty: there is none.
func (n *Need) FindOffZoneRival(guests longterm.OffGuests) string {
	rule := NewZoneRule(n.VM, n.AntiAffinity)
	for i := range guests {
		g := &guests[i]
		isInGroup := g.Rules != nil && rule.Excludes(VMID(g.ID), g.Rules.AntiAffinity)
		if isInGroup && n.asRuled().meetsOffGuest(g, n.UsualHours) {
			return g.Name
		}
	}

	return ""
}

// DescribeOffZoneRival turns a result of FindOffZoneRival into a clause about a host of that zone; empty stays empty.
func (n *Need) DescribeOffZoneRival(rival string) string {
	if rival == "" {
		return ""
	}

	return rival + " usually runs in its zone, and must not share that with " + n.displayName()
}

// DescribeOffCompanion says which of a host's guests that are off the VM must stay with; empty: none.
func (n *Need) DescribeOffCompanion(guests longterm.OffGuests) string {
	if len(guests) == 0 {
		return ""
	}

	other := n.asRuled().findOffGuest(guests, n.UsualHours, rulekind.Require)
	if other == "" {
		return ""
	}

	return n.displayName() + " must stay with " + other + ", which is off"
}

// describeOffCompanion is Need.DescribeOffCompanion for a VM of this host.
func (h *Host) describeOffCompanion(vm *VM) string {
	if len(h.OffGuests) == 0 {
		return ""
	}

	need := Need{VM: vm.ID, Name: vm.Name, Alias: vm.Alias, Rules: vm.Policy.Rules, UsualHours: vm.UsualHours}

	return need.DescribeOffCompanion(h.OffGuests)
}

package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/internal/names"
	"headroom/internal/rulekind"
)

// namesHost says whether a rule's word stands for a host. Case does not matter, and neither does a
// domain that only one of the two has.
func namesHost(word string, id HostID, name string) bool {
	return strings.EqualFold(word, string(id)) || names.SameHost(word, name)
}

// listNamed returns the VMs and groups that its rules with an effect name.
func (vm *VM) listNamed(e rulekind.Effect) []string  { return vm.Policy.RuleLists().Select(e) }
func (n *Need) listNamed(e rulekind.Effect) []string { return n.RuleLists().Select(e) }

// ruledVM is a VM as the rules about other VMs see it.
type ruledVM struct {
	ruleNames
	lists rulekind.Lists
}

func (vm *VM) asRuled() ruledVM  { return ruledVM{vm.ruleNames(), vm.Policy.RuleLists()} }
func (n *Need) asRuled() ruledVM { return ruledVM{n.ruleNames(), n.RuleLists()} }

// isBoundTo says whether a rule with an effect binds two VMs. It is enough if one of them names the other, or if both
// name the same group.
func (vm ruledVM) isBoundTo(other ruledVM, e rulekind.Effect) bool {
	own, others := vm.lists.Select(e), other.lists.Select(e)
	if len(own)+len(others) == 0 {
		return false
	}

	if listContainsVM(own, other.ruleNames) || listContainsVM(others, vm.ruleNames) {
		return true
	}
	return e.TakesGroups() && shareGroup(own, others)
}

// scorePreference is 1 if two VMs should share a host, -1 if they should not, else 0.
func (vm ruledVM) scorePreference(other ruledVM) int {
	return boolToInt(vm.isBoundTo(other, rulekind.Prefer)) - boolToInt(vm.isBoundTo(other, rulekind.Avoid))
}

// hostRuleRefusals lists the pin and the rule of an owner that forbid a host.
func hostRuleRefusals(pin string, rules []rulekind.HostRule, at location) (out []Refusal) {
	if pin == PinHere {
		out = append(out, refuse(RefusePinned, "is pinned to its present host"))
	} else if pin != "" && !namesHost(pin, at.id, at.name) {
		out = append(out, refuse(RefusePinned, "is pinned to %s", pin))
	}

	var required []string
	for _, r := range rules {
		if r.Effect() == rulekind.Require {
			required = append(required, r.Host)
		}
		if r.Effect() == rulekind.Forbid && at.isNamed(r.Host) {
			return append(out, Refusal{Kind: RefuseAntiAffinity, Rule: rulekind.Host, Text: "must not run " + at.describeAs(r.Host)})
		}
	}

	if len(required) > 0 && !slices.ContainsFunc(required, at.isNamed) {
		out = append(out, Refusal{Kind: RefuseAffinity, Rule: rulekind.Host, Text: "must run on " + strings.Join(required, " or ")})
	}
	return out
}

// hostPreference is 1 on a host where the VM should run, -1 where it should not, else 0.
func hostPreference(rules []rulekind.HostRule, at location) int {
	for _, r := range rules {
		score := boolToInt(r.Effect() == rulekind.Prefer) - boolToInt(r.Effect() == rulekind.Avoid)
		if score != 0 && at.isNamed(r.Host) {
			return score
		}
	}
	return 0
}

// scoreNeighbours applies a VM's optional rules to the other VMs of the host, with leases and incoming ones. It returns how
// many it should run near to, less those that it should run apart from, and the names of its traffic partners.
func (h *Host) scoreNeighbours(vm ruledVM) (preferences int, partners []string) {
	hasRules := vm.lists.Count() > 0
	add := func(other ruledVM) {
		if !hasRules && other.lists.Count() == 0 || other.id == vm.id {
			return
		}

		preferences += vm.scorePreference(other)
		if vm.isBoundTo(other, rulekind.SaveTraffic) {
			partners = append(partners, cmp.Or(other.name, string(other.id)))
		}
	}

	for i := range h.VMs {
		if !slices.Contains(h.Outgoing, h.VMs[i].ID) {
			add(h.VMs[i].asRuled())
		}
	}
	for _, n := range h.pendingNeeds() {
		add(n.asRuled())
	}
	for i := range h.OffGuests {
		if g := &h.OffGuests[i]; hasRules || g.Rules != nil {
			add(asRuledWhileOff(g))
		}
	}
	return preferences, partners
}

// antiAffinityConflict names a VM of the host, running or arriving, that must not share a
// host with this one; empty: there is none.
func (h *Host) antiAffinityConflict(need *Need) string {
	own := need.asRuled()
	for i := range h.VMs {
		if own.isBoundTo(h.VMs[i].asRuled(), rulekind.Forbid) {
			return h.VMs[i].displayName()
		}
	}
	for _, n := range h.pendingNeeds() {
		if own.isBoundTo(n.asRuled(), rulekind.Forbid) {
			return fmt.Sprintf("%s, which is arriving there", n.displayName())
		}
	}
	return ""
}

// groupPrefix marks a rule that names a group, not a VM.
const groupPrefix = "group:"

// shareGroup says whether two lists name the same group.
func shareGroup(a, b []string) bool {
	return slices.ContainsFunc(a, func(g string) bool {
		isGroup := g != groupPrefix && strings.HasPrefix(g, groupPrefix) || names.IsZoneGroup(g)
		return isGroup && containsFold(b, g)
	})
}

// ruleNames are the words by which rules name a VM.
type ruleNames struct {
	id          VMID
	name, alias string
}

func (vm *VM) ruleNames() ruleNames  { return ruleNames{vm.ID, vm.Name, vm.Alias} }
func (n *Need) ruleNames() ruleNames { return ruleNames{n.VM, n.Name, n.Alias} }

// listContainsVM says whether a list has the ID or a name of a VM, in any case.
func listContainsVM(list []string, vm ruleNames) bool {
	if len(list) == 0 {
		return false
	}
	if containsFold(list, string(vm.id)) || vm.name != "" && containsFold(list, vm.name) || vm.alias != "" && containsFold(list, vm.alias) {
		return true
	}
	// A name with commas in it was read as a list.
	return strings.Contains(vm.name, ",") &&
		!slices.ContainsFunc(strings.Split(vm.name, ","), func(part string) bool { return !containsFold(list, strings.TrimSpace(part)) })
}

func containsFold(list []string, word string) bool {
	return slices.ContainsFunc(list, func(w string) bool { return strings.EqualFold(w, word) })
}

// residentsNamed returns the entries of list that name a VM of this host.
func (h *Host) residentsNamed(list []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(want string) bool {
		return !slices.ContainsFunc(h.VMs, func(vm VM) bool { return listContainsVM([]string{want}, vm.ruleNames()) })
	})
}

// location is a host as rules can name it.
type location struct {
	id         HostID
	name, zone string
}

func (h *Host) location() location  { return location{h.ID, h.Name, h.Zone} }
func (p *Peer) location() location  { return location{p.ID, p.Name, p.Zone} }
func (o *Offer) location() location { return location{o.Host, o.Name, o.Zone} }

// isNamed says whether the word of a host rule stands for the host or its zone.
func (l location) isNamed(word string) bool {
	return namesHost(word, l.id, l.name) || names.NamesZone(word, l.zone)
}

// describeAs returns "on HOST" or "in zone ZONE", whichever the word of a host rule names.
func (l location) describeAs(word string) string {
	if names.NamesZone(word, l.zone) {
		return "in zone " + l.zone
	}
	return "on " + cmp.Or(l.name, string(l.id))
}

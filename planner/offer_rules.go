package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/planner/hostname"
)

// RuleLevel says how strictly a HostRule binds.
type RuleLevel string

// The levels of a HostRule.
const (
	HostMust      RuleLevel = "must"       // the VM runs on one of these hosts only
	HostMustNot   RuleLevel = "must-not"   // the VM never runs there
	HostShould    RuleLevel = "should"     // a preference for this host
	HostShouldNot RuleLevel = "should-not" // a preference for other hosts
)

// HostRule says whether a VM is to run on a host, given by ID or name, or as "zone:NAME" on those
// of a zone. Rules limit moves and rank destinations. Only a requirement that does not hold causes a move.
type HostRule struct {
	Host  string    `json:"host"`
	Level RuleLevel `json:"level"`
}

// namesHost says whether a rule's word stands for a host. Case does not matter, and neither does a
// domain that only one of the two has.
func namesHost(word string, id HostID, name string) bool {
	return strings.EqualFold(word, string(id)) || hostname.Same(word, name)
}

// hostRuleRefusals lists the pin and the rule of an owner that forbid a host.
func hostRuleRefusals(pin string, rules []HostRule, at location) (out []Refusal) {
	if pin == PinHere {
		out = append(out, refuse(RefusePinned, "is pinned to its present host"))
	} else if pin != "" && !namesHost(pin, at.id, at.name) {
		out = append(out, refuse(RefusePinned, "is pinned to %s", pin))
	}
	var musts []string
	for _, r := range rules {
		if r.Level == HostMustNot && at.isNamed(r.Host) {
			where := "on " + cmp.Or(at.name, string(at.id))
			if hostname.NamesZone(r.Host, at.zone) {
				where = "in zone " + at.zone
			}
			return append(out, refuse(RefuseAntiAffinity, "must not run %s", where))
		} else if r.Level == HostMust {
			musts = append(musts, r.Host)
		}
	}
	if len(musts) > 0 && !slices.ContainsFunc(musts, at.isNamed) {
		out = append(out, refuse(RefuseAffinity, "must run on %s", strings.Join(musts, " or ")))
	}
	return out
}

// hostPreference is 1 on a host where the VM should run, -1 where it should not, else 0.
func hostPreference(rules []HostRule, at location) int {
	for _, r := range rules {
		if (r.Level == HostShould || r.Level == HostShouldNot) && at.isNamed(r.Host) {
			return boolToInt(r.Level == HostShould) - boolToInt(r.Level == HostShouldNot)
		}
	}
	return 0
}

// preferenceScore counts the VMs of the host, with leases and incoming ones, that a VM
// should run near to, less those that it should run apart from. It is enough if one of the
// two VMs names the other, or if both name the same "group:LABEL".
func (h *Host) preferenceScore(vm ruleNames, near, apart []string) int {
	n := 0
	count := func(other ruleNames, oNear, oApart []string) {
		if other.id != vm.id {
			n += boolToInt(excludeEachOther(near, oNear, vm, other)) - boolToInt(excludeEachOther(apart, oApart, vm, other))
		}
	}
	for i := range h.VMs {
		o := &h.VMs[i]
		if !slices.Contains(h.Outgoing, o.ID) {
			count(o.ruleNames(), o.Policy.PreferNear, o.Policy.PreferApart)
		}
	}
	for _, o := range h.pendingNeeds() {
		count(o.ruleNames(), o.PreferNear, o.PreferApart)
	}
	return n
}

// antiAffinityConflict names a VM of the host, running or arriving, that must not share a
// host with this one; empty: there is none.
func (h *Host) antiAffinityConflict(need *Need) string {
	for i := range h.VMs {
		vm := &h.VMs[i]
		if excludeEachOther(need.AntiAffinity, vm.Policy.AntiAffinity, need.ruleNames(), vm.ruleNames()) {
			return vm.displayName()
		}
	}
	for _, n := range h.pendingNeeds() {
		if excludeEachOther(need.AntiAffinity, n.AntiAffinity, need.ruleNames(), n.ruleNames()) {
			return fmt.Sprintf("%s, which is arriving there", n.displayName())
		}
	}
	return ""
}

// groupPrefix marks a rule that names a group, not a VM.
const groupPrefix = "group:"

// excludeEachOther says whether one of two VMs is named in the other's list, or both lists
// have a group in common.
func excludeEachOther(a, b []string, aNames, bNames ruleNames) bool {
	if listContainsVM(a, bNames) || listContainsVM(b, aNames) {
		return true
	}
	return slices.ContainsFunc(a, func(g string) bool {
		isGroup := g != groupPrefix && strings.HasPrefix(g, groupPrefix) || hostname.IsZoneGroup(g)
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
	return namesHost(word, l.id, l.name) || hostname.NamesZone(word, l.zone)
}

// ZoneGroups returns the rules of an anti-affinity that keep VMs in different zones.
func ZoneGroups(antiAffinity []string) (out []string) {
	for _, rule := range antiAffinity {
		if hostname.IsZoneGroup(rule) {
			out = append(out, strings.ToLower(rule))
		}
	}
	return out
}

// SharesZoneGroup says whether an anti-affinity has one of some results of ZoneGroups.
func SharesZoneGroup(antiAffinity, groups []string) bool {
	return slices.ContainsFunc(groups, func(g string) bool { return containsFold(antiAffinity, g) })
}

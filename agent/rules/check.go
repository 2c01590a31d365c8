package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/rulekind"
)

// Host is a host with its VMs. Those of a silent host are not known.
type Host struct {
	ID, Name, Zone string
	VMs            []api.VMRules
	Unreachable    bool
}

// isNamed reports whether a rule's word stands for the host, as the planner takes it.
func (h *Host) isNamed(word string) bool {
	return strings.EqualFold(word, h.ID) || names.SameHost(word, h.Name) || names.NamesZone(word, h.Zone)
}

// placed is a VM on its host.
type placed struct {
	*api.VMRules
	host *Host
}

// cluster finds what the words of rules stand for.
type cluster struct {
	hosts              []Host
	vms                map[string][]placed   // by name and by UUID, in lower case
	groups             map[api.Rule][]placed // by the rule that they share, in lower case
	vmNames, hostNames []string
	unreachable        string // a host whose VMs are not known
	suggestions        int    // how many more are looked for: each compares with all names
}

const maxSuggestions = 200

func newCluster(hosts []Host) *cluster {
	c := &cluster{hosts: hosts, vms: map[string][]placed{}, groups: map[api.Rule][]placed{}, suggestions: maxSuggestions}
	for i := range hosts {
		h := &hosts[i]
		c.hostNames = append(c.hostNames, h.Name)
		if zone := names.ZonePrefix + h.Zone; h.Zone != "" && !slices.Contains(c.hostNames, zone) {
			c.hostNames = append(c.hostNames, zone)
		}
		if h.Unreachable {
			c.unreachable = h.Name
		}
		for j := range h.VMs {
			vm := placed{&h.VMs[j], h}
			c.vmNames = append(c.vmNames, vm.Name)
			for _, key := range []string{strings.ToLower(vm.Name), strings.ToLower(vm.VM)} {
				c.vms[key] = append(c.vms[key], vm)
			}
			if alias := strings.ToLower(vm.Alias); alias != "" {
				c.vms[alias] = append(c.vms[alias], vm)
			}
			for _, r := range vm.Rules {
				if r.Value = strings.ToLower(r.Value); isGroupName(r.Value) {
					c.groups[r] = append(c.groups[r], vm)
				}
			}
		}
	}
	return c
}

// Check says for each rule whether it holds where the VMs run now. If only is the name or ID of a
// host, it leaves out the rules of other hosts' VMs.
func Check(hosts []Host, only string) []api.CheckedRule {
	hosts = dropSecondCopies(hosts)
	c, out := newCluster(hosts), []api.CheckedRule{}
	for i := range hosts {
		h := &hosts[i]
		if only != "" && !h.isNamed(only) {
			continue
		}
		for j := range h.VMs {
			vm := placed{&h.VMs[j], h}
			line := api.CheckedRule{VM: vm.VM, VMName: vm.Name, Host: h.Name, State: api.RuleNotUnderstood, Note: vm.Problem}
			if vm.Problem != "" {
				out = append(out, line)
			}
			for _, r := range vm.Rules {
				line.Rule = &r
				line.Origin = vm.Origins[r.String()]
				line.State, line.Note = c.checkRule(vm, r)
				line.NamesAbsentGuest = line.State == api.RuleUnmatched && c.namesAbsentGuest(r)
				isPreference := r.Level == rulekind.Should || r.Level == rulekind.ShouldNot
				if line.State == api.RuleBroken && isPreference && vm.WhyStays != "" {
					line.Note += "; not restored: " + vm.WhyStays
				}
				line.IsContradicted = vm.Contradictions[r.String()] != ""
				if line.IsContradicted {
					line.State = api.RuleBroken
					line.Note = vm.Contradictions[r.String()]
				}
				out = append(out, line)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b api.CheckedRule) int { return strings.Compare(a.VMName, b.VMName) })
	return out
}

func (c *cluster) checkRule(vm placed, r api.Rule) (state, note string) {
	switch subject := rulekind.Find(r.Kind).Subject; {
	case subject == rulekind.VMs:
		return c.checkVMRule(vm, r)
	case subject == rulekind.Hosts && (r.Kind != rulekind.Pin || r.Value != pinHere):
		return c.checkHostRule(vm, r)
	}
	return api.RuleHolds, ""
}

func (c *cluster) suggest(word string, known []string) string {
	if c.suggestions--; c.suggestions < 0 {
		return ""
	}
	return names.Suggest(word, known)
}

func (c *cluster) checkHostRule(vm placed, r api.Rule) (state, note string) {
	var named []string
	for i := range c.hosts {
		if h := &c.hosts[i]; h.isNamed(r.Value) && !slices.Contains(named, h.Name) {
			named = append(named, h.Name)
		}
	}
	switch isZone := strings.HasPrefix(strings.ToLower(r.Value), names.ZonePrefix); {
	case isZone && r.Kind == rulekind.Pin:
		return api.RuleUnmatched, "a pin names one host: give a host rule for a zone"
	case isZone && len(named) == 0:
		return api.RuleUnmatched, "no host has this mesh.zone" + c.suggest(r.Value, c.hostNames)
	case len(named) == 0:
		return api.RuleUnmatched, "no host has this name" + c.suggest(r.Value, c.hostNames)
	case len(named) > 1 && !isZone:
		return api.RuleUnmatched, "it matches each of " + strings.Join(named, ", ") + ": give the full name or the ID"
	}

	if vm.host.isNamed(r.Value) == findEffect(r).Attracts() {
		return api.RuleHolds, ""
	}

	isMet := func(o api.Rule) bool { return o.Kind == r.Kind && o.Level == r.Level && vm.host.isNamed(o.Value) }
	if rulekind.HasAlternatives(r.Kind, r.Level) && slices.ContainsFunc(vm.Rules, isMet) {
		return api.RuleHolds, "it runs on " + vm.host.Name + ", which is an alternative"
	}
	return api.RuleBroken, "it runs on " + vm.host.Name
}

func (c *cluster) checkVMRule(vm placed, r api.Rule) (state, note string) {
	word, effect := strings.ToLower(r.Value), findEffect(r)
	isGroup, named := isGroupName(word), c.vms[word]
	if why := whyMisused(r); why != "" {
		return api.RuleUnmatched, why
	}
	if isGroup {
		if !effect.TakesGroups() {
			return api.RuleUnmatched, "groups count for anti-affinity and preferences only: name the VMs"
		}
		named = c.groups[api.Rule{Kind: r.Kind, Level: r.Level, Value: word}]
	}
	others := slices.DeleteFunc(slices.Clone(named), func(o placed) bool { return o.VM == vm.VM })
	switch {
	case len(others) == 0:
		return api.RuleUnmatched, c.whyNoVM(r.Value, isGroup, len(named) > 0)
	case !isGroup && slices.ContainsFunc(others, func(o placed) bool { return o.VM != others[0].VM }):
		note = fmt.Sprintf("it matches %d VMs; to name only one, give its UUID", len(others))
		if effect.Attracts() && slices.ContainsFunc(others, func(o placed) bool { return o.host == vm.host }) {
			return api.RuleHolds, note
		}
	}
	for _, o := range others {
		switch together := o.host == vm.host; {
		case together == effect.Attracts():
		case together:
			return api.RuleBroken, o.Name + " runs on " + o.host.Name + " too"
		case effect == rulekind.SaveTraffic: // it only sets a price
			return api.RuleHolds, cmp.Or(note, o.Name+" runs on "+o.host.Name)
		default:
			return api.RuleBroken, o.Name + " runs on " + o.host.Name
		}
		if zone := vm.host.Zone; names.IsZoneGroup(word) && zone != "" && strings.EqualFold(o.host.Zone, zone) {
			return api.RuleBroken, o.Name + " runs in zone " + zone + " too, on " + o.host.Name
		}
	}
	return api.RuleHolds, note
}

func (c *cluster) namesAbsentGuest(r api.Rule) bool {
	word := strings.ToLower(r.Value)
	return rulekind.Find(r.Kind).Subject == rulekind.VMs && whyMisused(r) == "" && !isGroupName(word) && len(c.vms[word]) == 0
}

func (c *cluster) whyNoVM(word string, isGroup, isSelf bool) string {
	unless := ""
	if c.unreachable != "" {
		unless = ", unless on a host that did not answer, such as " + c.unreachable
	}
	switch {
	case isGroup:
		return "no other running VM has this rule" + unless
	case isSelf:
		return "it names the VM itself"
	}
	return "no running VM has this name" + cmp.Or(unless, c.suggest(word, c.vmNames))
}

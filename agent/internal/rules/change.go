// Package rules lists, changes and checks the rules that owners gave their VMs. Begin at List, Change
// and Check. It only works on values: package hypervisor reads and writes the XML, and the planner obeys.
package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/names"
	"headroom/agent/platform"
	"headroom/planner/hostname"
)

const (
	must      = "must"
	should    = "should"
	mustNot   = "must-not"
	shouldNot = "should-not"
	pinHere   = "here"
	group     = "group:"
)

// kind says which rules of one kind there can be.
type kind struct {
	name     string
	isSingle bool     // a VM has at most one
	values   []string // nil: any name
	implied  string   // the value if none is given
	levels   []string // the first is implied
}

var kinds = []kind{
	{name: "mode", isSingle: true, values: []string{"advise", "approve", "auto"}},
	{name: "pin", isSingle: true, implied: pinHere},
	{name: "disks", isSingle: true, values: []string{"move"}, implied: "move"},
	{name: "private-networks", isSingle: true, values: []string{"leave"}, implied: "leave"},
	{name: "affinity", levels: []string{must, should}},
	{name: "anti-affinity", levels: []string{must, should}},
	{name: "host", levels: []string{must, mustNot, should, shouldNot}},
	{name: "partner"},
}

// List returns the rules in a VM's metadata.
func List(m *platform.Metadata) []api.Rule {
	out := []api.Rule{}
	add := func(kind, level string, values ...string) {
		for _, v := range values {
			if v != "" {
				out = append(out, api.Rule{Kind: kind, Value: v, Level: level})
			}
		}
	}
	add("mode", "", m.Mode)
	add("pin", "", m.Pin)
	if m.MovesDisks {
		add("disks", "", "move")
	}
	if m.LeavesPrivateNetworks {
		add("private-networks", "", "leave")
	}
	add("affinity", must, m.Affinity...)
	add("affinity", should, m.PreferredAffinity...)
	add("anti-affinity", must, m.AntiAffinity...)
	add("anti-affinity", should, m.PreferredAntiAffinity...)
	for _, h := range m.Hosts {
		add("host", h.Level, h.Host)
	}
	add("partner", "", m.Partners...)
	return out
}

// storeRules is the inverse of List.
func storeRules(m *platform.Metadata, list []api.Rule) {
	m.Mode, m.Pin, m.MovesDisks, m.LeavesPrivateNetworks, m.Hosts, m.Partners = "", "", false, false, nil, nil
	m.Affinity, m.PreferredAffinity, m.AntiAffinity, m.PreferredAntiAffinity = nil, nil, nil, nil
	for _, r := range list {
		switch {
		case r.Kind == "mode":
			m.Mode = r.Value
		case r.Kind == "pin":
			m.Pin = r.Value
		case r.Kind == "disks":
			m.MovesDisks = true
		case r.Kind == "private-networks":
			m.LeavesPrivateNetworks = true
		case r.Kind == "affinity" && r.Level == must:
			m.Affinity = append(m.Affinity, r.Value)
		case r.Kind == "affinity":
			m.PreferredAffinity = append(m.PreferredAffinity, r.Value)
		case r.Kind == "anti-affinity" && r.Level == must:
			m.AntiAffinity = append(m.AntiAffinity, r.Value)
		case r.Kind == "anti-affinity":
			m.PreferredAntiAffinity = append(m.PreferredAntiAffinity, r.Value)
		case r.Kind == "host":
			m.Hosts = append(m.Hosts, platform.HostRule{Host: r.Value, Level: r.Level})
		case r.Kind == "partner":
			m.Partners = append(m.Partners, r.Value)
		}
	}
}

// Change changes the rules in a VM's metadata. A new rule replaces one of its kind about the same VM
// or host. After an error m must not be written.
func Change(m *platform.Metadata, change api.RuleChange) error {
	list := List(m)
	if change.Clear {
		list, m.RulesXML, m.RulesProblem = nil, "", ""
	}
	if m.RulesProblem != "" {
		return fmt.Errorf("%w: they are not understood, and are not overwritten: %s. Correct them where they were written, "+
			"or remove all with `headroom rules clear`", api.ErrConflict, m.RulesProblem)
	}
	for _, written := range change.Remove {
		r, _, err := readRule(written)
		if err != nil {
			return err
		}
		before := len(list)
		list = slices.DeleteFunc(list, func(old api.Rule) bool {
			return old.Kind == r.Kind && (r.Value == "" || hasSameValue(old, r))
		})
		if len(list) == before {
			return fmt.Errorf("%w: there is no rule %q; `headroom rules` lists them", api.ErrInvalid, strings.TrimSpace(r.Kind+" "+r.Value))
		}
	}
	for _, written := range change.Add {
		r, k, err := readRule(written)
		if err != nil {
			return err
		}
		if r.Value = cmp.Or(r.Value, k.implied); r.Value == "" {
			return fmt.Errorf("%w: %s needs %s", api.ErrInvalid, r.Kind, cmp.Or(names.Choices(k.values), "a name"))
		}
		if why := cmp.Or(whyMisused(r), findContradiction(list, r)); why != "" {
			return fmt.Errorf("%w: %s: %s", api.ErrInvalid, r, why)
		}
		list = slices.DeleteFunc(list, func(old api.Rule) bool { return old.Kind == r.Kind && (k.isSingle || hasSameValue(old, r)) })
		list = append(list, r)
	}
	storeRules(m, list)
	if _, err := m.Encode(); err != nil {
		return fmt.Errorf("%w: they would not be read back as given: give at most 256 plain names of a kind, one for each rule", api.ErrInvalid)
	}
	return nil
}

func isGroupName(word string) bool {
	return strings.HasPrefix(word, group) || hostname.IsZoneGroup(word)
}

// whyMisused says what is wrong with the zone that a rule names; empty: nothing.
func whyMisused(r api.Rule) string {
	switch isZone := strings.HasPrefix(strings.ToLower(r.Value), hostname.ZonePrefix); {
	case hostname.IsZoneGroup(r.Value) && (r.Kind != "anti-affinity" || r.Level != must):
		return "zones:LABEL keeps VMs in different zones, and only as an anti-affinity that must hold; a host rule names one zone as zone:NAME"
	case isZone && r.Kind != "host":
		return "only a host rule names a zone; to keep VMs in different zones, give each the anti-affinity zones:LABEL"
	}
	return ""
}

// findContradiction says which rule of a list cannot hold together with a new one; empty: none.
func findContradiction(list []api.Rule, r api.Rule) string {
	opposite := map[string]string{"affinity": "anti-affinity", "anti-affinity": "affinity"}[r.Kind]
	for _, old := range list {
		if old.Kind == opposite && hasSameValue(old, r) {
			return fmt.Sprintf("the VM has the rule %q: remove that first", old)
		}
	}
	return ""
}

func hasSameValue(a, b api.Rule) bool {
	return strings.EqualFold(a.Value, b.Value) || a.Kind == "host" && hostname.Same(a.Value, b.Value)
}

// readRule returns a rule in the spelling of List.
func readRule(r api.Rule) (api.Rule, kind, error) {
	var known []string
	for _, k := range kinds {
		known = append(known, k.name)
	}
	var err error
	if r.Kind, err = readWord("kind of rule", r.Kind, known); err != nil {
		return r, kind{}, err
	}
	k := kinds[slices.Index(known, r.Kind)]
	r.Value = strings.TrimSpace(r.Value)
	switch lower := strings.ToLower(r.Value); {
	case k.values != nil && r.Value != "":
		if r.Value, err = readWord(r.Kind, r.Value, k.values); err != nil {
			return r, k, err
		}
	case r.Kind == "pin" && (lower == pinHere || lower == "true" || lower == "yes"):
		r.Value = pinHere
	case isGroupName(lower):
		r.Value = lower
	}
	if k.levels != nil {
		r.Level, err = readWord("level", cmp.Or(r.Level, must), k.levels)
	} else if r.Level != "" {
		err = fmt.Errorf("%w: %s has no level", api.ErrInvalid, r.Kind)
	}
	return r, k, err
}

func readWord(what, written string, known []string) (string, error) {
	word := strings.ToLower(strings.TrimSpace(written))
	if !slices.Contains(known, word) {
		return "", fmt.Errorf("%w: unknown %s %.40q%s", api.ErrInvalid, what, written, names.Advise(word, known))
	}
	return word, nil
}

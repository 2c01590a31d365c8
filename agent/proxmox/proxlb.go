package proxmox

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/rules"
	"headroom/internal/blocker"
	"headroom/internal/names"
	"headroom/internal/rulekind"
)

// applyProxLB translates the tags of the balancer ProxLB. As there, only the beginning of a tag selects its kind,
// and the whole tag names its group. ProxLB 1.0 calls affinity "include", and anti-affinity "exclude".
func (c *cluster) applyProxLB(dom *platform.Domain, g *guest, written map[string][]api.Rule) {
	for _, tag := range splitTags(string(g.Tags)) {
		origin := "tag " + tag
		switch {
		case strings.HasPrefix(tag, "plb_ignore"):
			dom.IgnoredBy = origin
			dom.AddBlocker(blocker.New(blocker.CannotMigrate, "its "+origin+" excludes it from all migrations").WithRemedy("remove the tag"))
		case strings.HasPrefix(tag, "plb_pin_") && tag != "plb_pin_":
			written[origin] = []api.Rule{c.translatePin(strings.TrimPrefix(tag, "plb_pin_"))}
		case strings.HasPrefix(tag, "plb_anti_affinity"), strings.HasPrefix(tag, "plb_exclude_"):
			written[origin] = []api.Rule{c.translateAntiAffinity(g, tag)}
		case strings.HasPrefix(tag, "plb_affinity"), strings.HasPrefix(tag, "plb_include_"):
			if unique := nameWithID(g.Name, g.VMID); unique != dom.Name {
				dom.Alias = unique
			}
			for _, other := range c.listOthersWithTag(g, tag) {
				written[origin] = append(written[origin], api.Rule{Kind: "affinity", Level: "must", Value: c.nameUniquely(&other)})
			}
		}
	}
}

// translatePin allows one more node. ProxLB skips an unknown node; as a preference, that is listed as unmatched.
func (c *cluster) translatePin(node string) api.Rule {
	for known := range c.online {
		if strings.EqualFold(known, node) { // Proxmox VE may store tags in lower case
			return api.Rule{Kind: "host", Level: "must", Value: known}
		}
	}
	return api.Rule{Kind: "host", Level: "should", Value: node}
}

// intersectPins leaves the nodes that both our tags and those of ProxLB require. As one list of alternatives, each set would
// loosen the other. If they share no node, it changes nothing, and returns a rule of each set.
func intersectPins(written map[string][]api.Rule) (ours, theirs rules.Written, areDisjoint bool) {
	var own, pins []rules.Written
	for _, origin := range slices.Sorted(maps.Keys(written)) {
		r := written[origin][0]
		required := rules.Written{Rule: api.Rule{Kind: rulekind.Host, Level: rulekind.Must, Value: r.Value}, Origin: origin}

		switch {
		case !strings.EqualFold(r.Kind, rulekind.Host) || !strings.EqualFold(cmp.Or(r.Level, rulekind.Must), rulekind.Must):
		case strings.HasPrefix(origin, "tag plb_"):
			pins = append(pins, required)
		default:
			own = append(own, required)
		}
	}
	if len(own) == 0 || len(pins) == 0 {
		return ours, theirs, false
	}

	isIn := func(set []rules.Written, w rules.Written) bool {
		return slices.ContainsFunc(set, func(other rules.Written) bool { return names.SameHost(other.Value, w.Value) })
	}
	if !slices.ContainsFunc(pins, func(pin rules.Written) bool { return isIn(own, pin) }) {
		return own[0], pins[0], true
	}

	for _, w := range slices.Concat(own, pins) {
		if !isIn(own, w) || !isIn(pins, w) {
			delete(written, w.Origin)
		}
	}
	return ours, theirs, false
}

// translateAntiAffinity follows ProxLB, which lets guests share a node if their group outnumbers the nodes.
func (c *cluster) translateAntiAffinity(g *guest, tag string) api.Rule {
	rule := api.Rule{Kind: "anti-affinity", Level: "must", Value: "group:" + tag}
	if len(c.listOthersWithTag(g, tag)) >= len(c.online) {
		rule.Level = "should"
	}
	return rule
}

// listOthersWithTag returns the other running guests in a group.
func (c *cluster) listOthersWithTag(g *guest, tag string) (others []resource) {
	for vmid, other := range c.resources {
		if vmid == g.VMID || other.Status == "stopped" || !strings.Contains(string(other.Tags), tag) {
			continue
		}
		if slices.Contains(splitTags(string(other.Tags)), tag) {
			others = append(others, other)
		}
	}

	slices.SortFunc(others, func(a, b resource) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.VMID, b.VMID)) })
	return others
}

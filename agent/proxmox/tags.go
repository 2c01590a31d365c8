package proxmox

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"headroom/agent/api"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/rules"
)

// tagPrefix begins the tags that are rules: headroom.KIND, headroom.KIND.VALUE or headroom.KIND.LEVEL.VALUE.
const tagPrefix = "headroom."

// A tag can have no colon, so the prefix of a value such as group:db joins the kind: headroom.anti-affinity-group.db.
// Release 0.9.0 refuses that as an unknown kind. Its own spelling, headroom.anti-affinity.group+db, is still read,
// but Telmate's provider for Terraform cannot update a guest that has it.
var valuePrefixes = []string{"group", "zone", "zones"}

// applyRules gives a guest the rules of its tags, of its pool and of HA.
func (c *cluster) applyRules(dom *platform.Domain, g *guest) {
	c.addUniqueAlias(dom, g)

	written := readTags(string(g.Tags))
	for _, tagged := range written {
		tagged[0] = c.nameVMID(tagged[0])
	}
	c.applyProxLB(dom, g, written)
	ours, theirs, areDisjoint := intersectPins(written)
	c.applyPoolRules(dom, g, written)
	c.applyHA(dom, written)
	managed.ReadRules(dom, written)
	if areDisjoint {
		rules.AddContradiction(dom, ours, theirs)
	}
	c.applyBalancer(dom)
}

func splitTags(tags string) []string {
	return strings.FieldsFunc(tags, func(c rune) bool { return c == ';' || c == ',' || unicode.IsSpace(c) })
}

// readTags returns the rules in a guest's tags, by their place.
func readTags(tags string) map[string][]api.Rule {
	written := map[string][]api.Rule{}
	for _, tag := range splitTags(tags) {
		if isOwnTag(tag) {
			written["tag "+tag] = []api.Rule{readTag(tag)}
		}
	}
	return written
}

func isOwnTag(tag string) bool {
	return len(tag) >= len(tagPrefix) && strings.EqualFold(tag[:len(tagPrefix)], tagPrefix)
}

func readTag(tag string) api.Rule {
	kind, value, _ := strings.Cut(tag[len(tagPrefix):], ".")
	r := api.Rule{Kind: kind, Value: value}
	if level, name, _ := strings.Cut(value, "."); isLevel(level) {
		r.Level, r.Value = level, name
	}
	r.Value = strings.Replace(r.Value, "+", ":", 1)
	return restoreValuePrefix(r)
}

// restoreValuePrefix turns the kind "host-zone" with the value "rack1" into "host" with "zone:rack1".
func restoreValuePrefix(r api.Rule) api.Rule {
	for _, prefix := range valuePrefixes {
		kind, hasPrefix := strings.CutSuffix(strings.ToLower(r.Kind), "-"+prefix)
		if !hasPrefix {
			continue
		}

		r.Kind = kind
		if r.Value != "" { // otherwise the rule is refused for lack of a name
			r.Value = prefix + ":" + r.Value
		}
		break
	}
	return r
}

func isLevel(word string) bool {
	return slices.Contains([]string{"must", "must-not", "should", "should-not"}, strings.ToLower(word))
}

// StoreRules fails, and gives the command that sets the tags: the token has no right to change a guest.
func (m *Manager) StoreRules(_ context.Context, dom *platform.Domain, changed *platform.Metadata) error {
	found, err := m.FindRuleCommand(dom, changed)
	if err != nil {
		return err
	}

	steps := found.OtherSteps
	if found.Command != "" {
		steps = slices.Insert(steps, 0, "on its node, run `"+found.Command+"`")
	}
	if len(steps) == 0 {
		return nil
	}
	return fmt.Errorf("%w: headroom changes no guest of Proxmox VE: %s", api.ErrConflict, strings.Join(steps, "; "))
}

func subtractRules(m, other *platform.Metadata) []api.Rule {
	known := rules.List(other)
	return slices.DeleteFunc(rules.List(m), func(r api.Rule) bool { return slices.Contains(known, r) })
}

func formatTag(r api.Rule) string {
	tag, value := tagPrefix+r.Kind, r.Value
	if prefix, label, _ := strings.Cut(value, ":"); label != "" && slices.Contains(valuePrefixes, prefix) {
		tag += "-" + prefix
		value = label
	}

	level := cmp.Or(r.Level, "must")
	if first, _, _ := strings.Cut(value, "."); level != "must" || isLevel(first) {
		tag += "." + level
	}
	return tag + "." + value
}

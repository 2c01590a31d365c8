package hamodel

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/internal/shell"
)

// restriction is a strict rule for some resources that have the same old rule.
type restriction struct {
	old       Rule
	nodes     string // such as "pve1:2,pve2:1"
	staysAway bool
	resources []ID
}

// ListCommands returns the commands that restrict the guests of some hazards to the nodes on which they can start.
// The new rules include the present node with its priority, and so move nothing.
func (c Cluster) ListCommands(hazards []Hazard) []string {
	restrictions := c.listRestrictions(hazards)
	if len(restrictions) == 0 {
		return nil
	}

	members := map[string][]ID{}
	for _, n := range c {
		maps.Copy(members, n.Members)
	}
	if c[0].HasGroups {
		return formatGroups(restrictions, members)
	}
	return formatRules(restrictions, members)
}

func (c Cluster) listRestrictions(hazards []Hazard) (restrictions []*restriction) {
	isHandled := map[ID]bool{}
	for _, h := range hazards {
		partners := h.From.listPartners(h.Guest)
		nodes := c.restrictNodes(partners, h.From)
		if nodes == "" || isHandled[h.Guest.ID] {
			continue
		}

		staysAway := h.From.HasGroups && h.Guest.StaysAway
		i := slices.IndexFunc(restrictions, func(r *restriction) bool {
			return r.old.Name == h.Guest.Rule.Name && r.nodes == nodes && r.staysAway == staysAway
		})
		if i < 0 {
			i = len(restrictions)
			restrictions = append(restrictions, &restriction{old: h.Guest.Rule, nodes: nodes, staysAway: staysAway})
		}

		for _, g := range partners {
			isHandled[g.ID] = true
			restrictions[i].resources = append(restrictions[i].resources, g.ID)
		}
	}
	return restrictions
}

// listPartners returns a guest with those that HA keeps together with it. They can have only one node affinity rule.
func (n *Node) listPartners(g *Guest) (partners []*Guest) {
	for i := range n.Guests {
		if other := &n.Guests[i]; other == g || g.Group != "" && other.Group == g.Group {
			partners = append(partners, other)
		}
	}
	return partners
}

// restrictNodes returns the nodes of a strict rule for some partners; empty: no rule would let HA recover them.
func (c Cluster) restrictNodes(partners []*Guest, from *Node) string {
	safe := c.listSafeNodes(partners[0], from)
	var unwanted []string
	for _, g := range partners {
		safe = slices.DeleteFunc(safe, func(name string) bool { return c.checkStart(g, name).Text != "" })
		unwanted = append(unwanted, g.Unwanted...)
	}
	wanted := slices.DeleteFunc(slices.Clone(safe), func(name string) bool { return slices.Contains(unwanted, name) })

	for _, nodes := range [][]string{wanted, safe} {
		restricted := partners[0].Resource
		restricted.Rule = restricted.restrictRule(nodes, from)
		if len(restricted.ListChoices(from.Open, from.Node)) > 0 {
			return formatNodes(restricted.Rule.Priorities)
		}
	}
	return ""
}

// restrictRule keeps the order of priorities. It keeps the listed nodes that are down, and never widens a strict rule.
func (r *Resource) restrictRule(safe []string, from *Node) Rule {
	priorities := map[string]int{from.Node: r.Rule.findPriority(from.Node)}
	for _, name := range safe {
		if priority := r.Rule.findPriority(name); priority != unlisted || !r.Rule.IsStrict {
			priorities[name] = priority
		}
	}
	for name, priority := range r.Rule.Priorities {
		if !slices.Contains(from.Open, name) && r.Lacks[name] == "" {
			priorities[name] = priority
		}
	}

	// HA refuses several priorities for a guest with resource affinity.
	hasAffinity := r.Group != "" || len(r.Apart) > 0
	raise := max(0, -slices.Min(slices.Collect(maps.Values(priorities))))
	for name := range priorities {
		priorities[name] += raise
		if hasAffinity {
			priorities[name] = 0
		}
	}
	return Rule{Priorities: priorities, IsStrict: true}
}

func formatNodes(priorities map[string]int) string {
	var entries []string
	for _, name := range slices.Sorted(maps.Keys(priorities)) {
		if priorities[name] != 0 {
			name = fmt.Sprint(name, ":", priorities[name])
		}
		entries = append(entries, name)
	}
	return strings.Join(entries, ",")
}

func formatIDs(ids []ID) string {
	var texts []string
	for _, id := range slices.SortedFunc(slices.Values(ids), cmp.Compare) {
		texts = append(texts, string(id))
	}
	return strings.Join(texts, ",")
}

// chooseName returns a name such as "recover-vm-100", which no known rule has.
func (r *restriction) chooseName(members map[string][]ID) string {
	base := "recover-" + strings.ReplaceAll(string(slices.Min(r.resources)), ":", "-")
	name := base
	for i := 2; members[name] != nil; i++ {
		name = fmt.Sprint(base, "-", i)
	}
	return name
}

// formatRules changes a rule that has no other members. Otherwise the guests leave it first, since each can have only one.
func formatRules(restrictions []*restriction, members map[string][]ID) (commands []string) {
	for _, r := range restrictions {
		old := r.old.Name
		remaining := slices.DeleteFunc(slices.Clone(members[old]), func(id ID) bool { return slices.Contains(r.resources, id) })

		switch {
		case old == "":
		case len(remaining) > 0:
			members[old] = remaining
			commands = append(commands, shell.Join("ha-manager", "rules", "set", "node-affinity", old, "--resources", formatIDs(remaining)))
		case r.old.IsNegative:
			commands = append(commands, shell.Join("ha-manager", "rules", "remove", old))
		default:
			commands = append(commands, shell.Join("ha-manager", "rules", "set", "node-affinity", old,
				"--resources", formatIDs(r.resources), "--nodes", r.nodes, "--strict", "1"))
			continue
		}

		commands = append(commands, shell.Join("ha-manager", "rules", "add", "node-affinity", r.chooseName(members),
			"--resources", formatIDs(r.resources), "--nodes", r.nodes, "--strict", "1"))
	}
	return commands
}

func formatGroups(restrictions []*restriction, members map[string][]ID) (commands []string) {
	for _, r := range restrictions {
		name := r.chooseName(members)
		words := []string{"ha-manager", "groupadd", name, "--nodes", r.nodes, "--restricted", "1"}
		if r.staysAway {
			words = append(words, "--nofailback", "1")
		}
		commands = append(commands, shell.Join(words...))

		for _, id := range r.resources {
			commands = append(commands, shell.Join("ha-manager", "set", string(id), "--group", name))
		}
	}
	return commands
}

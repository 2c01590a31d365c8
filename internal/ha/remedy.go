package ha

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/internal/shell"
)

// NamePrefix begins the name of each rule or group that a printed command creates.
const NamePrefix = "recover-"

// restriction is a strict rule for some resources that have the same old rule.
type restriction struct {
	old       Rule
	rule      Rule
	nodes     string // such as "pve1:2,pve2:1"
	staysAway bool
	resources []ID
}

// ListCommands returns the commands that restrict the guests of some hazards to the nodes on which they can start, and
// those that prevent breaches. The new rules include the present node with its priority, and so move nothing. A guest
// gets no rule while a node that it may use is unchecked, because the rule would exclude that node for good.
func (c Cluster) ListCommands(found Recovery) []string {
	if len(found.Hazards)+len(found.Breaches) == 0 {
		return nil
	}

	restrictions := c.listRestrictions(found)

	isTaken := findTakenNames(found)

	members := map[string][]ID{}
	for _, n := range c {
		maps.Copy(members, n.Members)
	}

	if c.hasGroups() {
		return formatGroups(restrictions, isTaken)
	}
	return append(formatRules(restrictions, members, isTaken), c.withRestrictions(restrictions).formatSeparations(isTaken)...)
}

// findTakenNames returns those that all nodes with a finding know. An agent reads HA's rules only twice a minute, and
// until then reports what a new rule has ended. That rule's command then keeps its name, and so cannot add it twice.
func findTakenNames(found Recovery) map[string]bool {
	var nodes []*Node

	for _, hazard := range found.Hazards {
		nodes = append(nodes, hazard.From)
	}

	for _, breach := range found.Breaches {
		nodes = append(nodes, breach.From)
	}

	isTaken := map[string]bool{}

	for _, name := range nodes[0].TakenNames {
		isTaken[name] = !slices.ContainsFunc(nodes, func(n *Node) bool { return !slices.Contains(n.TakenNames, name) })
	}

	return isTaken
}

// hasGroups is true throughout an upgrade to version 9. HA refuses to change rules while it has groups, and version 8 ignores rules.
func (c Cluster) hasGroups() bool {
	return slices.ContainsFunc(c, func(n *Node) bool { return n.HasGroups })
}

func (c Cluster) listRestrictions(found Recovery) (restrictions []*restriction) {
	hazards := slices.Clone(found.Hazards)
	for _, b := range found.Breaches {
		if b.Kind == OnForbiddenNode && !slices.Contains(b.Guest.Unwanted, b.From.Node) {
			hazards = append(hazards, Hazard{Guest: b.Guest, From: b.From})
		}
	}

	isHandled := map[ID]bool{}
	for k, h := range hazards {
		if isHandled[h.Guest.ID] || h.IsUnchecked {
			continue
		}
		rule := c.restrictNodes(h.Guest, h.From, k < len(found.Hazards))
		nodes := formatNodes(rule.Priorities)
		if nodes == "" || k >= len(found.Hazards) && h.Guest.opensRivalsNode(rule, h.From) {
			continue
		}

		staysAway := c.hasGroups() && h.Guest.StaysAway
		i := slices.IndexFunc(restrictions, func(r *restriction) bool {
			return r.old.Name == h.Guest.Rule.Name && r.nodes == nodes && r.staysAway == staysAway
		})
		if i < 0 {
			i = len(restrictions)
			restrictions = append(restrictions, &restriction{old: h.Guest.Rule, rule: rule, nodes: nodes, staysAway: staysAway})
		}

		// Stopped partners change their rule too, because HA refuses two rules among partners.
		for _, id := range append([]ID{h.Guest.ID}, h.Guest.Partners...) {
			if !isHandled[id] {
				isHandled[id] = true
				restrictions[i].resources = append(restrictions[i].resources, id)
			}
		}
	}
	return restrictions
}

// opensRivalsNode reports whether a new rule would trade one breach for another.
func (g *Guest) opensRivalsNode(rule Rule, from *Node) bool {
	restricted := g.Resource
	restricted.Rule = rule

	before := g.ListChoices(from.Open, from.Node)
	return slices.ContainsFunc(restricted.ListChoices(from.Open, from.Node), func(name string) bool {
		isClosed := func(rival Relative) bool { return slices.Contains(rival.Nodes, name) }
		return !slices.Contains(before, name) && slices.ContainsFunc(g.Rivals, isClosed)
	})
}

// listPartners returns a guest with the running ones that HA keeps together with it, and their nodes.
// Partners can have only one node affinity rule. Without failback, they may run on different nodes.
func (c Cluster) listPartners(g *Guest) (partners []*Guest, nodes []string) {
	for _, n := range c {
		for i := range n.Guests {
			if other := &n.Guests[i]; other == g || g.Group != "" && other.Group == g.Group {
				partners, nodes = append(partners, other), append(nodes, n.Node)
			}
		}
	}
	return partners, nodes
}

// restrictNodes returns a strict rule for a guest and its partners; zero: no rule would let HA recover them, or it would
// move one now. With mayBreach, it names unwanted nodes if there are no others.
func (c Cluster) restrictNodes(g *Guest, from *Node, mayBreach bool) Rule {
	partners, occupied := c.listPartners(g)

	if slices.ContainsFunc(partners, func(partner *Guest) bool { return c.hasUncheckedNode(partner, from) }) {
		return Rule{}
	}

	safe := c.listCandidates(&g.Rule, from)
	var unwanted []string
	for i, partner := range partners {
		safe = slices.DeleteFunc(safe, func(name string) bool { return name != occupied[i] && !c.mayName(partner, name, from) })
		unwanted = append(unwanted, partner.Unwanted...)
	}
	wanted := slices.DeleteFunc(slices.Clone(safe), func(name string) bool { return slices.Contains(unwanted, name) })

	if !mayBreach {
		safe = nil
	}

	for _, nodes := range [][]string{wanted, safe} {
		restricted := g.Resource
		restricted.Rule = restricted.restrictRule(nodes, from)

		movesPartner := slices.ContainsFunc(occupied, func(name string) bool { return restricted.Rule.findPriority(name) == unlisted })
		if !movesPartner && len(restricted.ListChoices(from.Open, from.Node)) > 0 {
			return restricted.Rule
		}
	}
	return Rule{}
}

// hasUncheckedNode reports whether it is unknown for an open node that a guest's rule allows whether the guest starts there.
func (c Cluster) hasUncheckedNode(g *Guest, from *Node) bool {
	return slices.ContainsFunc(from.Open, func(name string) bool {
		isAllowed := !g.Rule.IsStrict || g.Rule.findPriority(name) != unlisted
		return name != from.Node && isAllowed && c.checkStart(g, name).IsUnchecked
	})
}

// mayName is true if a guest can start on a node. A node of its old rule that cannot be asked while it is down also stays.
func (c Cluster) mayName(g *Guest, name string, from *Node) bool {
	refusal := c.checkStart(g, name)
	isListedAndAway := g.Rule.findPriority(name) != unlisted && !slices.Contains(from.Open, name)
	return refusal.Text == "" || refusal.IsUnchecked && isListedAndAway
}

// listCandidates returns the other nodes that a new rule may name. The rule outlasts a node's maintenance or downtime.
func (c Cluster) listCandidates(old *Rule, from *Node) []string {
	names := slices.Collect(maps.Keys(old.Priorities))
	for _, n := range c {
		names = append(names, n.Node)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == from.Node })
}

// restrictRule keeps the order of priorities, and never widens a strict rule.
func (r *Resource) restrictRule(safe []string, from *Node) Rule {
	priorities := map[string]int{from.Node: r.Rule.findPriority(from.Node)}
	for _, name := range safe {
		if priority := r.Rule.findPriority(name); priority != unlisted || !r.Rule.IsStrict {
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

// chooseName returns a name such as "recover-vm-100", which no rule has, and notes it as taken.
func chooseName(subject string, isTaken map[string]bool) string {
	base := NamePrefix + strings.ReplaceAll(subject, ":", "-")
	name := base
	for i := 2; isTaken[name]; i++ {
		name = fmt.Sprint(base, "-", i)
	}
	isTaken[name] = true
	return name
}

// formatRules changes a rule that has no other members. Otherwise the guests leave it first, since each can have only one.
func formatRules(restrictions []*restriction, members map[string][]ID, isTaken map[string]bool) (commands []string) {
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

		commands = append(commands, shell.Join("ha-manager", "rules", "add", "node-affinity", chooseName(string(slices.Min(r.resources)), isTaken),
			"--resources", formatIDs(r.resources), "--nodes", r.nodes, "--strict", "1"))
	}
	return commands
}

func formatGroups(restrictions []*restriction, isTaken map[string]bool) (commands []string) {
	for _, r := range restrictions {
		name := chooseName(string(slices.Min(r.resources)), isTaken)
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

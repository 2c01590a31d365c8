// Package rulekind is the table of the kinds of rule that an owner can give a VM. The planner, the packing,
// `headroom rules`, the XML of the metadata and the front ends read it, and ask for a rule's Effect instead of its name.
// It is pure, and imports nothing of this module. docs/contributing/checklists.md says how to add a kind.
package rulekind

import "slices"

// Subject is what the value of a rule names.
type Subject int

// The subjects of rules.
const (
	Setting Subject = iota // one of Kind.Values
	Hosts
	VMs
)

// Effect is what a rule does to the hosts that it names, or to those on which the named VMs run.
type Effect int

// The effects of rules.
const (
	None        Effect = iota // the rule does not choose among hosts
	Require                   // the VM runs only there
	Forbid                    // the VM never runs there
	Prefer                    // running elsewhere costs planner.preference_cores
	Avoid                     // running there costs planner.preference_cores
	SaveTraffic               // running elsewhere costs planner.partner_cores
)

// IsMandatory reports whether a violation causes a migration.
func (e Effect) IsMandatory() bool { return e == Require || e == Forbid }

// Attracts reports whether the rule is met on the hosts that it selects, and not on the others.
func (e Effect) Attracts() bool { return e == Require || e == Prefer || e == SaveTraffic }

// TakesGroups reports whether a rule about VMs may name a "group:LABEL".
func (e Effect) TakesGroups() bool { return e == Forbid || e == Prefer || e == Avoid }

// The names of the levels.
const (
	Must      = "must"
	MustNot   = "must-not"
	Should    = "should"
	ShouldNot = "should-not"
)

// Level is one way in which a kind of rule binds.
type Level struct {
	Name   string // empty if the kind has no other level
	Effect Effect
	List   List // where the values of a rule about VMs are stored
}

// Kind is one kind of rule.
type Kind struct {
	Name     string
	Subject  Subject
	IsSingle bool     // a VM has at most one
	Values   []string // nil: any name
	Implied  string   // the value if none is given
	Levels   []Level  // the first is implied
	// Phrase stands between the level and the value of a rule in words; empty: the rule reads "NAME VALUE".
	Phrase string
	// Arguments and Help describe it in `headroom rules add --help` and in the web UI.
	Arguments, Help string
	// Remedy is what to do about a planner.Refusal that names the kind.
	Remedy string
	// Since is the Revision that added the kind.
	Since int
}

// Revision rises with each release that adds a kind. Agents gossip it; those up to 0.8.0 have revision 0.
const Revision = 1

// The names of the kinds that are not stored in a List.
const (
	Mode            = "mode"
	Pin             = "pin"
	Priority        = "priority"
	Disks           = "disks"
	PrivateNetworks = "private-networks"
	Host            = "host"
)

// The values of Priority.
const (
	High = "high"
	Low  = "low"
)

// Table has all kinds, in the order in which rules are listed and stored.
var Table = []Kind{{
	Name: Mode, IsSingle: true, Values: []string{"advise", "approve", "auto"}, Levels: []Level{{}},
	Arguments: "advise|approve|auto", Help: "override agent.mode for this VM",
}, {
	Name: Pin, Subject: Hosts, IsSingle: true, Implied: "here", Levels: []Level{{Effect: Require}},
	Arguments: "[HOST]", Help: "never move, or only to this host",
}, {
	Name: Priority, IsSingle: true, Values: []string{High, Low}, Levels: []Level{{}}, Since: 1,
	Arguments: "high|low", Help: "migrate last; or first, and move no VM for its own lack of CPU",
}, {
	Name: Disks, IsSingle: true, Values: []string{"move"}, Implied: "move", Levels: []Level{{}},
	Help: "copy local disks when migrating",
}, {
	Name: PrivateNetworks, IsSingle: true, Values: []string{"leave"}, Implied: "leave", Levels: []Level{{}},
	Help: "migrate even if connections on a host-only network break",
}, {
	Name: "affinity", Subject: VMs, Phrase: "run with",
	Levels:    []Level{{Must, Require, affinity}, {Should, Prefer, preferNear}},
	Arguments: "VM...", Help: "stay with these VMs",
}, {
	Name: "anti-affinity", Subject: VMs, Phrase: "run apart from",
	Levels:    []Level{{Must, Forbid, antiAffinity}, {Should, Avoid, preferApart}},
	Arguments: "VM...", Help: "never share a host with these VMs",
}, {
	Name: Host, Subject: Hosts, Phrase: "run on",
	Levels:    []Level{{Name: Must, Effect: Require}, {Name: MustNot, Effect: Forbid}, {Name: Should, Effect: Prefer}, {Name: ShouldNot, Effect: Avoid}},
	Arguments: "HOST...", Help: "run only on one of these hosts",
	Remedy: "choose a host that the VM's host rule allows, or change that rule",
}, {
	Name: "partner", Subject: VMs,
	Levels:    []Level{{Effect: SaveTraffic, List: partners}},
	Arguments: "VM...", Help: "has heavy network traffic with these VMs",
}}

// List identifies the field that holds the values of one level of a rule about VMs.
type List int

const (
	affinity List = iota
	antiAffinity
	preferNear
	preferApart
	partners
	listCount
)

// Lists points to those fields in one of the types that carry a VM's rules.
type Lists [listCount]*[]string

// NewLists has a parameter for each List, so that a type which lacks a field does not compile.
func NewLists(affinity, antiAffinity, preferNear, preferApart, partners *[]string) Lists {
	return Lists{affinity, antiAffinity, preferNear, preferApart, partners}
}

// Find returns the kind with a name, or a zero Kind.
func Find(name string) Kind {
	for i := range Table {
		if Table[i].Name == name {
			return Table[i]
		}
	}
	return Kind{}
}

// ListNames returns the names of the kinds that match.
func ListNames(matches func(Kind) bool) (names []string) {
	for _, kind := range Table {
		if matches(kind) {
			names = append(names, kind.Name)
		}
	}
	return names
}

// FindLevel returns the level with a name, or a zero Level.
func (k Kind) FindLevel(name string) Level {
	i := slices.IndexFunc(k.Levels, func(level Level) bool { return level.Name == name })
	if i < 0 {
		return Level{}
	}
	return k.Levels[i]
}

// ListLevels returns the names of its levels; nil if a rule of this kind is written without one.
func (k Kind) ListLevels() (names []string) {
	for _, level := range k.Levels {
		if level.Name != "" {
			names = append(names, level.Name)
		}
	}
	return names
}

// FindEffect returns None for an unknown kind or level.
func FindEffect(kind, level string) Effect { return Find(kind).FindLevel(level).Effect }

// HasAlternatives reports whether it is enough that one of a VM's rules of a kind and level is met.
func HasAlternatives(kind, level string) bool {
	return Find(kind).Subject == Hosts && FindEffect(kind, level).Attracts()
}

// ChooseStricterMode returns the mode that leaves less to headroom.
func ChooseStricterMode(a, b string) string {
	modes := Find(Mode).Values // the strictest is the first
	if slices.Index(modes, b) < slices.Index(modes, a) {
		return b
	}
	return a
}

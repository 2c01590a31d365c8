package ha

import (
	"cmp"
	"slices"
)

// ID names a resource, such as "vm:100". HA places resources in the order of their IDs as text.
type ID string

// Resource is a guest that HA keeps running. Hosts exchange it as JSON.
type Resource struct {
	ID ID `json:"id"`
	// Rule is its node affinity, or that of a guest that it stays with.
	Rule Rule `json:"rule,omitzero"`
	// Group is shared by resources that go to the same node; empty: it goes alone.
	Group ID `json:"group,omitempty"`
	// Partners are all resources of the Group, also those that do not run.
	Partners []ID `json:"partners,omitempty"`
	// Apart has the resources with which it must not share a node, and their present nodes. A stopped one has none.
	Apart map[ID]string `json:"apart,omitempty"`
	// Lacks says by node why the guest could not start there, as far as its own node knows.
	Lacks map[string]string `json:"lacks,omitempty"`
	// StaysAway is true if HA does not move it back to a node of higher priority.
	StaysAway bool `json:"stays_away,omitempty"`
}

// Rule is a node affinity rule, or a group of version 8. The zero value allows all nodes alike.
type Rule struct {
	Name string `json:"name"`
	// Priorities are by node, and a higher one is preferred. Other nodes come last, or never if IsStrict.
	Priorities map[string]int `json:"priorities"`
	IsStrict   bool           `json:"strict,omitempty"`
	// IsNegative is true if the rule lists the nodes to avoid. Priorities then has all others.
	IsNegative bool `json:"negative,omitempty"`
}

// unlisted is the priority of a node that a rule does not name.
const unlisted = -1

func (r *Rule) findPriority(node string) int {
	if priority, isListed := r.Priorities[node]; isListed {
		return priority
	}
	return unlisted
}

// ListChoices returns the nodes among which HA chooses for a resource that must leave its node. open are those that are
// online and not in maintenance mode. HA does not fall back to a lower priority if negative affinity excludes the highest.
func (r *Resource) ListChoices(open []string, leaves string) (choices []string) {
	highest := unlisted
	for _, node := range open {
		priority := r.Rule.findPriority(node)
		if node == leaves || priority < highest || priority == unlisted && r.Rule.IsStrict {
			continue
		}

		if priority > highest {
			choices, highest = nil, priority
		}
		choices = append(choices, node)
	}
	return slices.DeleteFunc(choices, r.isKeptFrom)
}

func (r *Resource) isKeptFrom(node string) bool {
	for _, occupied := range r.Apart {
		if occupied == node {
			return true
		}
	}
	return false
}

// Scheduler is how HA ranks the nodes that its rules allow. A later release may have others than these.
type Scheduler string

// The schedulers, which go by the number of guests, by their configured sizes, and by the nodes' use.
const (
	Basic   Scheduler = "basic"
	Static  Scheduler = "static"
	Dynamic Scheduler = "dynamic"
)

// Counting says which guests the schedulers "basic" and "static" count.
type Counting string

// The ways to count. Version 5.1.2 of the HA manager began to count all.
const (
	CountsResources Counting = "resources"
	CountsAll       Counting = "all"
)

// Manager is what a node knows of HA beside its resources. Hosts exchange it as JSON.
type Manager struct {
	// Node is the name of the reporting host.
	Node string `json:"node"`
	// Open are the nodes that are online and not in maintenance mode.
	Open      []string  `json:"open"`
	Scheduler Scheduler `json:"scheduler,omitempty"`
	// Countings has each way in which Basic may count guests. For another scheduler, LoadCountings has them instead.
	Countings     []Counting `json:"countings,omitempty"`
	LoadCountings []Counting `json:"load_countings,omitempty"`
	// OwnMiB is the memory that the machine uses beside its guests. KSM can make it negative. Nil: it is not known.
	OwnMiB *float64 `json:"own_mib,omitempty"`
	// CountedTwiceMiB is a part of the node's own use that the needs of its VMs also include, because an assessment
	// cannot tell whose it is. Agents measure that, and leave it 0.
	CountedTwiceMiB float64 `json:"counted_twice_mib,omitempty"`
	// HasGroups is true for version 8, which has no rules, and for version 9 until HA has converted the groups.
	HasGroups bool `json:"has_groups,omitempty"`
	// Members are by the name of each rule of the node's resources.
	Members map[string][]ID `json:"members,omitempty"`
	// TakenNames are those that begin with NamePrefix, of all rules or groups, also if these are disabled or unused.
	TakenNames []string `json:"taken_names,omitempty"`
	// Stopped are the node's resources that HA recovers without starting them. It counts them while it places the others.
	Stopped []StoppedResource `json:"stopped,omitempty"`
}

// StoppedResource is a resource that does not run.
type StoppedResource struct {
	Resource
	// Configured is as in Guest.
	Configured Load `json:"configured,omitzero"`
}

// GuestFacts is what a node knows of one of its running guests.
type GuestFacts struct {
	// Resource is nil unless HA would recover the guest.
	Resource *Resource
	// Configured is as in Guest.
	Configured Load
}

// Counter chooses nodes as the scheduler "basic" does: that with the fewest guests, and then by name.
type Counter struct {
	guests  map[string]int
	byGroup map[ID]string
}

// NewCounter takes the number of guests by node, and changes it.
func NewCounter(guests map[string]int) *Counter { return &Counter{guests, map[ID]string{}} }

// Place returns the node of the next resource, which has at least one choice.
func (c *Counter) Place(group ID, choices []string) string {
	node := c.byGroup[group]
	if !slices.Contains(choices, node) {
		node = slices.MinFunc(choices, func(a, b string) int { return cmp.Or(cmp.Compare(c.guests[a], c.guests[b]), cmp.Compare(a, b)) })
	}

	if group != "" {
		c.byGroup[group] = node
	}
	c.guests[node]++
	return node
}

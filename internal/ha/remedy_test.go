package ha

import (
	"strings"
	"testing"
)

// newCluster has the guests on a. They cannot start on d.
func newCluster(members map[string][]ID, resources ...Resource) (c Cluster) {
	open := []string{"a", "b", "c", "d"}
	for _, name := range open {
		c = append(c, &Node{Manager: Manager{Node: name, Open: open, Members: members}, Host: name})
	}

	for _, r := range resources {
		c[0].Guests = append(c[0].Guests, Guest{Resource: r, VM: string(r.ID), Refusals: map[string]Refusal{"d": {Text: "no bridge"}}})
	}
	return c
}

func (c Cluster) with(change func(Cluster)) Cluster {
	change(c)
	return c
}

// withPartnerOn adds vm:2, which belongs to the group vm:1, to the node with an index.
func (c Cluster) withPartnerOn(index int) Cluster {
	c[index].Guests = append(c[index].Guests, Guest{Resource: Resource{ID: "vm:2", Group: "vm:1", Partners: pair}})
	return c
}

var pair = []ID{"vm:1", "vm:2"}

func TestCommands(t *testing.T) {
	const add, set = "ha-manager rules add node-affinity ", "ha-manager rules set node-affinity "
	preferred := Rule{Name: "r", Priorities: map[string]int{"a": 2, "d": 1, "down": 1}}

	for name, c := range map[string]struct {
		cluster Cluster
		want    []string
	}{
		"guests with the same nodes share a rule": {newCluster(nil, Resource{ID: "vm:2"}, Resource{ID: "ct:1"}),
			[]string{add + "recover-ct-1 --resources 'ct:1,vm:2' --nodes 'a,b,c' --strict 1"}},
		"a rule keeps its order, and its nodes that are down": {newCluster(map[string][]ID{"r": {"vm:1"}}, Resource{ID: "vm:1", Rule: preferred}),
			[]string{set + "r --resources vm:1 --nodes 'a:3,b,c,down:2' --strict 1"}},
		"other members keep their rule": {newCluster(map[string][]ID{"r": {"vm:1", "vm:9"}}, Resource{ID: "vm:1", Rule: preferred}),
			[]string{set + "r --resources vm:9", add + "recover-vm-1 --resources vm:1 --nodes 'a:3,b,c,down:2' --strict 1"}},
		"a strict rule gets no further node": {newCluster(map[string][]ID{"r": {"vm:1"}},
			Resource{ID: "vm:1", Rule: Rule{Name: "r", IsStrict: true, Priorities: map[string]int{"a": 0, "b": 0, "d": 0}}}),
			[]string{set + "r --resources vm:1 --nodes 'a,b' --strict 1"}},
		"a negative rule is replaced": {newCluster(map[string][]ID{"r": {"vm:1"}},
			Resource{ID: "vm:1", Rule: Rule{Name: "r", IsNegative: true, IsStrict: true, Priorities: map[string]int{"a": 0, "b": 0, "d": 0}}}),
			[]string{"ha-manager rules remove r", add + "recover-vm-1 --resources vm:1 --nodes 'a,b' --strict 1"}},
		"partners get the nodes that suit all": {newCluster(nil,
			Resource{ID: "vm:1", Group: "vm:1", Partners: pair},
			Resource{ID: "vm:2", Group: "vm:1", Partners: pair, Lacks: map[string]string{"b": "no replica"}}),
			[]string{add + "recover-vm-1 --resources 'vm:1,vm:2' --nodes 'a,c' --strict 1"}},
		"a partner on another node stays there": {newCluster(nil, Resource{ID: "vm:1", Group: "vm:1", Partners: pair}).withPartnerOn(1),
			[]string{add + "recover-vm-1 --resources 'vm:1,vm:2' --nodes 'a,b,c' --strict 1"}},
		"no rule may move a partner": {newCluster(nil, Resource{ID: "vm:1", Group: "vm:1", Partners: pair}).withPartnerOn(3), nil},
		"a node in maintenance mode is named": {newCluster(nil, Resource{ID: "vm:1"}).with(func(c Cluster) { c[0].Open = []string{"a", "c", "d"} }),
			[]string{add + "recover-vm-1 --resources vm:1 --nodes 'a,b,c' --strict 1"}},
		"a listed node in maintenance mode must be safe": {newCluster(map[string][]ID{"r": {"vm:1"}},
			Resource{ID: "vm:1", Rule: preferred, Lacks: map[string]string{"c": "no replica"}}).with(func(c Cluster) { c[0].Open = []string{"a", "b", "c"} }),
			[]string{set + "r --resources vm:1 --nodes 'a:3,b,down:2' --strict 1"}},
		"one node of version 8 needs groups": {newCluster(nil, Resource{ID: "vm:1", StaysAway: true}).with(func(c Cluster) { c[2].HasGroups = true }),
			[]string{"ha-manager groupadd recover-vm-1 --nodes 'a,b,c' --restricted 1 --nofailback 1", "ha-manager set vm:1 --group recover-vm-1"}},
		"no rule excludes a node without an agent": {newCluster(nil, Resource{ID: "vm:1"}).with(func(c Cluster) {
			c[0].Open = []string{"a", "b", "c", "d", "new"}
		}), nil},
		"unless the old rule does": {newCluster(map[string][]ID{"r": {"vm:1"}},
			Resource{ID: "vm:1", Rule: Rule{Name: "r", IsStrict: true, Priorities: map[string]int{"a": 0, "b": 0, "d": 0}}}).with(func(c Cluster) {
			c[0].Open = []string{"a", "b", "c", "d", "new"}
		}), []string{set + "r --resources vm:1 --nodes 'a,b' --strict 1"}},
		"no rule helps if negative affinity takes the safe nodes": {newCluster(nil,
			Resource{ID: "vm:1", Apart: map[ID]string{"vm:2": "b", "vm:3": "c"}}), nil},
	} {
		got := c.cluster.ListCommands(c.cluster.CheckRecovery())
		if strings.Join(got, "\n") != strings.Join(c.want, "\n") {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
}

func TestRuleThatWasJustAddedGetsNoSecondName(t *testing.T) {
	for knowingNode, want := range []string{" recover-vm-1-2 ", " recover-vm-1 "} {
		c := newCluster(nil, Resource{ID: "vm:1"})
		c[knowingNode].TakenNames = []string{"recover-vm-1"}

		commands := c.ListCommands(c.CheckRecovery())
		if len(commands) != 1 || !strings.Contains(commands[0], want) {
			t.Errorf("if only %s knows the name, the commands are %q", c[knowingNode].Node, commands)
		}
	}
}

func TestNamesOfAPeerCannotBecomeFlags(t *testing.T) {
	for _, r := range []Resource{{ID: "--force"}, {ID: "vm:1", Rule: Rule{Name: "-x"}}, {ID: "vm:1", Rule: Rule{Priorities: map[string]int{"a,b": 1}}}} {
		if r.IsValid() {
			t.Errorf("%+v is accepted", r)
		}
	}

	if r := (Resource{ID: "ct:100", Rule: Rule{Name: "ha-group_1", Priorities: map[string]int{"pve-1": 2}}}); !r.IsValid() {
		t.Errorf("%+v is refused", r)
	}
}

package hamodel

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
			Resource{ID: "vm:1", Group: "vm:1"}, Resource{ID: "vm:2", Group: "vm:1", Lacks: map[string]string{"b": "no replica"}}),
			[]string{add + "recover-vm-1 --resources 'vm:1,vm:2' --nodes 'a,c' --strict 1"}},
		"no rule helps if negative affinity takes the safe nodes": {newCluster(nil,
			Resource{ID: "vm:1", Apart: map[ID]string{"vm:2": "b", "vm:3": "c"}}), nil},
	} {
		got := c.cluster.ListCommands(c.cluster.CheckRecovery().Hazards)
		if strings.Join(got, "\n") != strings.Join(c.want, "\n") {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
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

package proxmox

import (
	"fmt"
	"strings"
	"testing"

	"headroom/agent/driver/drivertest"
	"headroom/agent/managed"
)

// haStatus has VM 100 on a node, and node b in a mode.
func haStatus(node, mode string) string {
	return fmt.Sprintf(`[{"type":"lrm","node":"b","status":"b (%s, now)"},
		{"type":"service","sid":"vm:100","node":%q,"crm_state":"started","request_state":"started"}]`, mode, node)
}

func nodeRule(nodes string, strict int) string {
	return fmt.Sprintf(`[{"rule":"r","type":"node-affinity","resources":"vm:100","nodes":%q,"strict":%d}]`, nodes, strict)
}

func TestPreferredNodeDoesNotPreventFailover(t *testing.T) {
	for name, c := range map[string]struct {
		rule, check string
		canFailOver bool
		refused     string
	}{
		"preferred":     {nodeRule("a:2,b:1", 0), "", true, ""},
		"strict":        {nodeRule("a:2,b:1", 1), "", true, "c"},
		"only one node": {nodeRule("a", 1), "", false, "bc"},
		"with a device": {nodeRule("a:2,b:1", 0), `{"running":1,"local_resources":["hostpci0"]}`, false, ""},
	} {
		dom := readFirst(t, newNode(t, answers{"ha": haStatus("a", "active"), "rules": c.rule, "migrate": c.check}))
		refused := ""
		for _, claim := range dom.Hardware.Claims {
			if claim.Kind == claimRefusal {
				refused += claim.Place
			}
		}
		if dom.IsMigratable() || drivertest.OnlyFailsOver(dom.Blockers) != c.canFailOver || refused != c.refused {
			t.Errorf("%s: stays for %q, can fail over: %v, but not to %q", name, dom.ExplainUnmovable(), drivertest.OnlyFailsOver(dom.Blockers), refused)
		}
	}
}

func TestMigrationsByHAAreToldFromManualOnes(t *testing.T) {
	const request = `,{"upid":"r","type":"hamigrate","status":"OK"}`
	for name, c := range map[string]struct {
		earlierMode, rule, earlierTask string
		isAutomatic                    bool
	}{
		"failback":                    {"active", nodeRule("a:1,b:2", 0), "", true},
		"return after maintenance":    {"maintenance mode", "", "", true},
		"a request after maintenance": {"maintenance mode", "", request, false},
		"ha-manager migrate":          {"active", nodeRule("a,b", 0), "", false},
	} {
		api := answers{"ha": haStatus("a", c.earlierMode), "rules": c.rule}
		m := newNode(t, api)
		readFirst(t, m)
		api["ha"], api["resources"] = haStatus("b", "active"), `[{"vmid":100,"node":"b"}]`
		api["tasks"] = `[{"upid":"t","type":"qmigrate","status":"OK"}` + c.earlierTask + "]"
		if place, err := m.FollowMigration(t.Context(), managed.Request{Reference: "100", From: "a"}); err != nil || place.IsAutomatic != c.isAutomatic {
			t.Errorf("%s: %+v, %v", name, place, err)
		}
	}
}

func TestEvacuationFollowsTheRules(t *testing.T) {
	for rule, want := range map[string]string{
		"":                         "[b c] false",
		nodeRule("a", 0):           "[b c] true",
		nodeRule("a:3,b:1,c:2", 1): "[c] true",
		nodeRule("a,b", 0):         "[b] false",
		nodeRule("a", 1):           "",
		`[{"rule":"r","type":"node-affinity","affinity":"negative","resources":"vm:100","nodes":"b"}]`: "[c] false",
	} {
		evacuation, err := newNode(t, answers{"ha": haStatus("a", "active"), "rules": rule}).DescribeEvacuation(t.Context(), nil)
		got := ""
		if evacuation != nil {
			got = fmt.Sprint(evacuation.Guests[0].Hosts, evacuation.Guests[0].Hold != "")
		}
		if got != want || err != nil {
			t.Errorf("%s: the hosts and the hold are %q, want %q: %v", rule, got, want, err)
		}
	}
}

func TestGroupIsANodeAffinity(t *testing.T) {
	for group, want := range map[haGroup]string{
		{Nodes: "a,b,c"}:                                 "bc",
		{Nodes: "a,b"}:                                   "b",
		{Nodes: "a:2,b:1"}:                               "",
		{Nodes: "a:2,b:1", NoFailback: 1}:                "bc",
		{Nodes: "a:2,b:1", NoFailback: 1, Restricted: 1}: "b",
	} {
		c := cluster{node: "a", online: map[string]bool{"a": true, "b": true, "c": true}}
		c.ha.services = map[string]service{"vm:100": {ID: "vm:100", Group: "g", CRMState: "started", Wanted: "started"}}
		group.Name = "g"
		c.ha.convertGroups([]haGroup{group})
		allowed := ""
		for _, node := range []string{"b", "c"} {
			if c.whyHAForbids("100", node) == "" {
				allowed += node
			}
		}
		if allowed != want {
			t.Errorf("%+v allows %q, want %q", group, allowed, want)
		}
	}
}

// A drain hands a VM over to HA if HA's own rule is the reason why it stays.
func TestRuleOfHAHidesNoLiveBlocker(t *testing.T) {
	for want, api := range map[string]answers{
		"clipboard=vnc": {"migrate": `{"running":1,"local_resources":["clipboard=vnc"]}`},
		"virtio-gl":     {"config": `{"vga":"virtio-gl"}`},
	} {
		api["ha"], api["rules"] = haStatus("a", "active"), nodeRule("a:2,b:1", 0)

		dom := readFirst(t, newNode(t, api))
		if !strings.Contains(dom.ExplainUnmovable(), want) || !drivertest.OnlyFailsOver(dom.Blockers) {
			t.Errorf("%s: stays for %q, can fail over: %v", want, dom.ExplainUnmovable(), drivertest.OnlyFailsOver(dom.Blockers))
		}
	}
}

// The status text shows the mode only after HA's master and then the node have taken up the request.
func TestNoMigrationToANodeThatEntersMaintenanceMode(t *testing.T) {
	const status = `[{"type":"lrm","node":"b","status":"b (active, watchdog active)",
		"maintenance-requested":%d,"maintenance-request-queued":%d}]`

	for _, c := range []struct {
		requested, queued int
		isRefused         bool
	}{{0, 0, false}, {0, 1, true}, {1, 0, true}} {
		m := newNode(t, answers{"ha": fmt.Sprintf(status, c.requested, c.queued)})
		readFirst(t, m)

		err := m.CheckMigration(t.Context(), "100", "b")
		if (err != nil) != c.isRefused || err != nil && !strings.Contains(err.Error(), "maintenance mode") {
			t.Errorf("%+v: %v", c, err)
		}

		if err := m.CheckMigration(t.Context(), "100", "c"); err != nil {
			t.Errorf("%+v, to another node: %v", c, err)
		}
	}
}

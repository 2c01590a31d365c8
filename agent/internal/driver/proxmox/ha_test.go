package proxmox

import (
	"fmt"
	"testing"

	"headroom/agent/internal/driver/managed"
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
		if dom.Migratable || dom.CanFailOver != c.canFailOver || refused != c.refused {
			t.Errorf("%s: stays for %q, can fail over: %v, but not to %q", name, dom.MigrationBlocker, dom.CanFailOver, refused)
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

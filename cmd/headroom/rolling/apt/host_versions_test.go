package apt

import "testing"

// Since pve-ha-manager 5.2.7, the command fails while HA is disarmed. Earlier versions ignore it.
func TestDisarmedHANeedsNoMaintenanceMode(t *testing.T) {
	m := newMachine(t)
	m.writeFile("etc/pve/ha/manager_status", `{"disarm":{"mode":"ignore","state":"disarmed"},`+
		`"service_status":{"vm:100":{"node":"pve2","state":"started"}},"node_status":{"pve1":"online","pve2":"online"}}`)

	if state, err := Host(m.run).Inspect(t.Context()); err != nil || len(state.Preparations) > 0 {
		t.Errorf("the run would need %v: %v", state.Preparations, err)
	}
}

// Ceph up to 18.2.4 and 19.2.6 can print inf, which is no JSON.
func TestOSDMapWithAnInfiniteScoreIsUnderstood(t *testing.T) {
	m := newMachine(t)
	m.writeFile("var/lib/ceph/osd/ceph-1/whoami", "1\n")
	m.mock("ceph", `echo '{"pools":[{"pool_name":".mgr","read_balance":{"score_acting":inf,"score_stable":inf}}],`+
		`"osds":[{"osd":1,"state":["exists","up"]}]}'`)

	if state, err := Host(m.run).Inspect(t.Context()); err != nil || len(state.Preparations) != 1 {
		t.Errorf("the run would need %v: %v", state.Preparations, err)
	}
}

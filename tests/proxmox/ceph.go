package proxmox

import "fmt"

// cephState is that of a Ceph cluster with one OSD on each node, and a pool that tolerates the loss of one.
type cephState int

const (
	cephAbsent cephState = iota
	cephHealthy
	// cephDegraded lacks the OSD of the third node.
	cephDegraded
)

var errNoCeph = newServerError("binary not installed: /usr/bin/ceph-mon")

func (c *Cluster) getCephStatus(*request) (any, error) {
	if c.ceph == cephAbsent {
		return nil, errNoCeph
	}
	newCheck := func(message string) object {
		return object{"severity": "HEALTH_WARN", "summary": object{"message": message, "count": 1}, "muted": false}
	}
	checks := object{"OSDMAP_FLAGS": newCheck("noout flag(s) set")}
	up, groups := len(c.nodeNames()), "active+clean"
	if c.ceph == cephDegraded {
		checks["OSD_DOWN"] = newCheck("1 osds down")
		up, groups = up-1, "active+undersized+degraded"
	}
	return object{
		"fsid":   "11111111-2222-4333-8444-555555555555",
		"health": object{"status": "HEALTH_WARN", "checks": checks},
		"osdmap": object{"num_osds": len(c.nodeNames()), "num_up_osds": up, "osd_up_since": 1700000000},
		"pgmap":  object{"pgs_by_state": []object{{"state_name": groups, "count": 33}}},
		"mgrmap": object{"available": true},
	}, nil
}

// getCephMetadata gives no addresses, because no daemon listens.
func (c *Cluster) getCephMetadata(*request) (any, error) {
	if c.ceph == cephAbsent {
		return nil, errNoCeph
	}
	var osds []object
	for id, node := range c.nodeNames() {
		osds = append(osds, object{"id": id, "hostname": node})
	}
	return object{"osd": osds, "mon": object{}, "mds": object{}}, nil
}

func (c *Cluster) checkCephSafety(r *request) (any, error) {
	if c.ceph == cephDegraded && r.FormValue("id") != "2" {
		return object{"safe": false, "status": "unsafe to stop osd(s) at this time (33 PGs are or would become offline)"}, nil
	}
	return object{"safe": true}, nil
}

// listCephPools follows lspools (pve-manager, PVE/API2/Ceph/Pool.pm).
func (c *Cluster) listCephPools(*request) (any, error) {
	size := min(3, len(c.nodeNames()))
	return []object{
		{"pool_name": ".mgr", "size": 3, "min_size": 2, "crush_rule_name": "replicated_rule", "bytes_used": 1 << 20},
		{"pool_name": "ceph", "size": size, "min_size": size - 1, "crush_rule_name": "replicated_rule", "bytes_used": 1 << 40},
	}, nil
}

func (c *Cluster) getCrushMap(*request) (any, error) {
	var devices, hosts, items string
	for id, node := range c.nodeNames() {
		devices += fmt.Sprintf("device %d osd.%[1]d class ssd\n", id)
		hosts += fmt.Sprintf("host %s {\n\titem osd.%d weight 1.00000\n}\n", node, id)
		items += fmt.Sprintf("\titem %s weight 1.00000\n", node)
	}
	const rule = "rule replicated_rule {\n\tstep take default\n\tstep chooseleaf firstn 0 type host\n\tstep emit\n}\n"
	return devices + hosts + "root default {\n" + items + "}\n" + rule, nil
}

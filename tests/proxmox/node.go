package proxmox

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/tests/proxmox/judge"
)

// auditorRights are those of the role PVEAuditor.
var auditorRights = []string{"Sys.Audit", "VM.Audit", "Datastore.Audit", "SDN.Audit", "Pool.Audit", "Mapping.Audit"}

// hardware is what the API shows of a node's machine.
type hardware struct {
	// machineVersion is the latest one of its QEMU; empty: the usual one.
	machineVersion         string
	cores, threads         int
	memoryMiB, zfsCacheMiB int
	isAMD, lacksBridge     bool
	// isUnreachable means that it is a member of the cluster, but its pveproxy is down.
	isUnreachable bool
	// joinedAt is when its own RRD files begin, and its rows in those of the others.
	joinedAt time.Time
	// upgradedAt is until when it ran version 8. Only the statistics show that.
	upgradedAt time.Time
}

// listPermissions follows get_effective_permissions (pve-access-control, PVE/RPCEnvironment.pm).
func (c *Cluster) listPermissions(r *request) (any, error) {
	given, out := object{}, object{}
	for _, right := range c.rights {
		given[right] = 1
	}
	if path := r.FormValue("path"); path != "" {
		return object{path: given}, nil
	}
	for _, path := range []string{"/", "/access", "/nodes", "/pool", "/sdn", "/storage", "/vms"} {
		if len(given) > 0 {
			out[path] = given
		}
	}
	for path, grantee := range c.noAccess {
		if !strings.HasPrefix(token, grantee) {
			out[path] = given
		}
	}
	for _, g := range c.listVisible() {
		if g.pool != "" && len(given) > 0 {
			out[fmt.Sprint("/vms/", g.vmid)] = given
		}
	}
	return out, nil
}

// listACL follows read_acl (pve-access-control, PVE/API2/ACL.pm). It has only the entries that deny access.
func (c *Cluster) listACL(*request) (any, error) {
	out := []object{}
	for path, grantee := range c.noAccess {
		out = append(out, object{"path": path, "type": "user", "ugid": grantee, "roleid": "NoAccess", "propagate": 1})
	}
	return out, nil
}

// getUser follows read_user (pve-access-control, PVE/API2/User.pm).
func (c *Cluster) getUser(*request) (any, error) {
	if c.access != nil {
		return object{"enable": 1, "expire": 0, "tokens": c.access.tokens}, nil
	}
	info := object{"privsep": 0, "expire": max(0, c.tokenExpiresAt.Unix())}
	return object{"enable": 1, "expire": 0, "tokens": object{"agent": info}}, nil
}

func (c *Cluster) listRunningOn(node string) []*guest {
	return slices.DeleteFunc(c.listAll(), func(g *guest) bool { return g.node != node || g.process == nil })
}

// getNodeStatus follows read_cpuinfo and read_meminfo (pve-common, PVE/ProcFSTools.pm). The cache of ZFS counts as used.
func (c *Cluster) getNodeStatus(r *request) (any, error) {
	h := c.hardware[r.PathValue("node")]
	usedMiB, mergedMiB := judge.OwnMiB+h.zfsCacheMiB, 0
	for _, g := range c.listRunningOn(r.PathValue("node")) {
		usedMiB += g.usedMiB - g.mergedMiB
		mergedMiB += g.mergedMiB
	}
	const flags = "fpu nx pni ssse3 sse4_1 sse4_2 popcnt aes abm avx avx2 bmi1 bmi2 f16c fma movbe xsave vmx"
	cpu := object{"model": "Intel(R) Xeon(R) Gold 6326 CPU @ 2.90GHz", "flags": flags, "mhz": "2900.000",
		"sockets": 1, "cores": h.cores, "cpus": h.threads}
	if h.isAMD {
		cpu["model"] = "AMD EPYC 7313 16-Core Processor"
	}
	return object{"cpuinfo": cpu, "ksm": object{"shared": mergedMiB << 20},
		"memory": object{"total": h.memoryMiB << 20, "used": min(h.memoryMiB, usedMiB) << 20}}, nil
}

// listBridges follows index (pve-manager, PVE/API2/Network.pm), which hides them without SDN.Audit.
func (c *Cluster) listBridges(r *request) (any, error) {
	if !slices.Contains(c.rights, "SDN.Audit") || c.hardware[r.PathValue("node")].lacksBridge {
		return []object{}, nil
	}
	return []object{
		{"iface": "vmbr0", "type": "bridge", "active": 1, "bridge_ports": "eno1", "mtu": "1500"},
		{"iface": "vmbr9", "type": "bridge", "active": 1, "bridge_ports": ""},
	}, nil
}

// addMemoryUse adds what the list shows of a VM's memory. Version 8 only has a rough figure, which is too low here.
func (c *Cluster) addMemoryUse(described object, g *guest) object {
	switch {
	case g.process == nil:
	case c.version < 9:
		described["mem"] = g.usedMiB << 20 * 9 / 10
	default:
		described["memhost"] = (g.usedMiB - g.mergedMiB) << 20
		described["mem"] = described["memhost"] // only the full list asks the balloon driver
	}
	return described
}

package proxmox

import (
	"cmp"
	"maps"
	"strings"
	"time"
)

// qemuVersions has the last pve-qemu-kvm of version 8, and one of version 9.
var qemuVersions = map[int]string{8: "9.2.0", 9: "11.0.0"}

// describeFully adds what vmstatus in PVE::QemuServer gets from QEMU's monitor. The figures are modelled: an idle
// disk, and a guest with half of its memory free.
func (c *Cluster) describeFully(g *guest) object {
	out := describeGuest(g)
	out["qmpstatus"] = g.monitorState()
	if g.process == nil {
		return out
	}
	out["running-qemu"] = qemuVersions[c.version]
	out["running-machine"] = "pc-i440fx-" + c.findMachineVersion(g.node) + "+pve0"
	memory := g.memoryMiB << 20
	balloon := object{"actual": memory, "max_mem": memory}
	if !g.isPaused && g.config["balloon"] != 0 {
		maps.Copy(balloon, object{"total_mem": memory, "free_mem": memory / 2, "mem_swapped_in": 0, "mem_swapped_out": 0, "last_update": time.Now().Unix()})
	}
	out["balloon"], out["ballooninfo"] = memory, balloon
	out["blockstat"] = object{"virtio0": object{"rd_operations": 1, "rd_bytes": 512, "rd_total_time_ns": 90000,
		"wr_operations": 0, "wr_bytes": 0, "wr_total_time_ns": 0, "flush_total_time_ns": 0, "timed_stats": []object{}, "account_failed": true}}
	if !g.readsSince.IsZero() {
		out["blockstat"] = object{"scsi0": g.describeSteadyReads()}
	}
	return out
}

func (g *guest) describeSteadyReads() object {
	const readsPerSecond, bytesPerRead, nanosecondsPerRead = 50, 1 << 16, 1_000_000

	reads := readsPerSecond * int(cmp.Or(g.readsUntil, time.Now()).Sub(g.readsSince).Seconds())
	return object{"rd_operations": reads, "rd_bytes": reads * bytesPerRead, "rd_total_time_ns": reads * nanosecondsPerRead,
		"wr_operations": 0, "wr_bytes": 0, "wr_total_time_ns": 0, "flush_total_time_ns": 0, "timed_stats": []object{}, "account_failed": true}
}

// monitorState is QEMU's run state. A guest that was started paused for a backup is in prelaunch.
func (g *guest) monitorState() string {
	switch {
	case g.process == nil:
		return "stopped"
	case g.isPaused && g.config["lock"] == "backup":
		return "prelaunch"
	case g.isPaused && g.hasIOError:
		return "io-error"
	case g.isPaused:
		return "paused"
	}
	return "running"
}

// findMachineVersion returns the latest one of a node's QEMU. The mock's VMs always run with that of their node.
func (c *Cluster) findMachineVersion(node string) string {
	return cmp.Or(c.hardware[node].machineVersion, strings.TrimSuffix(qemuVersions[c.version], ".0"))
}

// listMachineTypes follows PVE/API2/Qemu/Machine.pm.
func (c *Cluster) listMachineTypes(r *request) (any, error) {
	var types []object
	for _, version := range []string{"9.2", "10.0", "11.0"} {
		types = append(types, object{"id": "pc-i440fx-" + version, "type": "i440fx", "version": version})
		if version == c.findMachineVersion(r.PathValue("node")) {
			break
		}
	}
	return types, nil
}

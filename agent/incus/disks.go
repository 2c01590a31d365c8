package incus

import (
	"cmp"
	"fmt"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
)

func addDisk(dom *platform.Domain, c *cluster, in *instance, name string) {
	d := in.Devices[name]
	disk := platform.Disk{Target: name, Source: cmp.Or(d["source"], in.fullName())}
	switch pool := d["pool"]; {
	case d["source"] == "cloud-init:config" || d["source"] == "agent:config": // Incus makes them anew
		return
	case pool != "" && c.isShared(pool):
		if findObject(c.pools, pool).Driver == "ceph" {
			disk.Identity = platform.NetworkIdentity + pool + "/" + disk.Source
		}
	case pool != "" && (d["path"] == "/" || isTrue(d["dependent"])):
		size, err := parseSize(cmp.Or(d["size"], findObject(c.pools, pool).Config["volume.size"]))
		if err != nil {
			size = defaultDiskBytes
		}
		managed.AddCopiedDisk(dom, disk, pool, int64(size))
		local := blocker.New(blocker.LocalDisks, fmt.Sprintf("its disk %s is in the pool %s, which each host has for itself", name, pool))
		if !dom.Metadata.MovesDisks {
			local.Remedy = "use --with-disks, or to copy it with each migration, run " + in.formatCommand("config set", keyPrefix+"disks=move")
		}
		dom.ReplaceBlockers(local)
		return
	default:
		dom.Block(fmt.Sprintf("its disk %s is only on this host: a volume of a shared pool would move with it", name))
	}
	dom.Disks = append(dom.Disks, disk)
}

// checkMirror notes if a live copy of a VM's local disks would lose writes. Incus redirects the writes to a new overlay,
// and then mirrors that synchronously while the guest runs (sendMigrationSnapshot in driver_qemu.go).
func (m *Manager) checkMirror(dom *platform.Domain) {
	if len(dom.CopiedDisks()) > 0 {
		build := safety.ParseQEMUBuild(m.qemuVersions.Find(m.procDir, dom.PID))
		dom.MirrorFault = safety.FindMirrorFault(build, safety.MirrorSynchronously)
	}
}

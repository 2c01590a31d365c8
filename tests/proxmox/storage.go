package proxmox

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// storageSize is the capacity of each storage, in bytes.
const storageSize = 2 << 30

// metadataSize is that of each thin pool, in bytes.
const metadataSize = 100 << 20

// localPath is that of the storage "local". Only /etc differs between the nodes.
const localPath = "/etc/vz"

// zfsStorage and cephStorage are for state.moreStorages. Each is a tenth full.
var (
	zfsStorage  = object{"storage": "local-zfs", "type": "zfspool", "pool": "rpool/data", "shared": 0}
	cephStorage = object{"storage": "ceph", "type": "rbd", "pool": "ceph", "shared": 1}
)

func (c *Cluster) listStorageConfig(*request) (any, error) {
	if !slices.Contains(c.rights, "Datastore.Audit") {
		return []object{}, nil
	}
	return append([]object{
		{"storage": "local", "type": "dir", "path": localPath},
		{"storage": "local-lvm", "type": "lvmthin", "vgname": "pve", "thinpool": "data"},
		{"storage": "old-nas", "type": "nfs", "path": "/mnt/pve/old-nas", "shared": 1},
		{"storage": "nas", "type": "nfs", "path": "/mnt/pve/nas", "shared": 1},
	}, c.moreStorages...), nil
}

// describeStorages counts a disk only once it has arrived, which is the latest that a thin pool may show it.
func (c *Cluster) describeStorages(node string) []object {
	if !slices.Contains(c.rights, "Datastore.Audit") {
		return []object{}
	}
	free := c.freeSpace
	for _, g := range c.guests {
		for _, disk := range g.localDisks {
			if size, ok := disk["size"].(int); ok && g.node == node && !strings.HasPrefix(fmt.Sprint(disk["volid"]), "local-zfs:") {
				free = max(0, free-int64(size))
			}
		}
	}
	storages := []object{
		{"storage": "nas", "type": "nfs", "content": "iso,images", "active": 1, "enabled": 1, "shared": 1,
			"avail": c.freeSpace, "used": max(0, storageSize-c.freeSpace), "total": storageSize},
		{"storage": "local-lvm", "type": "lvmthin", "content": "rootdir,images", "active": 1, "enabled": 1, "shared": 0,
			"avail": free, "used": max(0, storageSize-free), "total": storageSize},
		{"storage": "old-nas", "type": "nfs", "content": "images", "active": 0, "enabled": 1, "shared": 1, "avail": 0, "used": 0, "total": 0},
		{"storage": "local", "type": "dir", "content": "backup,snippets", "active": 1, "enabled": 1, "shared": 0,
			"avail": 0, "used": storageSize / 20 * 19, "total": storageSize},
	}
	if c.isTidy {
		storages = slices.DeleteFunc(storages, func(s object) bool { return s["active"] == 0 })
	}
	for _, s := range c.moreStorages {
		storages = append(storages, object{"storage": s["storage"], "type": s["type"], "content": "rootdir,images", "active": 1, "enabled": 1,
			"shared": s["shared"], "avail": 9 << 40, "used": 1 << 40, "total": 10 << 40})
	}
	return storages
}

func (c *Cluster) listStorages(r *request) (any, error) {
	wanted := strings.Split(r.FormValue("content"), ",")
	if c.version < 9 && (slices.Contains(wanted, "vm-vol") || slices.Contains(wanted, "ct-vol")) { // they came with 9.3
		return nil, &refusal{http.StatusBadRequest, "Parameter verification failed."}
	}
	return slices.DeleteFunc(c.describeStorages(r.PathValue("node")), func(s object) bool {
		hasContent := slices.ContainsFunc(wanted, func(kind string) bool { return strings.Contains(fmt.Sprint(s["content"]), kind) })
		return r.Form.Has("storage") && s["storage"] != r.FormValue("storage") || !hasContent
	}), nil
}

// listStorageResources returns what pvestatd has published on each node.
func (c *Cluster) listStorageResources() []object {
	out := []object{}
	for _, node := range c.nodeNames() {
		for _, s := range c.describeStorages(node) {
			o := object{"id": fmt.Sprint("storage/", node, "/", s["storage"]), "type": "storage", "node": node, "status": "unknown",
				"storage": s["storage"], "plugintype": s["type"], "content": s["content"], "shared": s["shared"]}
			if s["active"] == 1 {
				maps.Copy(o, object{"status": "available", "disk": s["used"], "maxdisk": s["total"]})
			}
			out = append(out, o)
		}
	}
	return out
}

func (c *Cluster) listThinPools(*request) (any, error) {
	return []object{
		{"vg": "pve", "lv": "data", "lv_size": storageSize, "metadata_size": metadataSize, "metadata_used": c.usedMetadata},
		{"vg": "docker", "lv": "data", "lv_size": storageSize, "metadata_size": metadataSize, "metadata_used": metadataSize}, // of no storage
	}, nil
}

// isGenerated reports whether a volume is copied unasked, and before the destination's QEMU starts.
func isGenerated(disk object) bool { return disk["is_cloudinit"] == 1 || disk["is_tpmstate"] == 1 }

// copyVolumes writes the log of the copies of a guest's local volumes, and returns them as the destination names them.
func (c *Cluster) copyVolumes(t *task, g *guest, to string, withDisks bool) (arrived []object, _ error) {
	if !withDisks && slices.ContainsFunc(g.localDisks, func(disk object) bool { return !isGenerated(disk) }) {
		return nil, errors.New("can't live migrate attached local disks without with-local-disks option")
	}
	for i, disk := range g.localDisks {
		id, copied := fmt.Sprint(disk["volid"]), maps.Clone(disk)
		if isGenerated(disk) {
			c.writeLog(t, "found generated disk '%s' (in current VM config)", id)
		}
		var isTaken bool
		c.change(func() { isTaken = c.leftovers[volume{to, id}] })
		if disk["is_cloudinit"] != 1 && g.replicas == nil {
			storage, _, _ := strings.Cut(id, ":")
			copied["volid"] = fmt.Sprintf("%s:vm-%d-disk-%d", storage, g.vmid, len(g.localDisks)+i)
		} else if isTaken && disk["is_cloudinit"] == 1 { // a replica is reused
			c.writeLog(t, "file '%s' already exists", id)
			return nil, fmt.Errorf("storage migration for '%s' failed", id)
		}
		c.writeLog(t, "volume '%s' is '%s' on the target", id, copied["volid"])
		if arrived = append(arrived, copied); !isGenerated(disk) {
			c.writeMirrorLog(t, i)
		}
	}
	return arrived, nil
}

func (c *Cluster) writeMirrorLog(t *task, index int) {
	const seconds = 8
	c.writeLog(t, "starting storage migration")
	for second := range seconds {
		c.writeLog(t, "mirror-scsi%d: transferred %d.0 MiB of %d.0 MiB (%.2f%%) in %[2]ds", index, second, seconds, 100*float64(second)/seconds)
		time.Sleep(time.Second)
	}
	c.writeLog(t, "mirror-scsi%d: transferred %d.0 MiB of %[2]d.0 MiB (100.00%%) in %[2]ds, ready", index, seconds)
}

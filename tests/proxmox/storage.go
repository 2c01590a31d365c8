package proxmox

import (
	"slices"
)

// storageSize is the capacity of each storage, in bytes.
const storageSize = 2 << 30

// localPath is that of the storage "local". Only /etc differs between the nodes.
const localPath = "/etc/vz"

func (c *Cluster) listStorageConfig(*request) (any, error) {
	if !slices.Contains(c.rights, "Datastore.Audit") {
		return []object{}, nil
	}
	return []object{
		{"storage": "local", "type": "dir", "path": localPath},
		{"storage": "local-lvm", "type": "lvmthin"},
		{"storage": "nas", "type": "nfs", "path": "/mnt/pve/nas", "shared": 1},
	}, nil
}

// listStorages counts a disk only once it has arrived, which is the latest that a thin pool may show it.
func (c *Cluster) listStorages(r *request) (any, error) {
	if !slices.Contains(c.rights, "Datastore.Audit") {
		return []object{}, nil
	}
	free := c.freeSpace
	for _, g := range c.guests {
		for _, disk := range g.localDisks {
			if size, ok := disk["size"].(int); ok && g.node == r.PathValue("node") {
				free = max(0, free-int64(size))
			}
		}
	}
	all := []object{
		{"storage": "local-lvm", "type": "lvmthin", "active": 1, "enabled": 1, "shared": 0, "avail": free, "total": storageSize},
		{"storage": "nas", "type": "nfs", "active": 1, "enabled": 1, "shared": 1, "avail": c.freeSpace, "total": storageSize},
	}
	return slices.DeleteFunc(all, func(s object) bool { return r.Form.Has("storage") && s["storage"] != r.FormValue("storage") }), nil
}

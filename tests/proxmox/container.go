package proxmox

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// addContainer starts the container "dns" on the first node, with its root on shared storage, after edits have changed it.
// A container's configuration has neither a UUID nor a creation time (pve-container, PVE/LXC/Config.pm). Only its MAC
// address differs from that of an earlier one with its vmid.
func (c *Cluster) addContainer(vmid int, edits ...func(*guest)) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.createdContainers++
	g := &guest{vmid: vmid, node: c.nodes[0], isContainer: true, cores: 1, failback: 1, memoryMiB: usualMemoryMiB, usedMiB: 8}
	g.config = object{
		"hostname": "dns",
		"net0":     fmt.Sprintf("name=eth0,bridge=vmbr0,hwaddr=BC:24:11:01:00:%02X,type=veth", c.createdContainers),
		"rootfs":   fmt.Sprintf("nas:%d/vm-%[1]d-disk-0.raw,size=4G", vmid),
	}
	for _, edit := range edits {
		edit(g)
	}
	g.config["memory"], g.config["cores"] = g.memoryMiB, g.cores
	c.containers[vmid] = g
	return c.startContainer(g)
}

func (c *Cluster) startContainer(g *guest) (err error) {
	g.process, err = c.machines.startContainer(g)
	return err
}

// describeContainer follows vmstatus (pve-container, PVE/LXC.pm), in which "mem" is without the page cache.
func describeContainer(g *guest) object {
	o := describeGuest(g)
	o["type"] = "lxc"
	if g.process != nil {
		o["mem"], o["cpu"] = g.usedMiB<<20, g.meanCPU
	}
	return o
}

func (c *Cluster) listContainers(r *request) (any, error) {
	list := []object{}
	for _, g := range c.listVisible() {
		if g.isContainer && g.node == r.PathValue("node") {
			list = append(list, describeContainer(g))
		}
	}
	return list, nil
}

func (c *Cluster) getContainer(r *request) (any, error) { return describeContainer(r.guest), nil }

// listSnapshots follows list (pve-container, PVE/API2/LXC/Snapshot.pm).
func (c *Cluster) listSnapshots(r *request) (any, error) {
	var list []object
	for _, name := range r.guest.snapshots {
		list = append(list, object{"name": name, "description": "", "snaptime": 1700000000})
	}
	return append(list, object{"name": "current", "description": "You are here!", "running": toNumber(r.guest.process != nil)}), nil
}

func (c *Cluster) checkContainerMigration(r *request) (any, error) {
	if c.version < 9 {
		return nil, notImplemented(r)
	}
	allowed, others := c.checkDestinations(r.guest)
	return object{"running": toNumber(r.guest.process != nil), "allowed-nodes": allowed, "not-allowed-nodes": others,
		"dependent-ha-resources": c.listPartnerIDs(r.guest)}, nil
}

func (c *Cluster) requestContainerMigration(r *request) (any, error) {
	g, to := r.guest, r.FormValue("target")
	switch err := c.checkGuest(g); {
	case to == g.node || !slices.Contains(c.nodes, to):
		return nil, &refusal{http.StatusBadRequest, "Parameter verification failed."}
	case err != nil:
		return nil, err
	case g.process != nil && r.FormValue("restart") != "1":
		return nil, newServerError("can't migrate running container without --online or --restart")
	}
	return c.startMigration(g, to, r.user, true).upid(), nil
}

// migrateContainer follows PVE/LXC/Migrate.pm (pve-container). Only bind mounts are refused before the shutdown. A container
// that was running is started again, at its source if the migration fails.
func (c *Cluster) migrateContainer(g *guest, to string) (err error) {
	var wasRunning bool
	var copyTime time.Duration
	c.change(func() {
		if err = g.checkBindMounts(); err != nil {
			delete(g.config, "lock")
			return
		}
		wasRunning, copyTime = g.process != nil, c.copyTime
		g.stop()
	})
	if err != nil {
		return err
	}
	time.Sleep(time.Second + copyTime)
	err = c.replicateForMigration(g, to)
	c.change(func() {
		if c.failure != "" {
			err = errors.New(c.failure)
		}
		if err = cmp.Or(err, g.checkSnapshots()); err == nil {
			c.moveConfig(g, to)
		}
		delete(g.config, "lock")
		if wasRunning {
			err = errors.Join(err, c.startContainer(g))
		}
	})
	return err
}

func (g *guest) checkBindMounts() error {
	for _, key := range slices.Sorted(maps.Keys(g.config)) {
		value := fmt.Sprint(g.config[key])
		if strings.HasPrefix(key, "mp") && strings.HasPrefix(value, "/") && !strings.Contains(value, "shared=1") {
			return fmt.Errorf("cannot migrate local bind mount point '%s'", key)
		}
	}
	return nil
}

// checkSnapshots refuses those on thin LVM. Local snapshots only migrate on ZFS and btrfs.
func (g *guest) checkSnapshots() error {
	volume, _, _ := strings.Cut(fmt.Sprint(g.config["rootfs"]), ",")
	if len(g.snapshots) > 0 && strings.HasPrefix(volume, "local-lvm:") {
		return fmt.Errorf("can't migrate local volume '%s': non-migratable snapshot exists", volume)
	}
	return nil
}

package proxmox

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// addContainer starts the container "dns" on the first node, with its root on shared storage.
func (c *Cluster) addContainer(vmid int) (err error) {
	g := &guest{vmid: vmid, node: c.nodeNames()[0], memoryMiB: usualMemoryMiB}
	g.config = object{
		"hostname": "dns", "memory": usualMemoryMiB, "net0": "name=eth0,bridge=vmbr0,type=veth",
		"rootfs": fmt.Sprintf("nas:%d/vm-%[1]d-disk-0.raw,size=4G", vmid),
	}
	c.change(func() {
		c.containers[vmid] = g
		err = c.startContainer(g)
	})
	return err
}

// startContainer opens the socket by which LXC shows that a container runs.
func (c *Cluster) startContainer(g *guest) error {
	n, err := c.Agents.Node(g.node)
	if err == nil {
		g.socket, err = n.Host.ListenUnix(fmt.Sprintf("@/var/lib/lxc/%d/command", g.vmid))
	}
	return err
}

func (g *guest) stopContainer() error {
	socket := g.socket
	if socket == nil {
		return nil
	}
	g.socket = nil
	return socket.Close()
}

func describeContainer(g *guest) object {
	o := describeGuest(g)
	o["name"], o["type"] = g.config["hostname"], "lxc"
	if g.socket != nil {
		o["status"], o["pid"] = "running", 1000+g.vmid
	}
	return o
}

func (c *Cluster) listContainers(r *request) (any, error) {
	list := []object{}
	for _, g := range c.containers {
		if g.node == r.PathValue("node") {
			list = append(list, describeContainer(g))
		}
	}
	return list, nil
}

func (c *Cluster) getContainer(r *request) (any, error) { return describeContainer(r.guest), nil }

func (c *Cluster) checkContainerMigration(r *request) (any, error) {
	if c.version < 9 {
		return nil, notImplemented(r)
	}
	others := slices.DeleteFunc(c.nodeNames(), func(node string) bool { return node == r.guest.node })
	return object{"running": toNumber(r.guest.socket != nil), "allowed-nodes": others, "not-allowed-nodes": object{}}, nil
}

func (c *Cluster) requestContainerMigration(r *request) (any, error) {
	g, to := r.guest, r.FormValue("target")
	switch err := c.checkGuest(g); {
	case to == g.node || !slices.Contains(c.nodeNames(), to):
		return nil, &refusal{http.StatusBadRequest, "Parameter verification failed."}
	case err != nil:
		return nil, err
	case g.socket != nil && r.FormValue("restart") != "1":
		return nil, newServerError("can't migrate running container without --online or --restart")
	}
	return c.startTask(g, "vzmigrate", tokenUser, func(*task) error { return c.migrateContainer(g, to) }).upid(), nil
}

// migrateContainer starts a container that was running again, at its source if the migration fails.
func (c *Cluster) migrateContainer(g *guest, to string) (err error) {
	var wasRunning bool
	var copyTime time.Duration
	c.change(func() {
		wasRunning, copyTime = g.socket != nil, c.copyTime
		g.config["lock"] = "migrate"
		err = g.stopContainer()
	})
	time.Sleep(time.Second + copyTime)
	c.change(func() {
		if c.failure == "" {
			g.node = to
		} else {
			err = errors.New(c.failure)
		}
		delete(g.config, "lock")
		if wasRunning {
			err = errors.Join(err, c.startContainer(g))
		}
	})
	return err
}

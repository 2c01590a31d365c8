package proxmox

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"
)

// guestTools are qm and pct.
var guestTools = []tool{
	{"qm create", 1, newLockedTool((*Cluster).createVM)},
	{"qm start", 1, (*Nodes).startGuest},
	{"qm status", 1, newLockedTool((*Cluster).showStatus)},
	{"qm shutdown", 1, onGuest(shutDownGuest)},
	{"qm stop", 1, onGuest(stopGuest)},
	{"qm destroy", 1, onGuest(destroyGuest)},
	{"qm set", 1, onGuest(setOptions)},
	{"qm unlock", 1, onGuest(unlockGuest)},
	{"qm template", 1, onGuest(makeTemplate)},
	{"qm suspend", 1, onGuest(pauseVM)},
	{"qm resume", 1, onGuest(resumeVM)},
	{"qm migrate", 2, (*Nodes).migrateByHand},
	{"pct create", 2, newLockedTool((*Cluster).createContainer)},
	{"pct set", 1, onGuest(setOptions)},
	{"pct destroy", 1, onGuest(destroyGuest)},
	{"pvesh create", 1, (*Nodes).startByPath},
}

// onGuest makes a tool of a change to the guest that the first argument names.
func onGuest(change func(*Cluster, *guest, toolCall) error) func(*Nodes, toolCall) (string, error) {
	return newLockedTool(func(c *Cluster, call toolCall) (string, error) {
		g, err := c.findOwnGuest(call)
		if err != nil {
			return "", err
		}

		return "", change(c, g, call)
	})
}

// findOwnGuest needs c.mu. The tools know only the guests of their node.
func (c *Cluster) findOwnGuest(call toolCall) (*guest, error) {
	for _, g := range c.listAll() {
		if strconv.Itoa(g.vmid) == call.arguments[0] && g.node == call.node {
			return g, nil
		}
	}

	const format = "Configuration file 'nodes/%s/qemu-server/%s.conf' does not exist"

	return nil, newServerError(format, call.node, call.arguments[0])
}

// newCreatedGuest has the identity that version 9.3 gives each guest.
func (c *Cluster) newCreatedGuest(call toolCall) (*guest, error) {
	vmid, errID := strconv.Atoi(call.arguments[0])
	memoryMiB, errMemory := strconv.Atoi(call.options["memory"])

	if err := errors.Join(errID, errMemory); err != nil {
		return nil, err
	}

	if slices.ContainsFunc(c.listAll(), func(g *guest) bool { return g.vmid == vmid }) {
		return nil, fmt.Errorf("VM %d already exists", vmid)
	}

	now := time.Now()
	meta := fmt.Sprintf("ctime=%d,rtime=%d,uid=%.20s", now.Unix(), now.UnixMilli(), strings.ToLower(rand.Text()))
	g := &guest{
		vmid:      vmid,
		node:      call.node,
		cores:     1,
		failback:  1,
		memoryMiB: memoryMiB,
		usedMiB:   memoryMiB,
		config:    object{"meta": meta},
	}

	return g, setOptions(c, g, call)
}

// allocateVolume replaces a size in the configuration, such as "shared:1", with a volume. An import has 1 MiB.
func (g *guest) allocateVolume(key string) {
	storage, size, _ := strings.Cut(fmt.Sprint(g.config[key]), ":")

	size += "G"
	if strings.Contains(size, "import-from=") {
		size = "1M"
	}

	g.config[key] = fmt.Sprintf("%s:%d/vm-%[2]d-disk-0.raw,size=%s", storage, g.vmid, size)
}

func (g *guest) makeMAC() string {
	return fmt.Sprintf("BC:24:11:00:%02X:%02X", g.vmid>>8&0xff, g.vmid&0xff)
}

func (c *Cluster) createVM(call toolCall) (string, error) {
	g, err := c.newCreatedGuest(call)
	if err != nil {
		return "", err
	}

	model, options, _ := strings.Cut(call.options["net0"], ",")
	g.config["net0"] = model + "=" + g.makeMAC() + "," + options
	g.config["smbios1"] = "uuid=" + uuid.New().String()
	g.config["vmgenid"] = uuid.New().String()
	g.allocateVolume("scsi0")

	c.guests[g.vmid] = g
	c.addEndedTask(g, "qmcreate")

	return "", nil
}

func (c *Cluster) createContainer(call toolCall) (string, error) {
	g, err := c.newCreatedGuest(call)
	if err != nil {
		return "", err
	}

	g.isContainer = true
	g.config["net0"] = call.options["net0"] + ",hwaddr=" + g.makeMAC() + ",type=veth"
	g.allocateVolume("rootfs")

	c.containers[g.vmid] = g
	c.addEndedTask(g, "vzcreate")

	return "", nil
}

func (c *Cluster) addEndedTask(g *guest, kind string) {
	t := c.addTask(g.node, kind, rootUser, g.vmid)
	t.status = "OK"
	t.ended = time.Now()
}

// startByPath knows only /nodes/NODE/qemu/VMID/status/start. If the task fails, pvesh prints its error, and succeeds.
func (n *Nodes) startByPath(call toolCall) (string, error) {
	parts := strings.Split(strings.TrimSuffix(call.arguments[0], "/status/start"), "/")
	if len(parts) != 5 || parts[3] != "qemu" {
		return "", fmt.Errorf("the mock has no handler for '%s'", call.arguments[0])
	}

	start := toolCall{node: parts[2], arguments: parts[4:]}
	if _, err := newLockedTool((*Cluster).showStatus)(n, start); err != nil {
		return "", err
	}

	output, err := n.startGuest(start)
	if err != nil {
		return err.Error() + "\n", nil
	}

	return output, nil
}

func (n *Nodes) startGuest(call toolCall) (string, error) {
	c := n.cluster
	c.mu.Lock()
	defer c.mu.Unlock()

	g, err := c.findOwnGuest(call)
	if err != nil {
		return "", err
	}

	if err := cmp.Or(c.checkGuest(g), c.checkStart(g, g.node)); err != nil {
		return "", err
	}

	if g.process != nil {
		return "", fmt.Errorf("VM %d already running", g.vmid)
	}

	g.process, err = c.machines.startVM(g, g.node)
	if err == nil {
		c.addEndedTask(g, "qmstart")
	}

	return "", err
}

func (c *Cluster) showStatus(call toolCall) (string, error) {
	g, err := c.findOwnGuest(call)
	if err != nil {
		return "", err
	}

	if g.process == nil {
		return "status: stopped\n", nil
	}

	return "status: running\n", nil
}

func shutDownGuest(c *Cluster, g *guest, _ toolCall) error { return c.endGuest(g, "qmshutdown") }

func stopGuest(c *Cluster, g *guest, _ toolCall) error { return c.endGuest(g, "qmstop") }

func (c *Cluster) endGuest(g *guest, taskKind string) error {
	if err := c.checkGuest(g); err != nil {
		return err
	}

	g.stop()
	g.isPaused = false
	c.addEndedTask(g, taskKind)

	return nil
}

func destroyGuest(c *Cluster, g *guest, _ toolCall) error {
	if err := c.checkGuest(g); err != nil {
		return err
	}

	if g.process != nil || g.haState != "" {
		return fmt.Errorf("VM %d is running, or used in HA resources - destroy failed", g.vmid)
	}

	delete(c.guests, g.vmid)
	delete(c.containers, g.vmid)
	c.addEndedTask(g, "qmdestroy")

	return nil
}

func setOptions(c *Cluster, g *guest, call toolCall) error {
	if err := c.checkGuest(g); err != nil {
		return err
	}

	for name, value := range call.options {
		g.config[name] = value
	}

	return nil
}

func unlockGuest(_ *Cluster, g *guest, _ toolCall) error {
	delete(g.config, "lock")
	return nil
}

func makeTemplate(_ *Cluster, g *guest, _ toolCall) error {
	g.config["template"] = 1
	return nil
}

func pauseVM(_ *Cluster, g *guest, _ toolCall) error { return g.setPaused(true, "stop") }

func resumeVM(_ *Cluster, g *guest, _ toolCall) error { return g.setPaused(false, "cont") }

func (g *guest) setPaused(isPaused bool, command string) error {
	if g.process == nil {
		return fmt.Errorf("VM %d not running", g.vmid)
	}

	g.isPaused = isPaused
	_, err := g.process.askMonitor(command)

	return err
}

// migrateByHand returns when the task has ended.
func (n *Nodes) migrateByHand(call toolCall) (string, error) {
	c := n.cluster

	var started *task

	start := onGuest(func(c *Cluster, g *guest, call toolCall) error {
		if g.process != nil && call.options["online"] != "1" {
			return errors.New("can't migrate running VM without --online")
		}

		started = c.startMigration(g, call.arguments[1], rootUser, false)

		return nil
	})
	if _, err := start(n, call); err != nil {
		return "", err
	}

	return "", retryCheck(c.ctx, time.Minute, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()

		if started.status != "OK" {
			return fmt.Errorf("migration aborted: %s", strings.Join(started.log, "\n"))
		}

		return nil
	})
}

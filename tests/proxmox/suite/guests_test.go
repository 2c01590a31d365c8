package suite

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// ownTag marks the suite's guests. It is no rule.
const ownTag = "made-by-test-suite"

// guest is an entry of /cluster/resources.
type guest struct {
	VMID    int    `json:"vmid"`
	Name    string `json:"name"`
	Type    string `json:"type"`
	Node    string `json:"node"`
	Tags    string `json:"tags"`
	HAState string `json:"hastate"`
}

func (g guest) String() string { return g.Name }

func (g guest) isOwn() bool { return slices.Contains(strings.Split(g.Tags, ";"), ownTag) }

func (c *cluster) getFromAPI(n node, path string) result {
	c.t.Helper()
	return c.ssh(n, "pvesh get "+path+" --output-format json")
}

func (c *cluster) listGuests(asked node) []guest {
	c.t.Helper()

	guests, err := decode[[]guest](c.getFromAPI(asked, "/cluster/resources --type vm"))
	c.failOn(err)

	return guests
}

// nameGuest gives each guest a vmid and a name of its own, so that none inherits what the agents know of another.
func (c *cluster) nameGuest(role string) guest {
	c.lastVMID++
	return guest{VMID: c.lastVMID, Name: fmt.Sprint(role, c.lastVMID)}
}

// bootCode is all that a VM runs. It sleeps until the power button of ACPI is pressed, and then powers the VM off.
const bootCode = "\xba\x02\x06\xb8\x00\x01\xef" + // mov dx, PM1_EN; mov ax, PWRBTN_EN; out dx, ax
	"\xba\x00\x06\xfb\xf4\xed" + // wait: mov dx, PM1_STS; sti; hlt; in ax, dx
	"\xf6\xc4\x01\x74\xf5" + // test ah, PWRBTN_STS; jz wait
	"\xba\x04\x06\xb8\x00\x20\xef\xf4" // mov dx, PM1_CNT; mov ax, SLP_EN; out dx, ax; hlt

const diskImage = ownDir + "/disk.raw"

func (c *cluster) writeDiskImage(n node) {
	c.t.Helper()

	sector := make([]byte, 512)
	copy(sector, bootCode)
	copy(sector[510:], "\x55\xaa")

	c.onNode(n, "echo %s | base64 -d >%s && truncate -s 1M %[2]s", base64.StdEncoding.EncodeToString(sector), diskImage)
}

// createVM makes one on shared storage. It needs no KVM, so the nodes may be virtual.
func (c *cluster) createVM(role string, n node) guest {
	c.t.Helper()

	const command = "qm create %d --name %s --tags %s --memory 32 --kvm 0 --cpu qemu64 --boot order=scsi0 " +
		"--scsi0 %s:0,import-from=%s --net0 virtio,bridge=%s"

	g := c.nameGuest(role)
	c.onNode(n, command, g.VMID, g.Name, ownTag, c.storage, diskImage, c.bridge)

	return g
}

func (c *cluster) startVM(role string, n node) guest {
	c.t.Helper()

	g := c.createVM(role, n)
	c.onNode(n, "qm start %d", g.VMID)

	return g
}

// createContainer makes one without any program, which cannot start.
func (c *cluster) createContainer(role string, n node) guest {
	c.t.Helper()

	const command = "pct create %d %s/empty.tar.gz --hostname %s --tags %s --memory 32 --ostype unmanaged --arch amd64 " +
		"--unprivileged 0 --rootfs %s:1 --net0 name=eth0,bridge=%s"

	g := c.nameGuest(role)
	c.onNode(n, "cd %s && mkdir -p empty/etc && tar czf empty.tar.gz -C empty .", ownDir)
	c.onNode(n, command, g.VMID, ownDir, g.Name, ownTag, c.storage, c.bridge)

	return g
}

// setRules gives a VM tags of headroom.
func (c *cluster) setRules(g guest, n node, tags ...string) {
	c.t.Helper()
	c.onNode(n, "qm set %d --tags '%s;%s'", g.VMID, ownTag, strings.Join(tags, ";"))
}

// addToHA returns once HA has accepted the running VMs of a node.
func (c *cluster) addToHA(n node, guests ...guest) {
	c.t.Helper()

	for _, g := range guests {
		c.onNode(n, "ha-manager add vm:%d", g.VMID)
	}

	for _, g := range guests {
		c.awaitHA(g, n)
	}
}

// awaitHA waits until HA calls a VM started on a node, and that node's manager is active.
func (c *cluster) awaitHA(g guest, n node) {
	c.t.Helper()

	c.await(patience, func() error {
		service := fmt.Sprintf(`vm:%d \(%s, started\)`, g.VMID, n)
		return c.getFromAPI(n, "/cluster/ha/status/current").check(0, service, `"`+n.name+` \(active, watchdog`)
	})
}

// awaitMovable waits until the agent of a node has seen a guest, and knows no obstacle.
func (c *cluster) awaitMovable(g guest, n node) {
	c.t.Helper()
	c.awaitOutput("2 of 2 hosts", "doctor %s --on %s", g, n)
}

// checkRunsOn asks the kernels of the nodes, and so trusts neither headroom nor the API. It also finds a VM that
// runs twice. wanted is empty for a VM that is off.
func (c *cluster) checkRunsOn(g guest, asked []node, wanted ...node) error {
	var found []node

	for _, n := range asked {
		if strings.Contains(c.onNode(n, "ip -o link"), fmt.Sprintf(" tap%di0:", g.VMID)) {
			found = append(found, n)
		}
	}

	if !slices.Equal(found, wanted) {
		return fmt.Errorf("%s runs on %v, want %v", g, found, wanted)
	}

	return nil
}

// expectRunsOn allows for the source of a migration, which ends its QEMU last.
func (c *cluster) expectRunsOn(g guest, wanted ...node) {
	c.t.Helper()
	c.await(patience/6, func() error { return c.checkRunsOn(g, c.nodes, wanted...) })
}

// findOwner returns the node that has a guest's configuration.
func (c *cluster) findOwner(g guest, asked node) node {
	c.t.Helper()

	for _, listed := range c.listGuests(asked) {
		i := slices.IndexFunc(c.nodes, func(n node) bool { return n.name == listed.Node })
		if listed.VMID == g.VMID && i >= 0 {
			return c.nodes[i]
		}
	}

	c.t.Fatalf("no node has %s", g)

	return node{}
}

func (c *cluster) expectOwner(g guest, wanted node) {
	c.t.Helper()

	if owner := c.findOwner(g, wanted); owner != wanted {
		c.t.Fatalf("%s belongs to %s, want %s", g, owner, wanted)
	}
}

// deleteGuests repeats what fails, because HA and a task may still work on a guest.
func (c *cluster) deleteGuests() {
	c.t.Helper()

	c.await(patience, func() (err error) {
		for _, g := range c.listGuests(c.nodes[0]) {
			if g.isOwn() && err == nil {
				err = c.ssh(c.findOwner(g, c.nodes[0]), g.formatDeletion()).check(0)
			}
		}

		return err
	})
}

func (g guest) formatDeletion() string {
	if g.Type == "lxc" {
		return fmt.Sprintf("pct destroy %d", g.VMID)
	}

	script := fmt.Sprintf("qm unlock %[1]d; qm stop %[1]d; qm destroy %[1]d", g.VMID)
	if g.HAState != "" {
		return fmt.Sprintf("ha-manager remove vm:%d; %s", g.VMID, script)
	}

	return script
}

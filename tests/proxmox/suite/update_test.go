package suite

import (
	_ "embed"
	"fmt"
	"strings"
)

//go:embed update.sh
var updateScript string

const (
	readProbe  = "dpkg-query -W -f '${Version}' headroom-suite-probe"
	readBootID = "cat /proc/sys/kernel/random/boot_id"
)

// offerUpdate gives a node an update that asks for a reboot.
func (c *cluster) offerUpdate(n node) {
	c.t.Helper()

	c.t.Cleanup(func() {
		c.onNode(n, "rm -f /etc/apt/sources.list.d/headroom-suite.list && dpkg --purge headroom-suite-probe")
	})

	c.onNode(n, "set -eu\ncd %s\n%s", ownDir, updateScript)
}

func previewUpdate(c *cluster) {
	updated := c.nodes[0]
	web := c.startVM("web", updated)
	c.offerUpdate(updated)
	c.awaitMovable(web, updated)

	c.expectSuccess(c.headroom("maintain --apt --dry-run %s", updated), web.Name+" to ", "dist-upgrade")

	c.expectRunsOn(web, updated)

	if version := c.onNode(updated, readProbe); version != "1" {
		c.t.Errorf("the dry run has installed version %s", version)
	}
}

// updateAndReboot has a guest of each kind: with and without HA, and each both free and pinned.
func updateAndReboot(c *cluster) {
	updated := c.nodes[0]
	db := c.startVM("db", updated)
	web := c.startVM("web", updated)
	pinned := c.startVM("pinned", updated)
	pinnedUnderHA := c.startVM("pinned-ha", updated)

	c.setRules(pinned, updated, "headroom.pin")
	c.setRules(pinnedUnderHA, updated, "headroom.pin")
	c.addToHA(updated, db, pinnedUnderHA)
	c.offerUpdate(updated)
	c.awaitMovable(db, updated)
	c.awaitMovable(web, updated)

	refusal := c.headroom("maintain --apt --dry-run %s", updated)
	c.expectRefusal(refusal)

	stopFlags := c.findAdvice(refusal, fmt.Sprintf("(--stop %d)", pinned.VMID)) + " " +
		c.findAdvice(refusal, fmt.Sprintf("(--stop %d)", pinnedUnderHA.VMID))
	firstBoot := c.onNode(updated, readBootID)

	c.t.Cleanup(func() { c.headroom("maintain --abort") }) // it fails unless the run has stopped
	c.expectSuccess(c.headroom("maintain --apt --timeout 10m %s %s", stopFlags, updated), "node-maintenance enable")

	if c.onNode(updated, readProbe) != "2" || c.onNode(updated, readBootID) == firstBoot {
		c.t.Error("the node was not updated and rebooted")
	}

	for _, g := range []guest{db, web, pinned, pinnedUnderHA} {
		c.expectRunsOn(g, updated)
	}

	c.expectOnlyShutDown(pinned, updated)
	c.expectOnlyShutDown(pinnedUnderHA, updated)
	c.awaitHA(pinnedUnderHA, updated)

	status := c.getFromAPI(updated, "/cluster/ha/status/current")
	if strings.Contains(status.stdout, "maintenance mode") {
		c.t.Errorf("HA's maintenance mode is still set: %v", status)
	}
}

// expectOnlyShutDown checks by a node's tasks that a VM was shut down, and neither forced off nor migrated.
func (c *cluster) expectOnlyShutDown(g guest, n node) {
	c.t.Helper()

	tasks := c.getFromAPI(n, fmt.Sprintf("/nodes/%s/tasks --vmid %d", n, g.VMID))
	c.expectSuccess(tasks, `"qmshutdown"`)

	if strings.Contains(tasks.stdout, `"qmstop"`) || strings.Contains(tasks.stdout, `"qmigrate"`) {
		c.t.Errorf("%s was forced off, or has migrated: %v", g, tasks)
	}
}

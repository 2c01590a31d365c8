package suite

import (
	_ "embed"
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

func updateAndReboot(c *cluster) {
	updated := c.nodes[0]
	db := c.startVM("db", updated)
	web := c.startVM("web", updated)

	c.addToHA(db, updated)
	c.offerUpdate(updated)
	c.awaitMovable(db, updated)
	c.awaitMovable(web, updated)

	firstBoot := c.onNode(updated, readBootID)

	c.t.Cleanup(func() { c.headroom("maintain --abort") }) // it fails unless the run has stopped
	c.expectSuccess(c.headroom("maintain --apt --timeout 10m %s", updated), "node-maintenance enable")

	if c.onNode(updated, readProbe) != "2" || c.onNode(updated, readBootID) == firstBoot {
		c.t.Error("the node was not updated and rebooted")
	}

	c.expectRunsOn(db, updated)
	c.expectRunsOn(web, updated)

	if status := c.getFromAPI(
		updated,
		"/cluster/ha/status/current",
	); strings.Contains(
		status.stdout,
		"maintenance mode",
	) {
		c.t.Errorf("HA's maintenance mode is still set: %v", status)
	}
}

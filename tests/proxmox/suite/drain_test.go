package suite

import (
	"fmt"
	"strings"
)

// drain returns the result of a drain that ends with the scenario.
func (c *cluster) drain(n node, flags string) result {
	c.t.Helper()
	c.t.Cleanup(func() { c.expectSuccess(c.headroom("undrain --on %s", n)) })

	return c.headroom("drain --on %s --wait --timeout 3m %s", n, flags)
}

// expectElsewhere checks that a VM runs once, and not on that node.
func (c *cluster) expectElsewhere(g guest, left node) {
	c.t.Helper()

	owner := c.findOwner(g, left)
	if owner == left {
		c.t.Fatalf("%s is still on %s", g, left)
	}

	c.expectRunsOn(g, owner)
}

func drainAndReturn(c *cluster) {
	drained := c.nodes[0]
	guests := []guest{c.startVM("web", drained), c.startVM("mail", drained)}

	for _, g := range guests {
		c.awaitMovable(g, drained)
	}

	c.expectSuccess(c.drain(drained, ""), "may be rebooted")

	for _, g := range guests {
		c.expectElsewhere(g, drained)
	}

	c.expectSuccess(c.headroom("undrain --return --on %s", drained))

	for _, g := range guests {
		c.expectRunsOn(g, drained)
	}
}

func drainBesideShutOffVM(c *cluster) {
	drained, other := c.nodes[0], c.nodes[1]
	old := c.createVM("old", drained)
	c.awaitOutput(old.Name, "drain --dry-run --on %s", drained)

	r := c.drain(drained, "")
	c.expectSuccess(r, old.Name+" is shut off")
	c.expectOwner(old, drained)

	advice := c.findAdvice(r, `(qm migrate \d+ HOST)`)
	c.onNode(drained, "%s", strings.Replace(advice, "HOST", other.name, 1))

	c.expectOwner(old, other)
}

// leaveToHA is the guide's procedure to reboot one node, with a guest that HA would bring back at once.
func leaveToHA(c *cluster) {
	drained, other := c.nodes[0], c.nodes[1]
	db := c.startVM("db", drained)
	web := c.startVM("web", drained)

	c.addToHA(drained, db)
	c.restrictTo(db, fmt.Sprintf("%s:2,%s:1", drained, other))
	c.awaitOutput("HA rule only-"+db.Name, "doctor %s --on %s", db, drained)
	c.awaitMovable(web, drained)

	first := c.drain(drained, "--leave-to-ha")
	c.expectSuccess(first)
	c.expectRunsOn(db, drained)
	c.expectElsewhere(web, drained)

	enable := c.findAdvice(first, `(ha-manager crm-command node-maintenance enable [\w-]+)`)
	disable := strings.Replace(enable, "enable", "disable", 1)

	c.t.Cleanup(func() { c.onNode(drained, "%s", disable) })
	c.onNode(drained, "%s", enable)

	c.expectSuccess(c.drain(drained, ""), "may be rebooted")
	c.expectRunsOn(db, other)

	c.expectSuccess(c.headroom("undrain --on %s", drained))
	c.onNode(drained, "%s", disable)
	c.expectSuccess(c.headroom("undrain --return --on %s", drained))

	c.awaitHA(db, drained)
	c.expectRunsOn(db, drained)
	c.expectRunsOn(web, drained)
}

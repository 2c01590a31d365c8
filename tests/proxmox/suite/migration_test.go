package suite

import (
	"fmt"
)

func (c *cluster) migrate(g guest, from, to node) result {
	c.t.Helper()
	return c.headroom("migrate %s --on %s --to %s --wait", g, from, to)
}

func migrateVM(c *cluster) {
	from, to := c.nodes[0], c.nodes[1]
	web := c.startVM("web", from)
	c.awaitMovable(web, from)

	c.expectSuccess(c.migrate(web, from, to), fmt.Sprintf("%s runs on %s", web, to))

	c.expectRunsOn(web, to)
	c.expectOwner(web, to)
	c.awaitOutput(web.Name+` \(\d+\) +running`, "vms --on %s", to)
}

func listExternalMigration(c *cluster) {
	from, to := c.nodes[0], c.nodes[2]
	web := c.startVM("web", from)
	c.awaitMovable(web, from)

	c.onNode(from, "qm migrate %d %s --online", web.VMID, to)

	c.awaitOutput(fmt.Sprintf(`%s.* %s +%s .*moved .*other`, web, from, to), "migrations -v --on %s", from)
}

// The lock is the one that a killed migration leaves behind.
func unlockVM(c *cluster) {
	from, to := c.nodes[0], c.nodes[1]
	web := c.startVM("web", from)
	c.onNode(from, "qm set %d --lock migrate", web.VMID)

	alarm := c.awaitOutput("qm unlock", "health --on %s", from)
	c.expectRefusal(c.migrate(web, from, to), "lock")

	c.onNode(from, "%s", c.findAdvice(alarm, `(qm unlock \d+)`))
	c.onNode(from, "%s", c.findAdvice(alarm, "`(headroom health --acknowledge [^`]+)`"))

	c.awaitMovable(web, from)
	c.expectSuccess(c.migrate(web, from, to))
	c.expectRunsOn(web, to)
}

func resumeVM(c *cluster) {
	from, to := c.nodes[0], c.nodes[1]
	web := c.startVM("web", from)
	c.awaitMovable(web, from)
	c.onNode(from, "qm suspend %d", web.VMID)

	refusal := c.migrate(web, from, to)
	c.expectRefusal(refusal, "it is paused")

	c.onNode(from, "%s", c.findAdvice(refusal, "`(qm resume [^`]+)`"))

	c.awaitMovable(web, from)
	c.expectSuccess(c.migrate(web, from, to))
	c.expectRunsOn(web, to)
}

// migrateWithAdvisedFlag repeats a refused migration with the flag that the refusal names.
func (c *cluster) migrateWithAdvisedFlag(g guest, from, to node) {
	c.t.Helper()

	refusal := c.awaitOutput("is shut off", "migrate %s --on %s --to %s --wait", g, from, to)
	c.expectRefusal(refusal)
	c.expectOwner(g, from)

	flag := c.findAdvice(refusal, `add (--[a-z-]+)`)
	c.expectSuccess(c.headroom("migrate %s --on %s --to %s --wait %s", g, from, to, flag))
	c.expectOwner(g, to)
}

func migrateShutOffVM(c *cluster) {
	web := c.createVM("web", c.nodes[0])

	c.migrateWithAdvisedFlag(web, c.nodes[0], c.nodes[1])

	c.expectRunsOn(web)
}

// Version 9.3 gives each new or changed container the setting meta.
func migrateNewContainer(c *cluster) {
	dns := c.createContainer("dns", c.nodes[0])

	c.migrateWithAdvisedFlag(dns, c.nodes[0], c.nodes[1])
}

func pinByPrintedTag(c *cluster) {
	from, to := c.nodes[0], c.nodes[1]
	web := c.startVM("web", from)
	c.awaitMovable(web, from)

	advice := c.ssh(from, "headroom rules add "+web.Name+" pin")
	c.onNode(from, "%s", c.findAdvice(advice, "(qm set [^`\n]+)"))

	c.expectRefusal(c.migrate(web, from, to), "pinned")
	c.expectRunsOn(web, from)

	if guests := c.listGuests(from); !guests[0].isOwn() {
		c.onNode(from, "qm set %d --tags %s", web.VMID, ownTag)
		c.t.Errorf("the command has replaced the other tags with %q", guests[0].Tags)
	}
}

func migrateUnderHA(c *cluster) {
	from, to := c.nodes[0], c.nodes[1]
	db := c.startVM("db", from)
	c.addToHA(from, db)
	c.awaitMovable(db, from)

	c.expectSuccess(c.migrate(db, from, to), fmt.Sprintf("%s runs on %s", db, to))

	c.expectRunsOn(db, to)
	c.awaitHA(db, to)
}

// The rule is only a moment old.
func obeyNodeAffinity(c *cluster) {
	from, forbidden, allowed := c.nodes[0], c.nodes[1], c.nodes[2]
	db := c.startVM("db", from)
	c.addToHA(from, db)
	c.awaitMovable(db, from)

	c.restrictTo(db, from.name+","+allowed.name)

	c.expectRefusal(c.migrate(db, from, forbidden), "HA rule only-"+db.Name)
	c.expectRunsOn(db, from)

	c.expectSuccess(c.migrate(db, from, allowed))
	c.expectRunsOn(db, allowed)
}

// restrictTo adds a strict rule of HA, which ends with the guest's resource.
func (c *cluster) restrictTo(g guest, nodes string) {
	c.t.Helper()

	const command = "ha-manager rules add node-affinity only-%s --resources vm:%d --nodes %s --strict 1"

	c.onNode(c.nodes[0], command, g, g.VMID, nodes)
}

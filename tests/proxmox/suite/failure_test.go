package suite

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

const (
	// failureTime covers HA's fencing, and the five minutes for which a returned node may start its guests.
	failureTime = 8 * time.Minute
	// rosterTime is how long an agent may take to tell the others of a change to its guests. No command shows that.
	rosterTime = 30 * time.Second
)

// switchOff cuts the power of nodes. They return at the end of the scenario, or at the call of the result.
func (c *cluster) switchOff(failed ...node) (restore func()) {
	c.t.Helper()

	restore = func() {
		for _, n := range failed {
			c.failOn(c.restorePower(context.Background(), n.address))
		}

		failed = nil

		c.awaitQuorum()
		c.awaitAgents()
	}
	c.t.Cleanup(restore)

	time.Sleep(rosterTime)

	for _, n := range failed {
		c.failOn(c.cutPower(c.t.Context(), n.address))
	}

	return restore
}

func (c *cluster) awaitQuorum() {
	c.t.Helper()

	for _, n := range c.nodes {
		c.await(failureTime, func() error { return c.ssh(n, "pvecm status").check(0, `Total votes: +3`) })
	}
}

// awaitFates waits until headroom names exactly these guests of a failed node, with these states.
func (c *cluster) awaitFates(asked, failed node, wanted map[guest]api.GuestState) {
	c.t.Helper()

	c.await(failureTime, func() error {
		r := c.headroom("health --json --on %s", asked)

		health, err := decode[api.Health](r)
		if err != nil {
			return err
		}

		i := slices.IndexFunc(health.Failures, func(f api.HostFailure) bool {
			return f.Host == failed.name && f.Until.IsZero()
		})
		if i < 0 || len(health.Failures[i].Guests) != len(wanted) {
			return fmt.Errorf("want %v, but %v", wanted, r)
		}

		for g, state := range wanted {
			isListed := func(fate api.GuestFate) bool { return fate.Name == g.Name && fate.State == state }
			if !slices.ContainsFunc(health.Failures[i].Guests, isListed) {
				return fmt.Errorf("want %s %s, but %v", g, state, r)
			}
		}

		return nil
	})
}

// awaitScript returns the restart script for guests, as an operator would copy it.
func (c *cluster) awaitScript(asked, failed node, guests ...guest) string {
	c.t.Helper()

	var r result
	for _, g := range guests {
		call := fmt.Sprintf("restart_guest qemu %d ", g.VMID)
		r = c.awaitOutput(call, "health --powered-off %s --on %s", failed, asked)
	}

	return c.findAdvice(r, `(?s)(restart_guest\(\).*restart_guest qemu [^\n]*)`)
}

// runRestartScript follows the script's advice if it refuses a guest's volume. Proxmox VE checks no locked guest, so
// that depends on whether the agent has asked since the lock was set.
func (c *cluster) runRestartScript(n node, script string, g guest) {
	c.t.Helper()

	first := c.ssh(n, script)
	if !strings.Contains(first.stderr, "was not started") {
		c.expectSuccess(first)
		return
	}

	volume := c.findAdvice(first, `its volume (\S+) was not checked; if \S+ has it, add it to this guest's command`)
	c.onNode(n, "%s", strings.Replace(script, " # "+g.Name, " "+volume+" # "+g.Name, 1))
}

func refuseWrongStatement(c *cluster) {
	c.expectRefusal(c.headroom("health --powered-off %s --on %s", c.nodes[2], c.nodes[0]), c.nodes[2].name)
}

// A new VM counts with its whole vCPU, so the small nodes of a test take only one each.
func cutPower(c *cluster) {
	asked, failed := c.nodes[0], c.nodes[2]
	survivors := c.nodes[:2]

	db := c.startVM("db", failed)
	locked := c.startVM("locked", failed)
	left := c.startVM("left", failed)
	template := c.createVM("template", failed)

	c.onNode(failed, "qm template %d", template.VMID)
	c.onNode(failed, "qm set %d --lock backup", locked.VMID)
	c.setRules(db, failed, "headroom.host.must-not."+asked.name)
	c.addToHA(failed, db)
	c.runPrintedHARules(asked, "HA may restart "+db.Name+" on "+asked.name)
	c.awaitMovable(left, failed)

	restore := c.switchOff(failed)

	c.t.Log("HA recovers its guest within the printed rule, and headroom names the others")
	c.awaitFates(asked, failed, map[guest]api.GuestState{db: "recovered", locked: "down", left: "down"})
	c.failOn(c.checkRunsOn(db, survivors, survivors[1]))

	c.t.Log("the printed command unlocks a guest")
	statement := c.headroom("health --powered-off %s --on %s", failed, asked)
	c.onNode(asked, "%s", c.findAdvice(statement, "(sed -i [^`\n]+\\.conf)"))

	c.t.Log("the printed script starts a guest once")
	script := c.awaitScript(asked, failed, locked, left)
	withoutLeft := strings.Replace(script, fmt.Sprintf("restart_guest qemu %d", left.VMID), "true", 1)
	c.runRestartScript(asked, withoutLeft, locked)
	c.failOn(c.ssh(survivors[1], withoutLeft).checkOutput("it is no longer on " + failed.name))
	c.failOn(c.checkRunsOn(locked, survivors, c.findOwner(locked, asked)))

	restore()

	c.t.Log("the script refuses once the node is back, and the guest that is still off is named")
	c.failOn(c.ssh(asked, script).checkOutput(fmt.Sprintf("%d was not started", left.VMID)))
	c.expectRunsOn(left)

	var health result

	c.await(failureTime, func() error {
		health = c.headroom("health --on %s", asked)
		return health.checkOutput(`guests_left_off.*\n.*` + left.Name)
	})

	if strings.Contains(health.stdout, template.Name) {
		c.t.Errorf("the template is named: %v", health)
	}

	for _, g := range []guest{db, locked} {
		c.expectElsewhere(g, failed)
	}
}

func loseQuorum(c *cluster) {
	survivor, failed := c.nodes[0], c.nodes[2]
	web := c.startVM("web", failed)
	c.awaitMovable(web, failed)

	restore := c.switchOff(c.nodes[1], failed)

	c.awaitFates(survivor, failed, map[guest]api.GuestState{web: "unknown"})

	statement := c.awaitOutput("lost its quorum", "health --powered-off %s --on %s", failed, survivor)
	if strings.Contains(statement.stdout, "restart_guest") {
		c.t.Fatalf("there is a script without a quorum: %v", statement)
	}

	advice := c.findAdvice(statement, "`(pvecm expected VOTES)`")
	votes := c.findAdvice(c.ssh(survivor, "pvecm status"), `Total votes: +(\d+)`)
	c.onNode(survivor, "%s", strings.Replace(advice, "VOTES", votes, 1))

	c.awaitScript(survivor, failed, web)
	c.expectSuccess(
		c.headroom("health --powered-off %s --restart --on %s", failed, survivor),
		web.Name+" on "+survivor.name+": running",
	)
	c.failOn(c.checkRunsOn(web, c.nodes[:1], survivor))

	c.awaitFates(survivor, failed, map[guest]api.GuestState{web: "recovered"})

	restore()

	c.expectRunsOn(web, survivor)

	c.await(patience, func() error {
		returned := c.headroom("undrain --return --on %s", failed)
		if err := c.checkRunsOn(web, c.nodes, failed); err != nil {
			return fmt.Errorf("%w: %v", err, returned)
		}

		return nil
	})
}

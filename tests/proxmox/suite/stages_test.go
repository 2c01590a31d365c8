package suite

import (
	"fmt"
	"strings"

	"headroom/agent/api"
)

// stage is how far the guide's installation has come.
type stage int

const (
	bare      stage = iota // without headroom
	readOnly               // with agents that may only advise
	migrating              // with the privilege to migrate
)

// ownDir exists on the nodes from the start of the suite to its end. An interrupted run leaves it behind.
const ownDir = "/var/lib/headroom-suite"

// claim changes nothing unless all on the cluster is the suite's own. It removes what an interrupted run has left.
func (c *cluster) claim() {
	c.failOn(c.checkSpare())

	for _, n := range c.nodes {
		c.onNode(n, "mkdir -p %s", ownDir)
		c.writeDiskImage(n)
	}

	c.deleteGuests()
	c.uninstall()
}

// checkSpare returns an error if the suite could harm anything that it has not made.
func (c *cluster) checkSpare() error {
	members, err := decode[[]struct{ Type, Name string }](c.getFromAPI(c.nodes[0], "/cluster/status"))
	if err != nil {
		return err
	}

	others := map[string]bool{}
	for _, member := range members {
		if member.Type == "node" {
			others[member.Name] = true
		}
	}

	for _, n := range c.nodes {
		if !others[n.name] {
			return fmt.Errorf("%s is not in the cluster of %s, or was named twice", n, c.nodes[0])
		}

		delete(others, n.name)

		if c.ssh(n, "test -d "+ownDir+" || ! test -e /etc/headroom").code != 0 {
			return fmt.Errorf("%s has headroom, and the suite would delete its data: remove it with --purge first", n)
		}
	}

	if len(others) > 0 {
		return fmt.Errorf("the cluster has %d more nodes: the suite needs exactly three", len(others))
	}

	for _, g := range c.listGuests(c.nodes[0]) {
		if !g.isOwn() {
			return fmt.Errorf(
				"the suite has not made the guest %d, and would cut its power: use a spare cluster",
				g.VMID,
			)
		}
	}

	return nil
}

func (c *cluster) release() {
	c.uninstall()

	for _, n := range c.nodes {
		c.onNode(n, "rm -r %s", ownDir)
	}
}

// reach lets each scenario also run alone, and after one that has failed.
func (c *cluster) reach(wanted stage) {
	c.t.Helper()

	if c.stage > wanted {
		c.uninstall()
	}

	if c.stage == bare && wanted > bare {
		c.install()
	}

	if c.stage == readOnly && wanted > readOnly {
		c.allowMigrations()
	}
}

func (c *cluster) runInstall(flags string) result {
	c.t.Helper()
	return c.headroom("install %s root@%s", flags, strings.Join(c.addresses, " root@"))
}

func (c *cluster) install() result {
	c.t.Helper()

	c.stage = readOnly
	r := c.runInstall("--yes --package " + *packageFile)
	c.expectSuccess(r)
	c.awaitAgents()

	return r
}

func (c *cluster) uninstall() {
	c.t.Helper()

	c.expectSuccess(c.runInstall("--yes --remove --purge"))
	c.expectSuccess(c.run("rm", "-rf", c.home+"/headroom-ca", c.home+"/.config", c.home+"/.local"))
	c.stage = bare
}

// allowMigrations is step 5 of the guide.
func (c *cluster) allowMigrations() {
	c.t.Helper()

	c.onNode(c.nodes[0], "pveum role add HeadroomMove --privs VM.Audit,VM.Migrate")
	c.onNode(c.nodes[0], "pveum acl modify /vms --users headroom@pve --roles HeadroomMove")
	c.stage = migrating
}

// awaitAgents waits until each agent is ready, and sees the others.
func (c *cluster) awaitAgents() {
	c.t.Helper()

	for _, n := range c.nodes {
		c.await(3*patience, func() error {
			status, err := decode[api.Status](c.headroom("status --json --on %s", n))
			if err == nil && (!status.Ready || status.Mesh.Alive < len(c.nodes)) {
				return fmt.Errorf("%s sees %d agents, and says %q", n, status.Mesh.Alive, status.NotReady)
			}

			return err
		})
	}
}

package suite

import (
	"fmt"
	"strings"
	"time"
)

func refuseForeignGuest(c *cluster) {
	first := c.nodes[0]
	g := c.createVM("foreign", first)

	c.onNode(first, "qm set %d --tags prod", g.VMID)
	err := c.checkSpare()
	c.onNode(first, "qm set %d --tags %s", g.VMID, ownTag)

	if err == nil || !strings.Contains(err.Error(), fmt.Sprint(g.VMID)) {
		c.t.Errorf("a cluster with the guest %d gives %v", g.VMID, err)
	}
}

// expectNoTrace checks for the package, its files, the user and the roles.
func (c *cluster) expectNoTrace() {
	c.t.Helper()

	for _, n := range c.nodes {
		c.onNode(n, "! test -e /usr/bin/headroom && ! test -e /etc/headroom && ! test -e /var/lib/headroom")
	}

	access := c.onNode(c.nodes[0], "pveum user list --output-format json && pveum role list --output-format json")
	if strings.Contains(strings.ToLower(access), "headroom") {
		c.t.Errorf("the users and roles are %s", access)
	}
}

func previewInstallation(c *cluster) {
	const holdLock = "setsid flock -F /var/lib/dpkg/lock-frontend sleep 120 </dev/null >/dev/null 2>&1 & echo $!"

	busy := c.nodes[1]
	holder := c.onNode(busy, holdLock)
	r := c.runInstall("--dry-run --package " + *packageFile)
	c.onNode(busy, "kill %s", holder)

	c.expectSuccess(r, busy.name+" is running a package manager")

	if strings.Count(r.stdout, "package manager") > 1 {
		c.t.Errorf("only %s has a lock, but %v", busy, r)
	}

	for _, n := range c.nodes {
		c.expectSuccess(r, n.name+` .*install .*create an API token.*join in mode advise`)
	}

	c.expectNoTrace()
}

func installAgents(c *cluster) {
	c.install()

	tokens := c.onNode(c.nodes[0], "pveum user token list headroom@pve --output-format json")

	for _, n := range c.nodes {
		if !strings.Contains(tokens, `"agent-`+n.name+`"`) {
			c.t.Errorf("%s has no token of its own: %s", n, tokens)
		}

		c.failOn(c.ssh(n, "headroom doctor").checkOutput(`proxmox +ok .*node ` + n.name))
		c.expectSuccess(c.headroom("status --on %s", n), `Mode: +advise`, `, connected`)
	}
}

func repeatInstallation(c *cluster) {
	const readSecrets = "sha256sum /etc/headroom/proxmox.token /etc/headroom/host.key"

	before := c.onNode(c.nodes[0], readSecrets)
	r := c.runInstall("--yes --package " + *packageFile)

	for _, n := range c.nodes {
		c.expectSuccess(r, n.name+` .* none\n`)
	}

	if c.onNode(c.nodes[0], readSecrets) != before {
		c.t.Error("the node has a new token or key")
	}
}

func grantMigrations(c *cluster) {
	from, to := c.nodes[0], c.nodes[1]
	web := c.startVM("web", from)

	c.awaitOutput("the token may not migrate it", "doctor %s --on %s", web, from)
	c.expectRefusal(c.migrate(web, from, to), "VM.Migrate")
	c.expectRunsOn(web, from)

	c.allowMigrations()
	c.awaitMovable(web, from)
	c.expectSuccess(c.migrate(web, from, to))
	c.expectRunsOn(web, to)
}

func removeAgents(c *cluster) {
	web := c.startVM("web", c.nodes[0])

	c.uninstall()

	c.expectNoTrace()
	c.expectRunsOn(web, c.nodes[0])
}

func installUnderPolicy(c *cluster) {
	const lifetime = 7 * 24 * time.Hour

	from, to := c.nodes[0], c.nodes[1]

	const policy = "max-lifetime=%.0f,require-privilege-separation=1"

	c.onNode(from, "pvesh set /cluster/options --token-policy "+policy, lifetime.Seconds())
	c.t.Cleanup(func() { c.onNode(from, "pvesh set /cluster/options --delete token-policy") })

	web := c.startVM("web", from)
	c.reach(migrating)

	c.awaitMovable(web, from)
	c.expectSuccess(c.migrate(web, from, to))
	c.expectRunsOn(web, to)

	c.awaitOutput("token_expiring", "health --on %s", from)
}

package proxmox

import (
	"context"
	"fmt"
	"path/filepath"
	"time"
)

func usesSnippet(g *guest) { g.config["cicustom"] = "user=local:snippets/web.yaml" }

func addSnippetOnLastNode(c *Cluster) error {
	return writeFile(filepath.Join(c.Agents.Nodes[2].Host.Dir(), localPath, "snippets/web.yaml"), "")
}

// hasLargeDisk gives a guest a disk of which h1 can store one, and keeps it away from h2.
func hasLargeDisk(g *guest) {
	disk := object{"volid": fmt.Sprintf("local-lvm:vm-%d-disk-0", g.vmid), "size": 600 << 20, "cdrom": 0}
	hasLocal(disk, "headroom.host.must-not.h2")(g)
}

// expectEmpty asks once whether the drain of h0 is complete.
func expectEmpty(want bool) step {
	return func(ctx context.Context, c *Cluster) error {
		drain, err := c.Agents.Nodes[0].Client.Drain(ctx)
		if err == nil && drain.Done() != want {
			return fmt.Errorf("the drain is %+v, want it complete: %t", drain, want)
		}
		return err
	}
}

// safetySituations are about what Proxmox VE does not check itself.
var safetySituations = []Situation{
	{
		Name: "only one node has the snippet", guest: usesSnippet, cluster: seesStorage, prepare: addSnippetOnLastNode,
		home: "h2", requests: 1,
		play: inOrder(
			isRefused("local:snippets/web.yaml .cicustom., which this host does not have"),
			expectOutput("h0", "drain --wait --timeout 1m", "<nil>"),
		),
	},
	{Name: "the token cannot check a snippet", guest: usesSnippet, home: "h1", requests: 1, play: inOrder(
		expectOutput("h0", "doctor", "storage +warn"),
		migrations,
		expectOutput("h0", "migrations -v", "not checked: give the token Datastore.Audit"),
	)},
	{
		Name: "a thin pool has space for one of two disks", guest: hasLargeDisk, cluster: seesStorage, prepare: hasNeighbour(hasLargeDisk),
		home: "h1", requests: 1,
		play: inOrder(
			changeState(func(s *state) { s.freeSpace, s.copyTime = 1<<30, 5*time.Second }),
			expectOutput("h0", "drain --with-disks --dry-run", "922 MiB of usable space, and 1.2 GiB are needed"),
			expectOutput("h0", "migrate web h1 --with-disks", "h1"),
			isRequested,
			expectOutput("h0", "drain --with-disks --wait --timeout 25s", "(?s)322 MiB are usable.*not empty"),
		),
	},
	{
		Name: "the storages are nearly full",
		cluster: func(s *state) {
			seesStorage(s)
			s.freeSpace, s.usedMetadata = 100<<20, 93<<20
		},
		play: inOrder(
			retryStep(expectOutput("h1", "health", "(?s)pool nas is 95 % full.*pool local-lvm is 95 % full.*thin pool local-lvm is 93 % full")),
			retryStep(expectOutput("h1", "capacity -v", `LOW\nnas +.shared.*\nold-nas .*unknown .no answer.*\n(local-lvm .*yes\n){6}\n`)),
		),
	},
	{Name: "a drained node is only empty while the API says so", home: "h1", requests: 1, play: inOrder(
		migrations,
		expectOutput("h0", "drain --wait --timeout 1m", "drained and empty"),
		changeState(func(s *state) { s.isAway = true }),
		expectEmpty(false),
		changeState(func(s *state) { s.isAway = false }),
		retryStep(expectEmpty(true)),
	)},
	{Name: "a drain does not repeat a failed restart", prepare: hasContainer, cluster: seesStorage, requests: 1, play: inOrder(
		isStopped,
		changeState(func(s *state) { s.failure = "the volume cannot be exported" }),
		expectOutput("h0", "drain --restart-containers --wait --timeout 25s", "not restarted again.*cannot be exported"),
	)},
}

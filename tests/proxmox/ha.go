package proxmox

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// haRound is how long HA takes for each step. The real one takes up to ten seconds.
	haRound = 7 * time.Second
	// watchdogRounds is after how many rounds without a quorum a node with HA guests is reset. The real one takes a minute.
	watchdogRounds  = 2
	maintenanceMode = "maintenance mode"
)

// haManager is the state of HA beside its guests.
type haManager struct {
	isRunning bool
	// requests switch the maintenance mode of nodes. The master accepts them in one round, and the nodes follow in the next.
	requests, accepted  map[string]bool
	roundsWithoutQuorum int
	// fenced are the nodes that their watchdogs have reset.
	fenced []string
}

// hasQuorum gives each node one vote.
func (c *Cluster) hasQuorum() bool {
	online := slices.DeleteFunc(c.nodeNames(), func(node string) bool { return c.offline[node] })
	return 2*len(online) > len(c.nodeNames())
}

func (c *Cluster) runHA() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-time.After(haRound):
			c.change(c.playHARound)
		}
	}
}

func (c *Cluster) playHARound() {
	if !c.ha.isRunning {
		return
	}
	if !c.hasQuorum() {
		c.ha.roundsWithoutQuorum++
		if c.ha.roundsWithoutQuorum >= watchdogRounds {
			c.fenceNodes()
		}
		return
	}
	for node, isEnabled := range c.ha.accepted {
		c.modes[node] = "active"
		if isEnabled {
			c.modes[node] = maintenanceMode
		}
	}
	c.ha.accepted, c.ha.roundsWithoutQuorum = maps.Clone(c.ha.requests), 0
	clear(c.ha.requests)
	for _, g := range c.guests {
		if g.haState != "started" {
			continue
		}
		if c.modes[g.node] == maintenanceMode {
			g.evacuatedFrom = cmp.Or(g.evacuatedFrom, g.node)
		} else if g.evacuatedFrom == g.node {
			g.evacuatedFrom = ""
		}
		c.startHAMigration(g, c.chooseNode(g))
	}
}

func (c *Cluster) fenceNodes() {
	for _, g := range c.guests {
		if g.haState != "" && g.process != nil {
			c.ha.fenced = append(c.ha.fenced, g.node)
			c.stopGuestsOn(g.node)
		}
	}
}

func (c *Cluster) stopGuestsOn(node string) {
	for _, g := range c.guests {
		if g.node == node {
			g.process.stop()
			g.process = nil
		}
	}
}

// chooseNode returns where HA wants a guest: among the open nodes of the highest priority, where it came from or is.
func (c *Cluster) chooseNode(g *guest) string {
	open := slices.DeleteFunc(slices.Concat([]string{g.evacuatedFrom, g.node}, c.nodeNames()), func(node string) bool {
		return node == "" || c.offline[node] || c.modes[node] == maintenanceMode
	})
	switch {
	case len(open) == 0:
		return g.node
	case g.failback == 0:
		return open[0]
	}
	return slices.MaxFunc(open, func(a, b string) int { return cmp.Compare(c.findPriority(g, a), c.findPriority(g, b)) })
}

// findPriority returns -1 for a node that no rule of the guest names.
func (c *Cluster) findPriority(g *guest, node string) int {
	for _, rule := range c.rules {
		for entry := range strings.SplitSeq(fmt.Sprint(rule["nodes"]), ",") {
			if name, text, _ := strings.Cut(entry, ":"); name == node && rule["resources"] == fmt.Sprint("vm:", g.vmid) {
				priority, _ := strconv.Atoi(text) // 0 if none is given
				return priority
			}
		}
	}
	return -1
}

// startHAMigration ignores a guest that is there or already migrating. The caller holds c.mu.
func (c *Cluster) startHAMigration(g *guest, to string) {
	if g.node == to || g.haState == "migrate" {
		return
	}
	g.haState = "migrate"
	c.working.Go(func() {
		time.Sleep(haRound)
		c.change(func() {
			c.startTask(g, "qmigrate", "root@pam", func(t *task) error {
				defer c.change(func() { g.haState = g.requestedState() })
				return c.migrate(t, g, to, true)
			})
		})
	})
}

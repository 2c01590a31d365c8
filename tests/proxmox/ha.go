package proxmox

import (
	"cmp"
	"maps"
	"slices"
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
	// isDisarmed means that HA moves nothing.
	isDisarmed bool
	// imbalancedRounds is for how long the balancer has seen an imbalance, and rebalancings counts its migrations.
	imbalancedRounds, rebalancings int
}

// hasQuorum gives each node and the QDevice one vote.
func (c *Cluster) hasQuorum() bool {
	return 2*c.countOnline()+toNumber(c.hasQDevice) > c.countExpectedVotes()
}

func (c *Cluster) countExpectedVotes() int { return cmp.Or(c.expectedVotes, len(c.nodes)) }

func (c *Cluster) countOnline() int {
	return len(slices.DeleteFunc(c.nodeNames(), func(node string) bool { return c.offline[node] }))
}

func (c *Cluster) runHA() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-time.After(haRound):
			c.change(c.playHARound)
			c.change(c.runDueReplication)
		}
	}
}

func (c *Cluster) playHARound() {
	c.resetCutOffNodes()
	if !c.ha.isRunning || c.ha.isDisarmed {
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
	c.balanceLoad()

	services := c.listServicesByID()
	c.recoverServices(services)
	for _, g := range services {
		if g.haState == "started" && !g.isRestarting && !c.offline[g.node] {
			c.placeService(g)
		}
	}
}

// listServicesByID has the order in which HA handles them.
func (c *Cluster) listServicesByID() []*guest {
	services := c.listServices()
	slices.SortFunc(services, func(a, b *guest) int { return cmp.Compare(a.serviceID(), b.serviceID()) })
	return services
}

// placeService follows next_state_started (pve-ha-manager, PVE/HA/Manager.pm). Maintenance mode leaves stopped guests alone.
func (c *Cluster) placeService(g *guest) {
	to := c.chooseNode(g)
	if c.modes[g.node] == maintenanceMode {
		g.evacuatedFrom = g.node
	} else if to != g.node || g.evacuatedFrom == g.node {
		g.evacuatedFrom = ""
	}
	c.startHAMigration(g, to, g.findMotionState())
}

// findMotionState returns the state in which HA moves a guest by itself.
func (g *guest) findMotionState() string {
	if g.isContainer {
		return "relocate"
	}
	return "migrate"
}

func (c *Cluster) fenceNodes() {
	for _, g := range c.listAll() {
		if g.haState != "" && g.process != nil {
			c.ha.fenced = append(c.ha.fenced, g.node)
			c.stopGuestsOn(g.node)
		}
	}
}

func (c *Cluster) stopGuestsOn(node string) {
	for _, g := range c.listAll() {
		if g.node == node {
			g.stop()
		}
	}
}

// acceptHARequest follows queue_resource_motion (pve-ha-manager, PVE/HA/Manager.pm). It drops a request silently.
func (c *Cluster) acceptHARequest(g *guest, to string) {
	isBlocking := func(other *guest) bool { return other.node == to && other.haTarget == "" }
	if !c.isOpen(to) || slices.ContainsFunc(c.listBound(g, "negative"), isBlocking) {
		return
	}
	for _, member := range append(c.listBound(g, "positive"), g) {
		c.startHAMigration(member, to, "migrate")
	}
}

// startHAMigration ignores a guest that is there or already migrating. The caller holds c.mu.
//
// HA forces a VM's migration with its local disks (PVE/HA/Resources/PVEVM.pm). It shuts a container down first
// (PVECT.pm), and starts it in a later round.
func (c *Cluster) startHAMigration(g *guest, to, state string) {
	if g.node == to || g.haTarget != "" {
		return
	}
	g.haState, g.haTarget = state, to
	c.afterRound(func() {
		if g.isContainer && g.process != nil && g.config["lock"] == nil {
			g.isRestarting = true
			g.stop()
		}
		c.startTask(g, g.migrationTask(), "root@pam", func(t *task) error {
			defer c.change(func() { c.endHAMigration(g) })
			return c.migrate(t, g, to, true)
		})
	})
}

func (c *Cluster) endHAMigration(g *guest) {
	g.haState, g.haTarget = g.requestedState(), ""
	if !g.isRestarting {
		return
	}
	c.afterRound(func() {
		g.isRestarting = false
		if c.startContainer(g) != nil {
			g.haState = "error"
		}
	})
}

// afterRound calls do with the lock held, one round of HA later.
func (c *Cluster) afterRound(do func()) {
	c.working.Go(func() {
		time.Sleep(haRound)
		c.change(do)
	})
}

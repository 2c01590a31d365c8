package proxmox

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"headroom/tests/proxmox/judge"
)

// firstShutOffID is above the IDs of the judge's guests.
const firstShutOffID = 800

// addShutOff adds a guest that does not run. Backup jobs for all guests include it. The caller holds c.mu.
func (c *Cluster) addShutOff(node string, isContainer bool, storage judge.Storage) *guest {
	g := &guest{vmid: firstShutOffID + len(c.listAll()), isContainer: isContainer, config: object{}}
	spec := &judge.Guest{Name: fmt.Sprint("off", g.vmid), Node: node, Cores: 1, LimitMiB: 512}
	configureGuest(g, spec)
	configureDisk(g, spec, storage)

	if isContainer {
		c.containers[g.vmid] = g
	} else {
		g.config["name"] = spec.Name
		c.guests[g.vmid] = g
	}
	return g
}

// startLockingTask locks a guest for the time of a task. The caller holds c.mu.
func (c *Cluster) startLockingTask(g *guest, kind, lock string, takes time.Duration) *task {
	t := c.addTask(g.node, kind, "root@pam", g.vmid)
	g.config["lock"] = lock
	time.AfterFunc(takes, func() {
		c.change(func() {
			delete(g.config, "lock")
			t.status, t.ended = "OK", time.Now()
		})
	})
	return t
}

// colleague is an administrator who owns shut-off guests, and restores and clones them at any time.
type colleague struct {
	*Cluster
	random  *rand.Rand
	storage judge.Storage
}

func (c colleague) addShutOffGuests() {
	c.change(func() {
		for _, node := range c.nodes {
			for range c.random.IntN(3) {
				c.addShutOff(node, c.random.IntN(2) == 0, c.storage)
			}
		}
	})
}

// mayStartTask restores or clones a new guest on a node in half of the cases.
func (c colleague) mayStartTask(node string) {
	kinds := []struct {
		task, lock  string
		isContainer bool
	}{{"qmrestore", "create", false}, {"vzrestore", "create", true}, {"qmclone", "clone", false}, {"vzclone", "create", true}}
	choice := c.random.IntN(2 * len(kinds))
	if choice >= len(kinds) {
		return
	}

	kind, takes := kinds[choice], time.Duration(1+c.random.IntN(6))*time.Minute
	c.change(func() {
		c.startLockingTask(c.addShutOff(node, kind.isContainer, c.storage), kind.task, kind.lock, takes)
	})
}

// checkNoTaskRuns is called when headroom lets a node reboot. The caller holds Cluster.mu.
func (p *player) checkNoTaskRuns(node string) {
	i := slices.IndexFunc(p.tasks, func(t *task) bool { return t.node == node && t.status == "" })
	switch {
	case i < 0:
	case p.tasks[i].kind == "vzdump":
		p.judge.Report(judge.BackupLost, "%s may reboot during its backup", node)
	default:
		p.judge.Report(judge.LeftBehind, "%s may reboot during the task %s", node, p.tasks[i].upid())
	}
}

package proxmox

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"

	"headroom/agent/internal/driver"
)

// maxActiveTasks replaces the API's limit of 50, which open consoles may use up.
const maxActiveTasks = 1000

// harmlessTask matches consoles and chores of the node. Any other type counts as work on guests or their storage.
var harmlessTask = regexp.MustCompile(`^((vnc|spice|term)(proxy|shell)|aptupdate|srv.*|acme.*|auth-realm-sync.*)$`)

var taskNames = map[string]string{
	backupTask: "backup", "qmrestore": "restore", "vzrestore": "restore", "qmclone": "clone", "vzclone": "clone",
	copyTask: "migration", containerTask: "migration", "qmmove": "disk move", "move_volume": "disk move",
}

type nodeTask struct {
	task
	Node word `json:"node"`
}

func (t *nodeTask) isWorking() bool { return t.Ended == 0 && !harmlessTask.MatchString(t.Type) }

func (t *nodeTask) describe() driver.Task {
	text := "the " + cmp.Or(taskNames[t.Type], "task")
	if t.VMID != "" {
		text += " of " + string(t.VMID)
	}
	return driver.Task{ID: t.ID, Text: fmt.Sprintf("%s (%s on %s)", text, t.Type, t.Node)}
}

// ListTasks asks this node for its own tasks, because the cluster's list lags behind. An assessment reboots nothing.
func (m *Manager) ListTasks(ctx context.Context) (tasks []driver.Task, _ error) {
	if m.isRemote() {
		return nil, nil
	}
	c, err := m.readCluster(ctx)
	if err != nil {
		return nil, err
	}
	own, err := getFromAPI[[]nodeTask](ctx, m, fmt.Sprintf("/nodes/%s/tasks?source=active&limit=%d", url.PathEscape(c.node), maxActiveTasks))
	if err != nil {
		return nil, err
	}
	others, err := getFromAPI[[]nodeTask](ctx, m, "/cluster/tasks")
	if err != nil {
		return nil, err
	}
	others = slices.DeleteFunc(others, func(t nodeTask) bool { return string(t.Node) == c.node || !c.online[string(t.Node)] })

	for _, t := range slices.Concat(own, others) {
		if t.isWorking() {
			found := t.describe()
			found.NeedsOnlyQuorum = string(t.Node) != c.node && !m.mayMigrateTo(ctx, &t, c.node)
			tasks = append(tasks, found)
		}
	}

	decided, err := m.listDecidedMigrations(ctx, &c, slices.Concat(own, others))
	return append(tasks, decided...), err
}

var migrationTarget = regexp.MustCompile(`starting migration of (?:VM|CT) \d+ to node '([^']+)'`)

// mayMigrateTo is also true for a migration whose log does not name its destination yet.
func (m *Manager) mayMigrateTo(ctx context.Context, t *nodeTask, node string) bool {
	if t.Type != copyTask && t.Type != containerTask {
		return false
	}

	target := node
	m.fetchLogLines(ctx, taskPath(string(t.Node), t.ID), 0, func(line string) {
		match := migrationTarget.FindStringSubmatch(line)
		if match != nil {
			target = match[1]
		}
	})
	return target == node
}

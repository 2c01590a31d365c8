package proxmox

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"headroom/agent/driver"
)

// maxActiveTasks replaces the API's limit of 50, which open consoles may use up.
const maxActiveTasks = 1000

// harmlessTasks are consoles and chores of the node. Any other type counts as work on guests or their storage.
var harmlessTasks = []string{
	"spiceproxy", "spiceshell", "termproxy", "vncproxy", "vncshell",
	"aptupdate", "auth-realm-sync", "auth-realm-sync-test",
	"acmedeactivate", "acmenewcert", "acmerefresh", "acmeregister", "acmerenew", "acmerevoke", "acmeupdate",
}

// serviceTasks have a service as their ID. That may also be daemons of Ceph: "osd.3", "ceph.target", or "cluster-osd"
// for a rolling restart.
var serviceTasks = []string{"srvreload", "srvrestart", "srvstart", "srvstop"}

// nodeServices are those that the API offers beside Ceph's.
var nodeServices = []word{
	"chrony", "corosync", "cron", "ksmtuned", "lxcfs", "networking", "postfix", "proxmox-firewall", "pve-cluster",
	"pve-firewall", "pve-ha-crm", "pve-ha-lrm", "pve-lxc-syscalld", "pve-notify-worker", "pvedaemon", "pvefw-logger",
	"pveproxy", "pvescheduler", "pvestatd", "qmeventd", "spiceproxy", "sshd", "syslog", "systemd-journald",
	"systemd-timesyncd",
}

var taskNames = map[string]string{
	backupTask: "backup", "qmrestore": "restore", "vzrestore": "restore", "qmclone": "clone", "vzclone": "clone",
	copyTask: "migration", containerTask: "migration", "qmmove": "disk move", "move_volume": "disk move",
	"srvrestart": "restart",
}

type nodeTask struct {
	task
	Node word `json:"node"`
}

func (t *nodeTask) isHarmless() bool {
	controlsNodeService := slices.Contains(serviceTasks, t.Type) && slices.Contains(nodeServices, t.VMID)
	return controlsNodeService || slices.Contains(harmlessTasks, t.Type)
}

func (t *nodeTask) isWorking() bool { return t.Ended == 0 && !t.isHarmless() }

// affectsCeph is for a task that is not harmless. A service that is not known may be one of Ceph.
func (t *nodeTask) affectsCeph() bool {
	return strings.HasPrefix(t.Type, "ceph") || strings.HasPrefix(t.Type, "srv")
}

func (t *nodeTask) describe() driver.Task {
	text := "the " + cmp.Or(taskNames[t.Type], "task")
	if t.VMID != "" {
		text += " of " + string(t.VMID)
	}
	return driver.Task{
		ID:          t.ID,
		Text:        fmt.Sprintf("%s (%s on %s)", text, t.Type, t.Node),
		AffectsCeph: t.affectsCeph(),
	}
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
	own, err := getList[nodeTask](ctx, m, fmt.Sprintf("/nodes/%s/tasks?source=active&limit=%d", url.PathEscape(c.node), maxActiveTasks))
	if err != nil {
		return nil, err
	}
	others, err := getList[nodeTask](ctx, m, "/cluster/tasks")
	if err != nil {
		return nil, err
	}
	if len(own) >= maxActiveTasks {
		return nil, fmt.Errorf("the node lists only the first %d", maxActiveTasks)
	}
	others = slices.DeleteFunc(others, func(t nodeTask) bool {
		isOffline := t.Node != "" && !c.online[string(t.Node)]
		return string(t.Node) == c.node || isOffline
	})

	for _, t := range slices.Concat(own, others) {
		if t.isWorking() {
			isElsewhere := t.Node != "" && string(t.Node) != c.node
			found := t.describe()
			found.NeedsOnlyQuorum = isElsewhere && !m.mayMigrateTo(ctx, &t, c.node)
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

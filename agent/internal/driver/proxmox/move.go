package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/agent/internal/driver/managed"
	"headroom/agent/internal/driver/rest"
	"headroom/agent/platform"
)

// CheckMove asks Proxmox VE's own check, and whether the VM runs: one that does not would move cold.
func (m *Manager) CheckMove(ctx context.Context, vmid, node string) error {
	c, _ := m.cluster.Last()
	ha, err := m.readServices(ctx)
	if err != nil {
		return err
	}
	s, isUnderHA := ha.services["vm:"+vmid]
	switch {
	case !c.online[node]:
		return fmt.Errorf("%.80s is no node of this cluster that is online", node)
	case ha.whyClosed(node) != "":
		return errors.New(ha.whyClosed(node))
	case isUnderHA && !ha.hasMaster:
		return errors.New("HA has no active master, and would move the VM at some later time")
	case isUnderHA && s.CRMState != "started":
		return fmt.Errorf("HA has the VM in the state %s", s.State)
	}
	// Older nodes do not know this path.
	there, _ := getFromAPI[precondition](ctx, m, "/nodes/"+url.PathEscape(node)+"/capabilities/qemu/migration")
	check, err := getFromAPI[precondition](ctx, m, guestPath(c.node, vmid)+"/migrate?target="+url.QueryEscape(node))
	if err != nil {
		return err
	}
	m.hasConntrack.Store(check.HasConntrack != 0 && there.HasConntrack != 0)
	dom := platform.Domain{Migratable: true}
	check.addToDomain(&dom, c.replicas[vmid] != nil)
	if len(check.Partners) > 0 {
		dom.Block(describePartner(check.Partners[0]))
	}
	switch blocking := check.NotAllowed[node].Blocking; {
	case check.Running == 0:
		return errors.New("the VM does not run")
	case !dom.Migratable:
		return errors.New(dom.MigrationBlocker)
	case len(blocking) > 0:
		return fmt.Errorf("HA does not let it run on %s, by the %s of %s", node, blocking[0].Cause, blocking[0].ID)
	case check.Allowed != nil && !slices.Contains(check.Allowed, word(node)):
		return errors.New(cmp.Or(check.describeLacks(node), "Proxmox VE does not allow "+node))
	}
	return nil
}

// firstProxyStatus begins the statuses with which pveproxy says that it got no answer itself.
const firstProxyStatus = 595

// OrderMove returns the UPID of the task.
func (m *Manager) OrderMove(ctx context.Context, o managed.Order) (string, error) {
	form := url.Values{"target": {o.To}, "online": {"1"}}
	if o.WithDisks {
		form.Set("with-local-disks", "1")
	}
	if m.hasConntrack.Load() { // else a firewall may drop the VM's connections
		form.Set("with-conntrack-state", "1")
	}
	task, err := callAPI[string](ctx, m, http.MethodPost, guestPath(o.From, o.Reference)+"/migrate", form)
	if status := rest.StatusOf(err); status != 0 && status < firstProxyStatus || rest.WasNotSent(err) || errors.Is(err, errToken) {
		return "", fmt.Errorf("%w by Proxmox VE: %w", managed.ErrRefused, err)
	}
	return task, err
}

// task is an entry in a node's list of tasks.
type task struct {
	ID     string `json:"upid"`
	Type   string `json:"type"`
	Status string `json:"status"` // RUNNING, OK, "WARNINGS: 1", or what went wrong
	Ended  number `json:"endtime"`
}

const (
	// For a guest under HA, the order's task only files a request. HA then starts the task that copies.
	requestTask = "hamigrate"
	copyTask    = "qmigrate"
	// haPatience is how long HA may take to begin. It looks at its requests every ten seconds, and a new
	// master waits two minutes for the lock of the last one.
	haPatience = 150 * time.Second
	// clockSlack is by how much the clocks of two nodes may differ.
	clockSlack = 5 * time.Second
	// moveCalls are those of two Lookups, CheckMove and OrderMove.
	moveCalls = 8
	// followCalls are those of FollowMove at the end of a move, the list of VMs after it, and one list meanwhile.
	followCalls = 6
)

// FollowMove goes by the tasks of the VM at its source, and then by where the cluster has it.
func (m *Manager) FollowMove(ctx context.Context, o managed.Order) (managed.Place, error) {
	if err := m.client.AwaitRoom(ctx, followCalls); err != nil {
		return managed.Place{}, err
	}
	query := url.Values{"vmid": {o.Reference}, "source": {"all"}, "since": {strconv.FormatInt(o.At.Add(-clockSlack).Unix(), 10)}}
	tasks, err := getFromAPI[[]task](ctx, m, "/nodes/"+url.PathEscape(o.From)+"/tasks?"+query.Encode())
	if c, _ := m.cluster.Last(); err != nil && (o.From == c.node || c.online[o.From]) { // a source that is dead moves nothing
		return managed.Place{}, err
	}
	place, request := readTasks(tasks, o.Task)
	if place.IsMoving {
		return place, nil
	}
	ha, err := m.readServices(ctx)
	s := ha.services["vm:"+o.Reference]
	isAwaited := request != nil && (!ha.hasMaster || time.Since(time.Unix(int64(request.Ended), 0)) < haPatience)
	if err != nil || s.isMoving() || isAwaited && s.CRMState == "started" && string(s.Node) == o.From {
		return managed.Place{IsMoving: err == nil, Failure: place.Failure}, err
	}
	if err := m.findGuest(ctx, o.Reference, &place); err != nil {
		return managed.Place{}, err
	}
	if request != nil && place.Node == o.From {
		if isAwaited {
			return managed.Place{IsMoving: true}, nil
		}
		place.Failure = "HA has not carried out the request: see journalctl -u pve-ha-crm on its master"
	}
	return place, nil
}

// readTasks reads the tasks of a VM, newest first, down to that of the order if it is known. request is one
// that HA has taken and not begun.
func readTasks(tasks []task, ordered string) (place managed.Place, request *task) {
	hasCopy := false
	for i := range tasks {
		t := &tasks[i]
		switch {
		case t.Type != requestTask && t.Type != copyTask:
			continue
		case t.Status == "RUNNING":
			return managed.Place{IsMoving: true}, nil
		case t.Status != "OK" && !strings.HasPrefix(t.Status, "WARNINGS"):
			place.Failure = cmp.Or(place.Failure, fmt.Sprintf("%.300s; see pvenode task log %s", t.Status, t.ID))
		case t.Type == requestTask && !hasCopy:
			request = cmp.Or(request, t)
		}
		if hasCopy = hasCopy || t.Type == copyTask; t.ID == ordered {
			break
		}
	}
	return place, request
}

// findGuest notes which node has a VM, and whether it runs there.
func (m *Manager) findGuest(ctx context.Context, vmid string, place *managed.Place) error {
	type resource struct {
		VMID word `json:"vmid"`
		Node word `json:"node"`
	}
	all, err := getFromAPI[[]resource](ctx, m, "/cluster/resources?type=vm")
	i := slices.IndexFunc(all, func(r resource) bool { return string(r.VMID) == vmid })
	if err != nil || i < 0 {
		return err
	}
	if c, _ := m.cluster.Last(); !c.online[string(all[i].Node)] {
		place.Node = string(all[i].Node)
		return nil
	}
	// The status in that list is some seconds old.
	g, err := getFromAPI[guest](ctx, m, guestPath(string(all[i].Node), vmid)+"/status/current")
	place.Node, place.IsLive = string(all[i].Node), g.PID > 0 && (g.QMPStatus == "running" || g.QMPStatus == "suspended")
	return err
}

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

	"headroom/agent/api"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/planner"
)

// CheckMigration reads HA anew, asks Proxmox VE's own check, and last whether the VM runs: that check lets a paused one pass.
func (m *Manager) CheckMigration(ctx context.Context, vmid, node string) error {
	c, err := m.checkNodeAndHA(ctx, vmid, node, "started")
	if err != nil {
		return err
	}
	// Older nodes do not know this path.
	there, _ := getFromAPI[precondition](ctx, m, "/nodes/"+url.PathEscape(node)+"/capabilities/qemu/migration")
	check, err := getFromAPI[precondition](ctx, m, guestPath(c.node, vmid)+"/migrate?target="+url.QueryEscape(node))
	if err != nil {
		return err
	}
	m.hasConntrack.Store(node, check.HasConntrack != 0 && there.HasConntrack != 0)
	protection, err := m.checkProtection(ctx, &c, vmid, node)
	if err != nil {
		return err
	}
	dom := platform.Domain{}
	check.addToDomain(&dom, protection.HasReplica())
	switch {
	case check.Running == 0:
		return errors.New("the VM does not run")
	case !dom.IsMigratable():
		return errors.New(dom.ExplainUnmovable())
	}
	if err := check.checkNode(node); err != nil {
		return err
	}
	g, err := getFromAPI[guest](ctx, m, guestPath(c.node, vmid)+"/status/current")
	if err != nil {
		return err
	}
	return checkState(g.QMPStatus, vmid)
}

// checkNodeAndHA checks the destination and HA's current rules, and returns the cluster with them.
// A guest under HA must be in haState.
func (m *Manager) checkNodeAndHA(ctx context.Context, reference, node, haState string) (cluster, error) {
	c, _ := m.cluster.Last()
	var err error
	if !c.online[node] { // it may have booted since
		m.cluster.Forget()
		if c, err = m.readCluster(ctx); err != nil {
			return c, err
		}
	}
	if c.ha, err = m.readHA(ctx); err != nil {
		return c, err
	}
	s, isUnderHA := c.ha.services[serviceOf(reference)]
	switch {
	case !c.online[node]:
		return c, fmt.Errorf("%.80s is no node of this cluster that is online", node)
	case c.ha.whyClosed(node) != "":
		return c, errors.New(c.ha.whyClosed(node))
	case slices.Contains(c.ha.closing, node):
		return c, fmt.Errorf("HA's maintenance mode is requested for %s: see `ha-manager status`", node)
	case isUnderHA && c.ha.unknownState != "":
		return c, errors.New("the guest waits because of " + c.ha.unknownState)
	case isUnderHA && !c.ha.hasMaster:
		return c, errors.New("HA has no active master, and would move the VM at some later time")
	case isUnderHA && s.CRMState != haState:
		return c, fmt.Errorf("HA has the VM in the state %s", s.State)
	}
	if why := c.whyHAForbids(reference, node); why != "" {
		m.cluster.Forget()
		return c, errors.New(why)
	}
	return c, nil
}

// checkNode returns why Proxmox VE's check does not let the guest migrate to a node by itself.
func (p *precondition) checkNode(node string) error {
	switch blocking := p.NotAllowed[node].Blocking; {
	case len(p.Partners) > 0:
		return errors.New(describePartner(p.Partners[0]))
	case len(blocking) > 0:
		return fmt.Errorf("HA does not let it run on %s, by the %s of %s", node, blocking[0].Cause, blocking[0].ID)
	case p.describeLacks(node) != "", p.Allowed != nil && !slices.Contains(p.Allowed, word(node)):
		return errors.New(cmp.Or(p.describeLacks(node), p.describeOlderNode(node), "Proxmox VE does not allow "+node))
	}
	return nil
}

// whyHAForbids returns the rule of HA that keeps a VM from a node, or "". The check of a migration allows a node from
// which HA would move the VM back at once.
func (c *cluster) whyHAForbids(vmid, node string) string {
	dom := platform.Domain{Reference: vmid}
	c.applyHA(&dom, map[string][]api.Rule{})
	for _, claim := range dom.Hardware.Claims {
		if claim.Place == node {
			return claim.Value
		}
	}
	return dom.ExplainUnmovable()
}

// firstProxyStatus begins the statuses with which pveproxy says that it got no answer itself.
const firstProxyStatus = 595

// StartMigration returns the UPID of the task.
func (m *Manager) StartMigration(ctx context.Context, o managed.Request) (string, error) {
	form := url.Values{"target": {o.To}}
	switch o.Method {
	case planner.MethodOffline: // without a further parameter, Proxmox VE refuses a guest that has been started since
	case planner.MethodRestart:
		form.Set("restart", "1")
	case planner.MethodLive:
		form.Set("online", "1")
		if m.copiesDisks(o) {
			form.Set("with-local-disks", "1")
		}
		if has, _ := m.hasConntrack.Load(o.To); has == true { // else a firewall may drop the VM's connections
			form.Set("with-conntrack-state", "1")
		}
	}
	task, err := callAPI[string](ctx, m, http.MethodPost, guestPath(o.From, o.Reference)+"/migrate", form)
	if status := managed.StatusOf(err); status != 0 && status < firstProxyStatus || managed.WasNotSent(err) || errors.Is(err, errToken) {
		return "", fmt.Errorf("%w by Proxmox VE: %w", managed.ErrRefused, err)
	}
	return task, err
}

// copiesDisks reports whether a move sends disks, or their changes since the last replication.
func (m *Manager) copiesDisks(o managed.Request) bool {
	replicas, _ := m.replicas.Last()
	return o.WithDisks || replicas[o.Reference] != nil
}

// CancelMigration stops a task.
func (m *Manager) CancelMigration(ctx context.Context, o managed.Request, task string) error {
	_, err := callAPI[word](ctx, m, http.MethodDelete, taskPath(o.From, task), nil)
	return err
}

func taskPath(node, id string) string {
	return "/nodes/" + url.PathEscape(node) + "/tasks/" + url.PathEscape(id)
}

// task is an entry in a node's list of tasks.
type task struct {
	ID     string `json:"upid"`
	Type   string `json:"type"`
	VMID   word   `json:"id"`
	Status string `json:"status"` // RUNNING, OK, "WARNINGS: 1", or what went wrong
	Began  number `json:"starttime"`
	Ended  number `json:"endtime"`
}

const (
	// For a guest under HA, the order's task only files a request. HA then starts the task that copies.
	requestTask   = "hamigrate"
	copyTask      = "qmigrate"
	containerTask = "vzmigrate"
	// statusKilled is that of a task that has not written its result.
	statusKilled = "unexpected status"
	// haPatience is how long HA may take to begin. It looks at its requests every ten seconds, and a new
	// master waits two minutes for the lock of the last one.
	haPatience = 150 * time.Second
	// clockSlack is by how much the clocks of two nodes may differ.
	clockSlack = 5 * time.Second
)

// FollowMigration goes by the tasks of the VM at its source, and then by where the cluster has it.
func (m *Manager) FollowMigration(ctx context.Context, o managed.Request) (managed.Place, error) {
	tasks, err := m.listTasks(ctx, o, o.At.Add(-clockSlack))
	c, _ := m.cluster.Last()
	if err != nil && (o.From == c.node || c.online[o.From]) { // a source that is dead moves nothing
		return managed.Place{}, err
	}
	place, request, copying := readTasks(tasks, o.Task)
	if copying != nil && o.From == c.node && o.To != "" {
		m.addLog(ctx, o, copying, &place)
	}
	if place.IsMoving {
		return place, nil
	}
	if o.To == "" && endsWithDeletion(tasks) { // a guest with its vmid is a new one
		return managed.Place{}, nil
	}
	ha, err := m.readServices(ctx)
	s := ha.services[serviceOf(o.Reference)]
	isAwaited := request != nil && (!ha.hasMaster || time.Since(time.Unix(int64(request.Ended), 0)) < haPatience)
	if err != nil || s.isMoving() || isAwaited && s.CRMState == "started" && string(s.Node) == o.From {
		return managed.Place{IsMoving: err == nil, Failure: place.Failure, WhyNoCancel: whyNoCancelHA}, err
	}
	isTraced := o.To == "" && o.From == c.node && s.ID != "" && string(s.Node) != o.From
	if isTraced { // HA may have followed a new rule, or a node that has just come online
		m.cluster.Forget()
		if c, err = m.readCluster(ctx); err != nil {
			return managed.Place{}, err
		}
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
	if o.Method != planner.MethodLive {
		m.cluster.Forget() // it has the nodes of the containers
	}
	place.IsEvacuation = ha.closed[o.From] != ""
	if o.To == "" && o.From == c.node && place.Node != o.From {
		place.Initiator, place.IsAutomatic = m.findInitiator(ctx, &c, o, &s, &place)
	}
	// Proxmox VE moves the configuration before it stops the source's QEMU.
	place.HasFailedBeforeHandover = place.Failure != "" && place.Node == o.From
	place.IsBack = copying != nil && place.Failure == "" && place.Node == o.From
	return place, nil
}

// listTasks returns the tasks of a guest at its source, the newest first.
func (m *Manager) listTasks(ctx context.Context, o managed.Request, since time.Time) ([]task, error) {
	query := url.Values{"vmid": {vmidOf(o.Reference)}, "source": {"all"}, "since": {strconv.FormatInt(since.Unix(), 10)}}
	return getFromAPI[[]task](ctx, m, "/nodes/"+url.PathEscape(o.From)+"/tasks?"+query.Encode())
}

// readTasks reads the tasks of a VM, newest first, down to that of the order if it is known. request is one
// that HA has taken and not begun, and copying the last one that copies.
func readTasks(tasks []task, requested string) (place managed.Place, request, copying *task) {
	for i := range tasks {
		t := &tasks[i]
		if t.Type == copyTask || t.Type == containerTask {
			copying = cmp.Or(copying, t)
		} else if t.Type != requestTask {
			continue
		}
		switch {
		case t.Status == "RUNNING":
			return managed.Place{IsMoving: true}, nil, copying
		case t.hasFailed():
			place.Failure = cmp.Or(place.Failure, t.describeFailure(t.Status))
		case copying == nil:
			request = cmp.Or(request, t)
		}
		if t.ID == requested {
			break
		}
	}
	return place, request, copying
}

func (t *task) hasFailed() bool {
	return t.Status != "RUNNING" && t.Status != "OK" && !strings.HasPrefix(t.Status, "WARNINGS")
}

func (t *task) describeFailure(why string) string {
	if why == statusKilled {
		why = "the task was killed"
	}
	return fmt.Sprintf("%.500s; see pvenode task log '%s'", why, t.ID)
}

// findGuest notes which node has a VM, and whether it runs there. No task moves it.
func (m *Manager) findGuest(ctx context.Context, reference string, place *managed.Place) error {
	vmid := vmidOf(reference)
	all, err := m.readResources(ctx)
	c, _ := m.cluster.Last()
	if place.Node = string(all[word(vmid)].Node); err != nil || !c.online[place.Node] {
		return err
	}
	g, err := getFromAPI[guest](ctx, m, guestPath(place.Node, reference)+"/status/current")
	// After a task that has succeeded, a VM is paused only because somebody has paused it.
	place.IsLive = g.PID > 0 && (g.QMPStatus == "running" || g.QMPStatus == "suspended" || g.QMPStatus == "paused" && place.Failure == "")
	if isContainer(reference) {
		place.IsLive = g.Status == "running"
	}
	if g.Lock == migrationLock && place.Failure != "" {
		if place.Leftover = describeStaleLock(reference, place.Node); place.Node == c.node {
			m.noteStaleLock(word(vmid))
		}
	}
	return err
}

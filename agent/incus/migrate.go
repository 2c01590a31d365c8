package incus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/planner"
)

// operation is a task of Incus. It is forgotten some seconds after its end.
type operation struct {
	ID          string `json:"id"`
	Class       string `json:"class"`
	Description string `json:"description"`
	Status      string `json:"status"`
	Error       string `json:"err"`
	Location    string `json:"location"`
	Resources   struct {
		Instances []string `json:"instances"`
	} `json:"resources"`
	// Metadata has the progress of a copy of memory, since Incus 7.
	Metadata struct {
		Progress struct{ Stage, Percent, Speed string }
	} `json:"metadata"`
}

// operations are those of the cluster, by their status in lower case.
type operations map[string][]operation

func (m *Manager) readOperations(ctx context.Context) (operations, error) {
	return getFromAPI[operations](ctx, m, "/1.0/operations?recursion=1&all-projects=true")
}

// listUnfinished includes the operations whose status is not known.
func (all operations) listUnfinished() (unfinished []operation) {
	for _, status := range slices.Sorted(maps.Keys(all)) {
		if !slices.Contains([]string{"success", "failure", "cancelled"}, status) {
			unfinished = append(unfinished, all[status]...)
		}
	}
	return unfinished
}

// findOpen returns the operations on an instance that have not ended.
func (all operations) findOpen(reference string) []operation {
	project, name, _ := strings.Cut(reference, "/")
	isAbout := func(address string) bool {
		u, err := url.Parse(address)
		return err == nil && u.Path == "/1.0/instances/"+name && cmp.Or(u.Query().Get("project"), defaultProject) == project
	}
	return slices.DeleteFunc(all.listUnfinished(), func(o operation) bool {
		return !slices.ContainsFunc(o.Resources.Instances, isAbout)
	})
}

// describeJob returns what is being done with an instance, or "". A console or a command in it is nothing.
func (all operations) describeJob(reference string) string {
	for _, o := range all.findOpen(reference) {
		if o.Class == "task" {
			return strings.ToLower(o.Description)
		}
	}
	return ""
}

// isMoving reports whether a member sends an instance. Only the sender can complete a move.
//
// A move is a task with a companion of class websocket. A companion that is pending sends nothing, and
// stays for ever if the task fails before it has started it, as when the database has no leader.
func (all operations) isMoving(reference string) bool {
	return slices.ContainsFunc(all.findOpen(reference), func(o operation) bool {
		return strings.Contains(strings.ToLower(o.Description), "migrating") && (o.Class != "websocket" || o.Status != "Pending")
	})
}

// describeLeftover says what a failed move has left at its destination, or "". If the sender's incusd dies,
// the receiver waits for ever, with a QEMU.
func (all operations) describeLeftover(reference string) string {
	for _, o := range all.findOpen(reference) {
		if o.Description == "Creating instance" {
			return fmt.Sprintf("Incus on %s still waits for the VM, and cannot take it again until that is cleared: "+
				"see \"After a failed migration\" in %s", o.Location, guide)
		}
	}
	return ""
}

// describeProcess says that this host has a QEMU of a VM that is on another member, or "". If the receiver's incusd
// dies, its QEMU stays, and no operation tells of it.
func (m *Manager) describeProcess(in *instance) string {
	pid := m.findProcess(in.fullName())
	if pid == 0 {
		return ""
	}
	return fmt.Sprintf("%s is on %s, and its failed move has left process %d of QEMU on this host: see \"After a failed migration\" in %s",
		in.fullName(), in.Location, pid, guide)
}

// mayBeTheVM is added to what a move has left if the VM does not run where Incus has it. Incus stops a VM at its source
// before it notes the new place, and may fail between the two.
const mayBeTheVM = ". But Incus does not have the VM as running, so a QEMU at the destination may be the VM itself: " +
	"do not end that, and do not start the VM"

func describeBackups(reference string) string {
	return "Incus moves no instance that has backups: incus query '" + pathOf(reference, "/backups") + "' lists them"
}

// CheckMigration looks at the VM last, because Incus would move one that has stopped, and that cold.
func (m *Manager) CheckMigration(ctx context.Context, reference, node string) error {
	return m.checkRequest(ctx, managed.Request{Reference: reference, To: node})
}

// CheckOfflineMigration makes the same checks for a stopped instance or a container.
func (m *Manager) CheckOfflineMigration(ctx context.Context, o managed.Request) error {
	return m.checkRequest(ctx, o)
}

func (m *Manager) checkRequest(ctx context.Context, o managed.Request) error {
	reference, node := o.Reference, o.To
	target, err := m.readMember(ctx, node)
	if err != nil {
		return fmt.Errorf("member %.80s: %w", node, err)
	}
	if target.Status != online {
		return fmt.Errorf("the member %s is %s", node, strings.ToLower(target.Status))
	}
	backups, err := getFromAPI[[]string](ctx, m, pathOf(reference, "/backups"))
	if err != nil {
		return err
	}
	if len(backups) > 0 {
		m.backedUp.Store(reference, time.Now())
		return errors.New(describeBackups(reference))
	}
	busy, err := m.readOperations(ctx)
	if err != nil {
		return err
	}
	in, err := getFromAPI[instance](ctx, m, pathOf(reference, ""))
	if err != nil {
		return err
	}
	c, _ := m.cluster.Last()
	dom := m.newDomain(&c, &in, busy)

	switch {
	case o.Method != planner.MethodLive && c.hasOfflineGuest(&in):
		return managed.CheckOfflineGuest(&dom, o)
	case o.Method != planner.MethodLive || !c.hasVM(&in) || dom.State != platform.Running:
		return fmt.Errorf("the VM is %s on %s", strings.ToLower(in.Status), in.Location)
	case busy.isMoving(reference):
		dom.AddBlocker(blocker.New(blocker.Job, "another move"))
	}
	return managed.CheckBlockers(&dom, true) // the agent has checked the consent for its disks
}

// StartMigration returns the ID of the operation.
func (m *Manager) StartMigration(ctx context.Context, o managed.Request) (string, error) {
	path := pathOf(o.Reference, "") + "&target=" + url.QueryEscape(o.To)
	body := fmt.Sprintf(`{"migration":true,"live":%t}`, o.Method == planner.MethodLive)
	op, err := callAPI[operation](ctx, m, http.MethodPost, path, body)
	if managed.StatusOf(err) != 0 || managed.WasNotSent(err) {
		return "", fmt.Errorf("%w by Incus: %w", managed.ErrRefused, err)
	}
	return op.ID, err
}

const (
	// waitSeconds is how long Incus is asked to wait for the end of an operation. It is below managed.RESTTimeout.
	waitSeconds = "4"
	// waitHasEnded is the error with which it then says that the operation goes on.
	waitHasEnded = "context deadline exceeded"
)

// awaitOperation waits some seconds for the end of an operation, and reports whether it is still open.
func (m *Manager) awaitOperation(ctx context.Context, id string) (op operation, isOpen bool, err error) {
	op, err = getFromAPI[operation](ctx, m, "/1.0/operations/"+url.PathEscape(id)+"/wait?timeout="+waitSeconds)
	if managed.StatusOf(err) != 0 && err.Error() == waitHasEnded {
		return op, true, nil
	}
	return op, err == nil && (op.Status == "Running" || op.Status == "Pending"), err
}

// readProgress returns how far the copy of an operation is, if Incus says so.
func (m *Manager) readProgress(ctx context.Context, task string) (c managed.Copy) {
	op, _ := getFromAPI[operation](ctx, m, "/1.0/operations/"+url.PathEscape(task)) // the move is followed without it
	if p := op.Metadata.Progress; p.Stage == "live_migrate_instance" {
		percent, _ := strconv.Atoi(p.Percent)
		speed, _ := strconv.Atoi(p.Speed)
		c.Percent, c.Speed = float64(min(percent, 99)), float64(speed) // pages that are sent again count too
	}
	return c
}

const whyNoCancel = "Incus cannot stop a running migration safely: the next migration of the instance may hang"

// CancelMigration fails; see whyNoCancel.
func (m *Manager) CancelMigration(context.Context, managed.Request, string) error {
	return errors.ErrUnsupported
}

// FollowMigration asks where the VM is only when no operation moves it: until then Incus has it at its
// source, and near the end as stopped.
func (m *Manager) FollowMigration(ctx context.Context, o managed.Request) (place managed.Place, err error) {
	if o.Task != "" {
		op, isOpen, err := m.awaitOperation(ctx, o.Task)
		switch status := managed.StatusOf(err); {
		case isOpen:
			return managed.Place{IsMoving: true, WhyNoCancel: whyNoCancel, Copy: m.readProgress(ctx, o.Task)}, nil
		case err != nil && status == 0:
			return place, err
		case err != nil && status != http.StatusNotFound:
			place.Failure = err.Error()
		default:
			place.Failure = op.Error
		}
	}
	busy, err := m.readOperations(ctx)
	place.IsMoving = busy.isMoving(o.Reference) || o.Method == planner.MethodRestart && busy.isChangingState(o.Reference)
	if err != nil || place.IsMoving {
		place.WhyNoCancel = whyNoCancel
		return place, err
	}
	place.Leftover = busy.describeLeftover(o.Reference)
	in, err := getFromAPI[instance](ctx, m, pathOf(o.Reference, ""))
	if managed.StatusOf(err) == http.StatusNotFound {
		return place, nil
	}
	c, _ := m.cluster.Last()
	if err == nil && o.To == c.nodeName() && in.Location != o.To {
		place.Leftover = cmp.Or(m.describeProcess(&in), place.Leftover)
	}
	if err != nil && o.From != c.nodeName() { // only its own member describes a VM
		if source, errSource := m.readMember(ctx, o.From); errSource == nil && source.Status == "Offline" {
			return managed.Place{Node: o.From, Failure: o.From + " is offline"}, nil
		}
	}
	if place.Leftover != "" && in.domainState() != platform.Running && o.Method == planner.MethodLive {
		place.Leftover += mayBeTheVM
	}
	place.Node, place.IsLive = in.Location, in.domainState().Live()
	return place, err
}

package managed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/driver"
	"headroom/agent/migration"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// departure is a move from this host that has not ended.
type departure struct {
	Attempt planner.Attempt `json:"attempt"`
	Host    planner.HostID  `json:"host"` // the destination
	// State is SourceReserving until the order may have been sent, and then SourceMigrating.
	State   negotiate.SourceState `json:"state"`
	Request Request               `json:"order"`
	Name    string                `json:"name,omitempty"`
	// IsStopping says that the driver is shutting a container down, and has not sent the order yet.
	IsStopping bool `json:"stopping,omitempty"`
	// MaxDowntime replaces planner.max_blackout unless it is 0.
	MaxDowntime time.Duration `json:"max_downtime_ns,omitempty"`
	// Warning says which safety checks the destination has left out.
	Warning string `json:"warning,omitempty"`

	// These are not in the journal: nothing is learned from a move that an agent has not seen begin. expectedBytes stand
	// in for those that a manager does not count. hasOwnLimit says that the copy tells nothing about the link.
	isSeenWhole   bool
	expectedBytes uint64
	hasOwnLimit   bool
	// pid is that of the VM's QEMU, and wasShutDown says that the guest has ended it during the copy.
	pid         int
	wasShutDown bool
	// wasAbandoned is true if the agent restarted before the copy, which is no failure of the VM or its destination.
	wasAbandoned bool
}

// Start writes the move to the journal, and carries it out in the background.
func (d *Driver) Start(_ context.Context, m driver.Migration) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	vm := planner.VMID(m.Domain.ID)
	r := d.records[vm]
	switch {
	case r.Departure != nil || r.Arrival != nil:
		return migration.ErrUnderWay
	case len(m.To) == 0:
		return errors.New("no host was chosen")
	}
	r.Attempt++
	dep := departure{Attempt: r.Attempt, Host: m.To[0], State: negotiate.SourceReserving,
		isSeenWhole: true, expectedBytes: m.Bytes, hasOwnLimit: m.Domain.CopyLimit > 0, pid: m.Domain.PID,
		Request: Request{Reference: m.Domain.Reference, From: d.info.Load().Node, At: time.Now(), WithDisks: m.Domain.Blockers.Has(blocker.LocalDisks)}}
	dep.Name, dep.MaxDowntime = m.Domain.Name, m.Limits.MaxDowntime
	dep.Request.Method = m.Method
	dep.Request.findings = safety.DigestFindings(&m.Domain)
	r.Departure = new(dep)
	if err := d.saveRecord(vm, r); err != nil {
		return err
	}
	d.notifyDeparture(vm, dep)
	ask := request{Kind: kindReserve, VM: vm, Attempt: dep.Attempt, Reference: dep.Request.Reference, Node: dep.Request.From, Need: m.Need,
		Migrations: r.Migrations}
	ask.Method = m.Method
	ask.IsMeasured = m.Domain.IsContainer()
	ask.HasTerraformUser, ask.InheritedSigns = r.HasTerraformUser, r.InheritedSigns
	err := d.addWork(func(ctx context.Context) {
		d.runDeparture(ctx, dep, ask, m.To[:min(len(m.To), negotiate.MaxCandidates)])
	})
	if err != nil {
		d.closeDeparture(vm, dep, err.Error(), migration.Result{Outcome: negotiate.OutcomeRefused})
	}
	return err
}

// runDeparture moves a VM to the first host that grants a lease and passes the manager's check.
func (d *Driver) runDeparture(ctx context.Context, dep departure, ask request, hosts []planner.HostID) {
	vm, begun := ask.VM, time.Now()
	var result migration.Result
	for _, dep.Host = range hosts {
		if !d.isDeparting(vm, dep) { // cancelled
			return
		}
		lease := d.reserveAndCheck(ctx, dep.Host, dep.Request, ask)
		if ctx.Err() != nil {
			return
		}
		if lease.Refusal != nil {
			result.Refused = append(result.Refused, negotiate.CandidateRefusal{Host: dep.Host, Refusal: *lease.Refusal})
			continue
		}
		dep.State, dep.Request.To, dep.Request.At = negotiate.SourceMigrating, lease.Node, time.Now()
		dep.Warning = lease.describeUnchecked()
		d.logWarning(vm, dep.Warning)
		result.NegotiationTime, result.Outcome = time.Since(begun), negotiate.OutcomeAborted
		d.startAndFollow(ctx, vm, dep, result)
		return
	}
	result.Outcome = negotiate.OutcomeRefused
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closeDeparture(vm, dep, "no candidate took the VM", result)
}

// reserveAndCheck returns a lease that may be used at once, or a refusal.
func (d *Driver) reserveAndCheck(ctx context.Context, to planner.HostID, o Request, ask request) reply {
	asked := time.Now()
	lease := d.sendRequest(ctx, to, ask)
	if lease.Refusal != nil { // a lease whose reply was lost expires
		return lease
	}
	o.To = lease.Node
	err := d.checkRequest(ctx, o)
	if err == nil && time.Since(asked).Milliseconds() > lease.TTLMS {
		err = errors.New("the manager took so long to check the migration that the lease may have expired")
	}
	if err == nil {
		return lease
	}
	d.agent.Cluster.AnnounceCancellation(ctx, to, ask.VM) // this host has refused, so the other has not failed
	d.sendRequest(ctx, to, request{Kind: kindEnd, VM: ask.VM, Attempt: ask.Attempt})
	return newRefusal(negotiate.RefusedConstraint, "%v", err)
}

func (d *Driver) checkRequest(ctx context.Context, o Request) error {
	if o.Method == planner.MethodLive {
		return d.manager.CheckMigration(ctx, o.Reference, o.To)
	}
	return d.manager.CheckOfflineMigration(ctx, o)
}

// startAndFollow is the one place that orders a move.
func (d *Driver) startAndFollow(ctx context.Context, vm planner.VMID, dep departure, result migration.Result) {
	dep.IsStopping = d.findRestarter(dep.Request) != nil
	if err := d.updateDeparture(vm, dep); err != nil {
		d.endDeparture(ctx, vm, dep, err.Error(), result)
		return
	}
	d.notifyDeparture(vm, dep)
	if err := d.stopContainer(ctx, vm, &dep); err != nil {
		d.followDeparture(ctx, &follower{vm: vm, dep: dep, failure: err.Error()}, result)
		return
	}
	f := &follower{vm: vm, dep: dep}
	if dep.Request.Method == planner.MethodLive {
		f.exit = watchExit(dep.pid)
		defer f.exit.close()
	}
	task, err := d.manager.StartMigration(ctx, dep.Request)
	switch {
	case errors.Is(err, ErrRefused) && d.findRestarter(dep.Request) == nil:
		d.endDeparture(ctx, vm, dep, err.Error(), result)
		return
	case errors.Is(err, ErrRefused): // the container has to be started again
		f.failure = err.Error()
	case err != nil:
		f.failure, f.mayBegin = "the migration request got no reply: "+err.Error(), true
	default:
		f.dep.Request.Task = task
		if err := d.updateDeparture(vm, f.dep); err != nil { // the next agent looks for the task
			d.log.Warn("the manager's task is not in the journal", "vm", vm, "task", task, "err", err)
		}
	}
	d.followDeparture(ctx, f, result)
}

// resumeDeparture goes on with what the last agent has left.
func (d *Driver) resumeDeparture(ctx context.Context, vm planner.VMID, dep departure) {
	if dep.State == negotiate.SourceReserving {
		dep.wasAbandoned = true
		d.endDeparture(ctx, vm, dep, "the agent restarted before the migration began", migration.Result{Outcome: negotiate.OutcomeAborted})
		return
	}
	d.notifyDeparture(vm, dep)
	f := &follower{vm: vm, dep: dep, failure: "the agent restarted during the migration"}
	f.mayBegin = dep.Request.Task == "" && !dep.IsStopping
	d.followDeparture(ctx, f, migration.Result{})
}

// addMeasures adds to the result of a move what was measured of it.
func (dep *departure) addMeasures(result *migration.Result, place *Place) {
	c := &place.Copy
	result.CopyTime, result.Blackout = c.Time, c.Downtime
	if !dep.isSeenWhole || place.IsBack { // the time since the order is not that of the move
		return
	}
	if result.MoveTime = time.Since(dep.Request.At); !dep.hasOwnLimit {
		result.Bytes, result.VMBytes = cmp.Or(c.Bytes, dep.expectedBytes), dep.expectedBytes
	}
}

// concludeDeparture ends a move that the manager has done with.
func (d *Driver) concludeDeparture(ctx context.Context, vm planner.VMID, dep departure, place Place, failure string, result migration.Result) {
	if place.Leftover != "" {
		d.raiseAlarm(vm, place.Leftover)
	}
	var reason string
	switch {
	case place.Node == "":
		result.Outcome, reason = negotiate.OutcomeAborted, "the VM was removed"
	case dep.wasShutDown:
		result.Outcome, reason = negotiate.OutcomeAborted, "the VM was shut down during the copy"
		d.agent.Cluster.AnnounceCancellation(ctx, dep.Host, vm)
	case !place.IsLive && dep.Request.Method == planner.MethodRestart:
		result.Outcome = negotiate.OutcomeLost
		reason = joinReasons("the container is on "+place.Node+" and has not started", failure)
		d.raiseAlarm(vm, reason+". Start it there, or migrate it with --offline")
	case !place.IsLive && dep.Request.Method == planner.MethodLive:
		result.Outcome, reason = negotiate.OutcomeLost, joinReasons("the VM is on "+place.Node+" and does not run", failure)
		d.raiseAlarmUntil(vm, negotiate.UntilRunning, fmt.Sprintf("after its migration to %s, the VM is assigned to %s but does not run there. "+
			"Unless it was stopped on purpose, look for its process on both hosts: resume it if there is one, and start it only if there is none",
			dep.Request.To, place.Node))
	case place.Node == dep.Request.To:
		result.Outcome, reason = negotiate.OutcomeMoved, cmp.Or(place.Failure, dep.Warning)
	case place.IsBack:
		result.MovedBack = true
		result.Outcome, reason = negotiate.OutcomeMoved, api.ReasonMovedBack+" to "+place.Node+" at once, as a rule of the manager would do"
	case place.Node == dep.Request.From:
		result.Outcome = negotiate.OutcomeAborted
		reason = cmp.Or(failure, "the manager has lost its task, or does not say why it has ended")
		if dep.Request.Method == planner.MethodLive {
			reason = "the VM runs here: " + reason
		}
	default:
		result.Outcome, reason = negotiate.OutcomeAborted, "the manager has moved the VM to "+place.Node+" instead"
	}
	d.endDeparture(ctx, vm, dep, reason, result)
}

func joinReasons(what, why string) string {
	if why == "" {
		return what
	}
	return what + ": " + why
}

// endDeparture closes a move, and tells its destination. That host would find it out itself, later.
func (d *Driver) endDeparture(ctx context.Context, vm planner.VMID, dep departure, reason string, result migration.Result) {
	d.manager.ForgetDomains() // before SentAway, so that no later list has the VM from before its move
	d.mu.Lock()
	d.closeDeparture(vm, dep, reason, result)
	d.mu.Unlock()
	d.sendRequest(ctx, dep.Host, request{Kind: kindEnd, VM: vm, Attempt: dep.Attempt, HasMoved: result.Outcome == negotiate.OutcomeMoved})
}

// closeDeparture records the end of a move, unless an operator has closed it. The caller holds d.mu.
func (d *Driver) closeDeparture(vm planner.VMID, dep departure, reason string, result migration.Result) {
	r := d.records[vm]
	if !r.isDeparting(dep) {
		return
	}
	isCancelled := r.CancelledBy != "" && (result.Outcome == negotiate.OutcomeAborted || result.Outcome == negotiate.OutcomeRefused)
	isInterrupted := !isCancelled && (dep.wasShutDown || dep.wasAbandoned)
	if isCancelled {
		result.Outcome, reason = negotiate.OutcomeAborted, "cancelled by "+r.CancelledBy
	}
	r.Departure, r.CancelledBy, r.IsCancelDeferred = nil, "", false
	if result.Outcome == negotiate.OutcomeMoved {
		r.SentAway = time.Now()
		r.addMigration(d.agent.ID, r.Migrations, r.SentAway)
		delete(d.seen, vm)
	}
	d.agent.Notify(migration.Update{VM: vm, Attempt: dep.Attempt, Role: migration.RoleSource, Peer: dep.Host, Reference: dep.Request.Reference,
		State: string(result.Outcome), Closed: true, Cancelled: isCancelled, Interrupted: isInterrupted, Reason: reason, Done: &result})
	d.noteRecord(vm, r) // last, so that no snapshot frees the VM before the planner can know the outcome
}

// updateDeparture writes a later state of an open move to the journal.
func (d *Driver) updateDeparture(vm planner.VMID, dep departure) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.records[vm]
	if !r.isDeparting(dep) {
		return migration.ErrNothingOpen
	}
	if r.CancelledBy != "" {
		return errCancelled
	}
	r.Departure = &dep
	return d.saveRecord(vm, r)
}

func (r record) isDeparting(dep departure) bool {
	return r.Departure != nil && r.Departure.Attempt == dep.Attempt
}

func (d *Driver) isDeparting(vm planner.VMID, dep departure) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.records[vm].isDeparting(dep)
}

func (d *Driver) notifyDeparture(vm planner.VMID, dep departure) {
	d.agent.Notify(migration.Update{VM: vm, Attempt: dep.Attempt, Role: migration.RoleSource, Peer: dep.Host, Reference: dep.Request.Reference,
		State: string(dep.State)})
}

func (d *Driver) raiseAlarm(vm planner.VMID, text string) {
	d.raiseAlarmUntil(vm, negotiate.UntilAcknowledged, text)
}

func (d *Driver) raiseAlarmUntil(vm planner.VMID, end negotiate.AlarmEnd, text string) {
	d.log.Error("a migration needs an operator", "vm", vm, "alarm", text)
	d.agent.Notify(migration.Update{VM: vm, Alarm: text, AlarmUntil: end})
}

package managed

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/planner"
	"headroom/planner/negotiate"
)

const (
	// leasePoll is the time between two questions of a destination to its manager. It only asks once
	// its lease is older than its time to live.
	leasePoll = 20 * time.Second
	// leftoverTries is how often a manager that does not answer is asked what a failed move has left.
	leftoverTries = 10
)

// arrival is a lease of this host.
type arrival struct {
	Lease planner.LeaseID `json:"lease"`
	Host  planner.HostID  `json:"host"` // the source
	// Attempt is the number in this host's lists, and SourceAttempt that in the source's. They
	// differ if others have moved the VM.
	Attempt       planner.Attempt `json:"attempt"`
	SourceAttempt planner.Attempt `json:"source_attempt"`
	// State is DestLeased, or DestIncoming once the manager was seen to move the VM.
	State      negotiate.DestState `json:"state"`
	Need       negotiate.Need      `json:"need"`
	Migrations []time.Time         `json:"moves,omitempty"`
	Request    Request             `json:"order"`
	// Space is reserved for as long as the lease lasts.
	Space safety.SpaceNeed `json:"space,omitempty"`
	// InheritedSigns are those of the source's record. They count only once the VM has come from there.
	InheritedSigns platform.SignsDigest `json:"inherited_signs,omitempty"`
}

func (a *arrival) holder(vm planner.VMID) safety.Holder {
	return safety.Holder{VM: vm, Source: a.Host, Attempt: a.SourceAttempt}
}

// grantLease decides on a lease after checkArrival. The caller holds d.mu.
func (d *Driver) grantLease(from planner.HostID, ask *request, checked *admission) reply {
	r, ttl, node := d.records[ask.VM], d.agent.Config().Migration.LeaseTTL.Duration, d.info.Load().Node
	switch a := r.Arrival; {
	case a != nil && a.Host == from && a.SourceAttempt == ask.Attempt:
		return reply{Node: node, TTLMS: (ttl - time.Since(a.Request.At)).Milliseconds()}
	case a != nil:
		return newRefusal(negotiate.RefusedBusy, "attempt %d to move the VM here has not ended (%s)", a.Attempt, a.State)
	case r.Departure != nil:
		return newRefusal(negotiate.RefusedBusy, "this host is still moving the VM away")
	case len(checked.Problems) > 0:
		return newRefusal(negotiate.RefusedConstraint, "%s", checked.Problems[0])
	}
	r.Attempt++
	if ask.Attempt < math.MaxUint32 { // so that no host can use the numbers up
		r.Attempt = max(r.Attempt, ask.Attempt)
	}
	asked := negotiate.Message{Kind: negotiate.Reserve, VM: ask.VM, Attempt: r.Attempt, Need: &ask.Need}
	if no := d.agent.Cluster.AnswerReserve(from, asked, d.underWay.Load().leases); no != nil {
		return reply{Refusal: no}
	}
	a := arrival{Lease: planner.LeaseID(fmt.Sprintf("%d-%016x", r.Attempt, rand.Uint64())), Host: from, Attempt: r.Attempt, SourceAttempt: ask.Attempt,
		State: negotiate.DestLeased, Need: ask.Need, Migrations: ask.Migrations,
		Request: Request{Reference: ask.Reference, From: ask.Node, To: node, At: time.Now()}}
	a.Request.Method = ask.Method
	a.Space = checked.space
	a.InheritedSigns = cluster.CleanText(ask.InheritedSigns, cluster.MaxName)
	r.Arrival = new(a)
	r.HasTerraformUser = r.HasTerraformUser || ask.HasTerraformUser
	r.PeakMiB = 0
	if ask.IsMeasured {
		r.PeakMiB = ask.Need.MemoryMiB
	}
	if err := d.saveRecord(ask.VM, r); err != nil {
		return newRefusal(negotiate.RefusedIncomplete, "%v", err)
	}
	d.notifyArrival(ask.VM, &a, "")
	if err := d.addWork(func(ctx context.Context) { d.watchArrival(ctx, ask.VM, a) }); err != nil {
		d.closeArrival(ask.VM, a.Lease, negotiate.DestReleased, err.Error())
		return newRefusal(negotiate.RefusedBusy, "%v", err)
	}
	return reply{Node: node, TTLMS: ttl.Milliseconds()}
}

// endLease answers kindEnd. That the VM has come is believed only of the manager, and its room
// stays reserved until the agent counts it as its own. The caller holds d.mu.
func (d *Driver) endLease(from planner.HostID, end *request) {
	switch a := d.records[end.VM].Arrival; {
	case a == nil || a.Host != from || a.SourceAttempt != end.Attempt:
	case end.HasMoved:
		_ = d.addWork(func(ctx context.Context) { d.confirmArrival(ctx, end.VM, a) }) // else watchArrival does it later
	default:
		d.closeArrival(end.VM, a.Lease, negotiate.DestReleased, "the source aborted")
	}
}

// confirmArrival checks the source's word that a guest has arrived.
func (d *Driver) confirmArrival(ctx context.Context, vm planner.VMID, a *arrival) {
	if a.Request.Method != planner.MethodOffline {
		d.refreshDomains()
	} else if place, err := d.manager.FollowMigration(ctx, a.Request); err == nil && place.Node == a.Request.To {
		d.acceptArrival(vm, a)
	}
}

// acceptArrival ends the lease of a guest that the manager has on this node. For one that runs, the next
// inventory does that, so that its capacity is never counted as free.
func (d *Driver) acceptArrival(vm planner.VMID, a *arrival) {
	d.refreshDomains()
	if a.Request.Method != planner.MethodOffline {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closeArrival(vm, a.Lease, negotiate.DestOwned, "")
}

// watchArrival keeps a lease for as long as the manager moves its VM, or does not answer. An order
// that was sent at the last moment may take a while to show, so one answer does not end the lease.
func (d *Driver) watchArrival(ctx context.Context, vm planner.VMID, a arrival) {
	wait := d.agent.Config().Migration.LeaseTTL.Duration
	hasWarned := false
	for idle := 0; driver.Sleep(ctx, wait) && d.hasLease(vm, a.Lease); wait = leasePoll {
		place, err := d.manager.FollowMigration(ctx, a.Request)
		if err != nil {
			d.log.Debug("cannot get the migration's status from the manager", "vm", vm, "err", err)
			continue
		}
		if place.Node == a.Request.To {
			d.acceptArrival(vm, &a)
		}
		if idle++; place.IsMoving {
			idle = 0
			hasWarned = hasWarned || d.warnOfFullPool(ctx, vm, a.Space)
		}
		d.mu.Lock()
		switch r := d.records[vm]; {
		case r.Arrival == nil || r.Arrival.Lease != a.Lease:
		case place.IsMoving && a.State == negotiate.DestLeased:
			a.State = negotiate.DestIncoming
			r.Arrival = new(a)
			d.noteRecord(vm, r)
			d.notifyArrival(vm, &a, "")
		case idle > 1:
			d.closeArrival(vm, a.Lease, negotiate.DestReleased, joinReasons("the manager does not move the VM here", place.Failure))
		}
		d.mu.Unlock()
	}
}

func (d *Driver) hasLease(vm planner.VMID, lease planner.LeaseID) bool {
	return slices.ContainsFunc(d.underWay.Load().leases, func(l negotiate.Lease) bool { return l.VM == vm && l.Lease == lease })
}

// closeArrival ends a lease as DestOwned or DestReleased. The caller holds d.mu.
func (d *Driver) closeArrival(vm planner.VMID, lease planner.LeaseID, state negotiate.DestState, reason string) {
	r := d.records[vm]
	if r.Arrival == nil || r.Arrival.Lease != lease {
		return
	}
	a := *r.Arrival
	a.State, r.Arrival = state, nil
	d.ledger.Release(a.holder(vm))
	if state == negotiate.DestOwned {
		r.SentAway, r.HeldUntil = time.Time{}, time.Time{}
		r.InheritedSigns = a.InheritedSigns
		r.addMigration(a.Host, a.Migrations, time.Now())
	} else {
		_ = d.addWork(func(ctx context.Context) { d.findLeftover(ctx, vm, &a) }) // a host that is so busy does without
	}
	d.noteRecord(vm, r)
	d.notifyArrival(vm, &a, reason)
}

// findLeftover raises an alarm if a failed migration has left something here, which the source may not see.
func (d *Driver) findLeftover(ctx context.Context, vm planner.VMID, a *arrival) {
	for try := 0; try < leftoverTries && driver.Sleep(ctx, clearPatience); try++ {
		place, err := d.manager.FollowMigration(ctx, a.Request)
		if err != nil {
			continue
		}
		if place.Leftover != "" && !place.IsMoving {
			d.raiseAlarm(vm, place.Leftover)
		}
		return
	}
}

func (d *Driver) notifyArrival(vm planner.VMID, a *arrival, reason string) {
	d.agent.Notify(migration.Update{VM: vm, Attempt: a.Attempt, Role: migration.RoleDestination, Peer: a.Host, State: string(a.State),
		Closed: a.State == negotiate.DestOwned || a.State == negotiate.DestReleased, Reason: reason, Reference: a.Request.Reference})
}

package managed

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/driver"
	"headroom/agent/platform"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/negotiate"
)

const (
	// holdTime is how long a VM stays that somebody has moved back.
	holdTime = day
	// welcomeTime is how long after a VM has appeared its last host may say that it had it.
	welcomeTime = 15 * time.Minute
	// traceTries is how often the manager and the new host are asked about a VM that has vanished.
	traceTries = 8
)

// sighting is a VM that has run on this host.
type sighting struct {
	vm              planner.VMID
	name, reference string
	method          planner.Method
	isTransient     bool
	// appeared is when it came without a lease; zero if it did not.
	appeared time.Time
	// isWelcomed is true once its last host is known.
	isWelcomed bool
}

// Domains lists the VMs, and compares them with the last list: that shows what has come and gone.
func (d *Driver) Domains(ctx context.Context) ([]platform.Domain, error) {
	d.findDeaths(d.exits.Poll())

	asked := time.Now()
	domains, err := d.manager.Domains(ctx)
	if err != nil {
		return nil, err
	}
	d.watchProcesses(domains)
	d.sharedMemory.markDomains(domains, hasSharedMemory)

	d.mu.Lock()
	defer d.mu.Unlock()
	seen := make(map[planner.VMID]sighting, len(domains))
	for i := range domains {
		dom := &domains[i]
		d.adoptFormerID(dom)
		vm := planner.VMID(dom.ID)
		s, wasHere := d.seen[vm]
		isCurrent := asked.After(d.records[vm].SentAway)
		if !wasHere && dom.State.Live() && isCurrent {
			s, wasHere = d.noteAppeared(vm, dom.Name), true
		}
		if wasHere {
			s.name, s.reference = dom.Name, dom.Reference
			s.isTransient = !dom.Persistent
			if dom.IsContainer() {
				s.method = planner.MethodRestart
			}
			seen[vm] = s
		}
		d.completeDomain(dom, s)
	}
	for vm, s := range d.seen {
		switch _, isHere := seen[vm]; {
		case isHere:
		case d.records[vm].Departure != nil: // it counts as another's move unless this one succeeds
			seen[vm] = s
		default:
			d.ended.Add(driver.EndedGuest{ID: string(vm), Reference: s.reference, At: time.Now(), IsTransient: s.isTransient})
			select {
			case d.vanished <- s:
			default:
				d.log.Warn("too many VMs are gone at once, and one is not traced", "vm", s.name)
			}
		}
	}
	d.seen, d.seenAt = seen, asked
	return domains, nil
}

// FindDeletion asks the manager about a guest that has run here. A crash leaves its definition, unless it is transient.
func (d *Driver) FindDeletion(ctx context.Context, id string) (api.GuestDeletion, error) {
	guest, ok := d.ended.Find(id)
	if !ok {
		return api.GuestDeletion{}, driver.ErrNotEnded
	}
	if isDeleted, err := d.manager.IsDeleted(ctx, guest); err != nil || !isDeleted {
		return api.GuestDeletion{}, err
	}
	return guest.DescribeDeletion(), nil
}

// noteAppeared ends the lease of a VM that runs here now. One that has come back without a lease is
// left alone for a time: whoever moved it back would do so again. The caller holds d.mu.
func (d *Driver) noteAppeared(vm planner.VMID, name string) sighting {
	d.ended.Forget(string(vm))
	r, now := d.records[vm], time.Now()
	if r.Arrival != nil {
		d.closeArrival(vm, r.Arrival.Lease, negotiate.DestOwned, "")
		return sighting{vm: vm}
	}
	if now.Sub(r.SentAway) < day {
		r.SentAway, r.HeldUntil = time.Time{}, now.Add(holdTime)
		d.noteRecord(vm, r)
		d.log.Info("a VM was migrated back outside headroom; the planner leaves it here", "vm", name, "until", r.HeldUntil)
	}
	if d.seen == nil { // the agent has just started
		return sighting{vm: vm}
	}
	return sighting{vm: vm, appeared: now}
}

// traceVanished finds out where VMs have gone, one at a time, until ctx ends.
func (d *Driver) traceVanished(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-d.vanished:
			if place, ok := d.findNewPlace(ctx, s); ok {
				d.handOverHistory(ctx, s, &place)
			}
			driver.Sleep(ctx, pollInterval) // an evacuation must not become a flood of calls
		}
	}
}

// findNewPlace reports false unless the VM runs on another node.
func (d *Driver) findNewPlace(ctx context.Context, s sighting) (Place, bool) {
	here := d.info.Load().Node
	for range traceTries {
		place, err := d.manager.FollowMigration(ctx, Request{Reference: s.reference, From: here, At: time.Now(), Method: s.method})
		switch {
		case err != nil || place.IsMoving:
		case place.IsLive && place.Node != here:
			return place, true
		default:
			return Place{}, false
		}
		if !driver.Sleep(ctx, 2*pollInterval) {
			break
		}
	}
	return Place{}, false
}

// handOverHistory records another's move, and sends what is known of the VM to its new host.
func (d *Driver) handOverHistory(ctx context.Context, s sighting, place *Place) {
	node := place.Node
	d.mu.Lock()
	r := d.records[s.vm]
	tell := request{Kind: kindMoved, VM: s.vm, Migrations: r.Migrations, HasTerraformUser: r.HasTerraformUser}
	tell.IsEvacuation = place.IsEvacuation || place.IsAutomatic || d.info.Load().Maintenance != ""
	r.Attempt++
	r.addMigration(d.agent.ID, r.Migrations, time.Now())
	d.noteRecord(s.vm, r)
	d.mu.Unlock()
	d.agent.NoteOthersMigration(driver.OthersMigration{VM: s.vm, Name: s.name, Reference: s.reference, Attempt: r.Attempt, To: node,
		IsAutomatic: place.IsAutomatic, Initiator: place.Initiator})

	peers := d.agent.Cluster.List()
	i := slices.IndexFunc(peers, func(p planner.Peer) bool { return p.Alive && names.SameHost(p.Name, node) })
	for try := 0; i >= 0 && try < traceTries; try++ {
		if d.sendRequest(ctx, peers[i].ID, tell).Refusal == nil {
			d.agent.SendKnowledge(peers[i].ID, s.vm)
			return
		}
		if !driver.Sleep(ctx, pollInterval) { // that host has not listed the VM yet
			return
		}
	}
}

// welcomeVM answers kindMoved. Of a VM that has just appeared, it believes one host. The caller holds d.mu.
func (d *Driver) welcomeVM(from planner.HostID, moved *request) reply {
	s := d.seen[moved.VM]
	if s.isWelcomed || time.Since(s.appeared) > welcomeTime {
		return newRefusal(negotiate.RefusedIncomplete, "the VM has not just come to this host")
	}
	s.isWelcomed = true
	d.seen[moved.VM] = s
	r := d.records[moved.VM]
	if moved.IsEvacuation { // nobody has chosen this host for the VM
		r.HeldUntil = time.Time{}
	}
	r.HasTerraformUser = r.HasTerraformUser || moved.HasTerraformUser
	r.addMigration(from, moved.Migrations, time.Now())
	d.noteRecord(moved.VM, r)
	d.agent.Cluster.ExpectKnowledge(from, moved.VM)
	if d.agent.NoteMigratedHere != nil {
		d.agent.NoteMigratedHere(moved.VM)
	}
	return reply{}
}

package failure

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/journal"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/work"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

// Options is what a Watcher is made from.
type Options struct {
	peers.Self

	Driver       driver.Driver
	Surveyor     *capacity.Surveyor
	Reservations *capacity.Reservations
	// Own makes the capacity report of this host, and ListRunning returns its guests.
	Own         capacity.Reporter
	ListRunning func() []platform.Domain
	HostInfo    func() *platform.HostInfo
	// RefreshInventory waits a few seconds for a new inventory.
	RefreshInventory func()
	// NoteRecovery lets a guest that was restarted here return to its failed host.
	NoteRecovery func(guest *platform.Domain, failed planner.HostID)
	// BootID is that of this host; empty: not known.
	BootID string
}

// Watcher follows the unreachable hosts. It is safe for concurrent use.
type Watcher struct {
	opts    Options
	rosters *journal.Map[planner.HostID, storedRoster]
	// stored has the present outages, and past has the incidents that have ended. Each value is an outage.
	stored *journal.Map[planner.HostID, packed]
	past   *journal.Map[string, packed]
	// proofs are what this host tells its peers.
	proofs    atomic.Pointer[map[planner.HostID]proof]
	publisher publisher
	leftOff   leftOff

	checking  work.Semaphore // guards the rest
	cases     map[planner.HostID]*openCase
	testimony testimony
}

// openCase is a present outage, with the evidence of the last check.
type openCase struct {
	outage
	evidence

	// offlineSince is when this agent has begun to see the platform call the host offline. HA can only act from then on.
	offlineSince time.Time
}

// Open reads what this host has kept. Nothing runs or answers yet.
func Open(o Options) (*Watcher, error) {
	rosters, errRosters := journal.OpenMap[planner.HostID, storedRoster](o.Journal, "failure/roster/")
	stored, errStored := journal.OpenMap[planner.HostID, packed](o.Journal, "failure/outage/")

	past, errPast := journal.OpenMap[string, packed](o.Journal, "failure/past/")
	if err := errors.Join(errRosters, errStored, errPast); err != nil {
		return nil, fmt.Errorf("read what is known of failed hosts: %w", err)
	}

	w := &Watcher{
		opts:     o,
		rosters:  rosters,
		stored:   stored,
		past:     past,
		checking: make(work.Semaphore, 1),
		cases:    map[planner.HostID]*openCase{},
	}
	w.proofs.Store(&map[planner.HostID]proof{})

	if err := w.leftOff.open(o.Journal, o.BootID); err != nil {
		return nil, err
	}

	for id, text := range stored.Load() {
		known, err := text.unpack[outage]()
		if err != nil {
			return nil, fmt.Errorf("read the outage of host %s: %w", id, err)
		}

		w.cases[id] = &openCase{outage: *known}
	}

	return w, nil
}

// Serve begins to answer other hosts.
func (w *Watcher) Serve() {
	cluster.Handle(w.opts.Mesh, methodRoster, w.answerRoster)
	cluster.Handle(w.opts.Mesh, methodWitness, w.answerWitness)
	cluster.Handle(w.opts.Mesh, methodIncidents, w.answerIncidents)
}

// Run works until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	if w.opts.Mesh == nil {
		return
	}

	work.Repeat(ctx, w.opts.Round, w.opts.Round, func(ctx context.Context) {
		w.Check(ctx)
		w.publishRoster(ctx)
		w.checkOwnGuests(ctx)
		w.saveState()
		w.saveOwnGuests()
	})

	w.leftOff.Running = nil

	w.saveState()
	w.saveOwnGuests()
}

func (w *Watcher) saveOwnGuests() {
	if err := w.leftOff.save(); err != nil {
		w.opts.Logger.Debug("the list of this host's guests is not saved", "err", err) // health lists the cause
	}
}

func (w *Watcher) saveState() {
	if err := errors.Join(w.rosters.Flush(), w.past.Flush(), w.stored.Flush()); err != nil {
		w.opts.Logger.Debug("what is known of other hosts' guests is not saved", "err", err) // health lists the cause
	}
}

// Check brings what the inventory says of the unreachable hosts up to date.
func (w *Watcher) Check(ctx context.Context) {
	release, err := w.checking.Acquire(ctx)
	if err != nil {
		return
	}
	defer release()

	w.checkHosts(ctx)
}

// isUnreachable goes by the platform in an assessment, which has no gossip.
func (w *Watcher) isUnreachable(h cluster.Host) bool {
	if !h.SharesProcess {
		return h.Presence == api.PresenceUnreachable
	}

	e := evidence{host: h}
	e.setMembers(w.describeMembers(), "")

	return e.isOffline()
}

// checkHosts needs w.checking, as do the methods that it calls.
func (w *Watcher) checkHosts(ctx context.Context) {
	hosts := w.opts.Hosts.List()
	w.closeCases(hosts)

	absent := names.First(cluster.Filter(hosts, w.isUnreachable), maxOutages)
	if len(absent) == 0 && len(w.stored.Load()) == 0 {
		w.testimony = testimony{}
		return
	}

	for _, h := range absent {
		if w.cases[h.ID] == nil {
			w.testimony = testimony{}
		}
	}

	if len(absent) > 0 && w.isTestimonyDue() {
		w.askWitnesses(ctx, absent)
	}

	running, members := w.listRunning(), w.describeMembers()
	for _, h := range absent {
		w.updateCase(h, members, running)
	}

	w.publishCases()
}

// closeCases ends the outages of hosts that are back or gone, and forgets the rosters of those that are gone.
// A host that is not listed at all may only be unknown to an agent that has just started.
func (w *Watcher) closeCases(hosts []cluster.Host) {
	isGone := func(id planner.HostID) bool {
		h, isListed := cluster.Find(hosts, string(id))
		return isListed && !h.IsMember() || !isListed && w.opts.Hosts.HasLeft(id)
	}

	for id := range w.cases {
		if h, isListed := cluster.Find(hosts, string(id)); isGone(id) || isListed && !w.isUnreachable(h) {
			w.closeCase(id)
		}
	}

	for id := range w.rosters.Load() {
		if isGone(id) {
			w.rosters.Edit(func(all map[planner.HostID]storedRoster) { delete(all, id) })
		}
	}
}

func (w *Watcher) closeCase(id planner.HostID) {
	w.recordLateRecoveries(w.cases[id])
	w.keepIncident(w.cases[id].outage)
	delete(w.cases, id)
	delete(w.testimony.proofs, id)
}

func (w *Watcher) describeMembers() *platform.Members {
	if reporter := w.opts.Driver.Features().Members; reporter != nil {
		return reporter.DescribeMembers()
	}

	return nil
}

// listRunning returns evidence.running.
func (w *Watcher) listRunning() map[string]string {
	running := map[string]string{}
	maps.Copy(running, w.testimony.running)

	for _, key := range w.listOwnGuests() {
		running[key] = w.opts.Name
	}

	delete(running, "")

	return running
}

func (w *Watcher) updateCase(h cluster.Host, members *platform.Members, running map[string]string) {
	roster, now := w.rosters.Load()[h.ID], time.Now().UTC()
	e := evidence{host: h, running: running}
	c := w.cases[h.ID]

	if c != nil && c.report != nil && c.rosterAt.Equal(roster.At) {
		e.report = c.report
	} else {
		e.report = roster.readReport()
	}

	if e.report != nil {
		e.rosterAt = roster.At
	}

	e.setMembers(members, w.opts.HostInfo().Platform)

	if c != nil && c.isOverBy(&e) {
		w.closeCase(h.ID)
		c = nil
	}

	if c == nil {
		c = &openCase{outage: outage{HostID: h.ID, Failure: api.HostFailure{Host: h.Name, Since: now}}}
		w.cases[h.ID] = c
	}

	if !c.isOffline() {
		c.offlineSince = now
	}

	c.evidence = e
	c.adoptProofs(w.testimony.proofs[h.ID], &e)
	c.update(&e, now)
	w.recordRecoveries(c)
	w.adoptStoppedGuests(c)
}

// recordRecoveries lists among this host's migrations the guests that have been restarted here.
func (w *Watcher) recordRecoveries(c *openCase) {
	for _, dom := range w.opts.ListRunning() {
		for i := range c.Guests {
			g := &c.Guests[i]

			if !g.isRunningAs(&dom) || g.IsRecorded || !g.WasLost || g.State != api.GuestRecovered {
				continue
			}

			listed, _ := c.findListed(g.Reference)
			g.IsRecorded = true
			w.opts.Migrations.AddRecovery(records.Recovery{
				VM:     dom.ID,
				Names:  records.Names{Self: w.opts.Name, Peer: c.Failure.Host, VM: dom.Name},
				IsByHA: listed.HA != platform.NotUnderHA,
			})

			if w.mayReturn(&dom) {
				w.opts.NoteRecovery(&dom, c.HostID)
			}
		}
	}
}

// recordLateRecoveries is for a case that ends. The platform's list lags, and may still have a guest on the failed host
// that already runs here. The host has only just returned, so the guest cannot have migrated from there.
func (w *Watcher) recordLateRecoveries(c *openCase) {
	if !c.isOffline() { // also if this agent has just started, and does not know when the host has returned
		return
	}

	for _, dom := range w.opts.ListRunning() {
		for i := range c.Guests {
			g := &c.Guests[i]
			if g.WasLost && !dom.Incoming && g.isRunningAs(&dom) {
				g.State, g.Host, g.Reason = api.GuestRecovered, w.opts.Name, ""
			}
		}
	}

	w.recordRecoveries(c)
}

func (g *lostGuest) isRunningAs(dom *platform.Domain) bool {
	return g.VM == dom.ID || g.Reference != "" && g.Reference == dom.Reference
}

// mayReturn is false on a platform whose failed host keeps the definitions of its guests, and for a guest without failback.
func (w *Watcher) mayReturn(dom *platform.Domain) bool {
	features := w.opts.Driver.Features()
	if features.Restarts == nil || features.HA == nil {
		return false
	}

	_, guests := features.HA.DescribeHA()
	resource := guests[planner.VMID(dom.ID)].Resource

	return resource == nil || !resource.StaysAway
}

// describeCase leaves out a recovered guest whose new host has failed too. That host's failure lists it.
func (w *Watcher) describeCase(c *openCase) *cluster.Failure {
	failure := c.describe()

	for _, other := range w.cases {
		if other.Failure.Cause == api.FailureAgentOnly {
			continue
		}

		failure.Guests = slices.DeleteFunc(failure.Guests, func(g api.GuestFate) bool {
			isThere := names.SameHost(g.Host, other.Failure.Host) || g.Host == other.node
			return g.State == api.GuestRecovered && isThere
		})
	}

	return failure
}

// publishCases gives the conclusions to the inventory, the peers and the journal.
func (w *Watcher) publishCases() {
	failures := map[planner.HostID]*cluster.Failure{}
	proofs := map[planner.HostID]proof{}
	stored := map[planner.HostID]packed{}

	for id, c := range w.cases {
		failures[id] = w.describeCase(c)

		p := proof{RosterAt: c.RosterAt, IsFenced: c.IsFenced}
		if c.StatedOn == w.opts.Name {
			p.StatedAt = c.StatedAt
		}

		proofs[id] = p

		if text, err := pack(c.outage); err == nil { // else the next start works it out again
			stored[id] = text
		}
	}

	w.opts.Hosts.SetFailures(failures)
	w.proofs.Store(&proofs)
	w.stored.Edit(func(all map[planner.HostID]packed) {
		clear(all)
		maps.Copy(all, stored)
	})
}

// newSurvey asks the live hosts for what a packing needs.
func (w *Watcher) newSurvey(ctx context.Context) (capacity.Reports, error) {
	return w.opts.Surveyor.Gather(ctx, w.opts.Hosts.ListPeers(), packing.Query{OfLeaving: true, Devices: true})
}

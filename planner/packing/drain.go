package packing

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/planner"
)

// DrainRequest asks what a drain of a host would do.
type DrainRequest struct {
	Host planner.HostID
	// The host is away for Lasts, from BeginsIn on.
	BeginsIn, Lasts time.Duration
	// OrderedAt is as in Absence; zero: the drain is not ordered, and all others come first.
	OrderedAt time.Time
	// Forced lets the drain fill hosts to their limit and suspend anti-affinity, as far as it must.
	Forced bool
	// Overcommit lets VMs go where they only fit at measured use, as far as they must.
	Overcommit bool
	// IsOptional is true if no operator asked for the drain. It then sends no VM where that would do harm.
	IsOptional bool
	// IsForSleep is true if its VMs will not return.
	IsForSleep bool
	// NoReturn lets VMs stay at their destinations, preferably on the hosts named in UpdatedHosts: see settle.go.
	NoReturn     bool
	UpdatedHosts []string
	// PlacesWaiting gives a place also to the VMs that wait for something.
	PlacesWaiting bool
	// Earlier is a plan that this one keeps to as far as it can; nil: there is none.
	Earlier *DrainPlan
	// Evacuation is nil unless an HA manager may move the guests that the drain leaves.
	Evacuation *Evacuation
}

// findStay returns for how long the VMs of the drain need their destinations.
func (r *DrainRequest) findStay() period {
	if r.IsOptional || r.IsForSleep {
		return period{}
	}
	return period{beginsIn: r.BeginsIn, lasts: r.Lasts}
}

// newDrainRequest returns the drain that the host is in, or else one that is ordered now.
func (h *host) newDrainRequest() DrainRequest {
	r := DrainRequest{Host: h.ID, Lasts: planner.DefaultAbsence}
	if a := h.Absence; a != nil && a.BeginsIn == 0 {
		r.OrderedAt, r.Forced, r.Lasts = a.OrderedAt, a.Forced, cmp.Or(a.EndsIn, planner.DefaultAbsence)
		r.Overcommit = a.Overcommit
	}
	return r
}

// DrainPlan says what a drain would do.
type DrainPlan struct {
	Moves []Move // in the order in which the VMs leave
	// Now is the time that was asked about. Best is the one within a week that has least contention,
	// and of several the calmest.
	Now, Best Window
	// Destinations are the hosts that get VMs, the one with the fullest memory first.
	Destinations []Destination
	// During names the other hosts that are drained meanwhile.
	During []string
	// Landings has the guests that only the rules of an HA manager hold back.
	Landings map[planner.VMID]Landing

	fill float64                         // see Cluster.findFill; a later plan keeps it, although the host gets emptier
	to   map[planner.VMID]planner.HostID // also for the VMs of earlier drains
	// announced has the rules that this plan, or one that it keeps to, has said it gives up.
	announced concession
	// backedUp has the VMs that it keeps within a limited backup coverage.
	backedUp []planner.VMID
	// bindings say why VMs return from any destination.
	bindings map[planner.VMID]string
}

// DrainTerms is what a drain has announced, and keeps to after a restart of its agent.
type DrainTerms struct {
	// Fill is the share of their limits up to which it fills the other hosts.
	Fill float64 `json:"fill"`
	// Separates is true if it may break affinity rules, and Shares if it may suspend anti-affinity.
	Separates bool `json:"separates,omitempty"`
	Shares    bool `json:"shares,omitempty"`
}

// Terms returns what the plan has announced.
func (p *DrainPlan) Terms() DrainTerms {
	return DrainTerms{Fill: p.fill, Separates: p.announced.separates, Shares: p.announced.shares}
}

// AsEarlierPlan returns a value for DrainRequest.Earlier.
func (t DrainTerms) AsEarlierPlan() *DrainPlan {
	return &DrainPlan{fill: t.Fill, announced: concession{separates: t.Separates, shares: t.Shares}}
}

// CountStaying returns how many VMs have no place.
func (p *DrainPlan) CountStaying() int { return countHomeless(p.Moves) }

// TakesPlaceOf says whether a VM has no place that had one in an earlier plan, which may be nil.
func (p *DrainPlan) TakesPlaceOf(earlier *DrainPlan) bool {
	return earlier != nil && slices.ContainsFunc(p.Moves, func(m Move) bool { return m.To == "" && earlier.to[m.VM] != "" })
}

// PackDrain says where the VMs of a host would go, and what to expect while it is away. That host, and those
// that are to be drained, must have told their profiles.
func (c *Cluster) PackDrain(r DrainRequest) DrainPlan {
	if c.findHost(r.Host) == nil {
		return DrainPlan{}
	}
	return c.planDrains([]DrainRequest{r}, c.newAnswers())[0]
}

// drain is the work on one DrainRequest.
type drain struct {
	DrainRequest
	source  *host
	empty   *packing
	own     []*unit // each VM alone
	offline []*unit // the shut-off guests
	// prior are those of the drains that were ordered before, and later those of the others.
	prior, later []*unit
	packed       *packing
	plan         DrainPlan
}

// planDrains answers some requests, each as if the others were not made.
func (c *Cluster) planDrains(requests []DrainRequest, a *answers) (out []DrainPlan) {
	for _, d := range c.packDrains(requests, a) {
		out = append(out, d.finishPlan())
	}
	return out
}

// packDrains returns the drains with the moves of their plans. These lack their windows, which take long.
func (c *Cluster) packDrains(requests []DrainRequest, a *answers) []*drain {
	drains := make([]*drain, len(requests))
	for i, r := range requests {
		// The drain may use its own room anew, and the VMs that its host expects will need another one.
		isFreed := func(at *host, o Reservation) bool { return o.By == r.Host || at.ID == r.Host }
		drains[i] = c.withoutExpected(isFreed).beginDrain(r, a)
	}
	for i, p := range a.settlePackings(len(drains), func(i int) *packing { return drains[i].packBesideEvacuation() }) {
		drains[i].packed, drains[i].plan = p, drains[i].planMigrations(p)
		drains[i].addEvacuation()
	}
	return drains
}

func (c *Cluster) beginDrain(r DrainRequest, a *answers) *drain {
	d := &drain{DrainRequest: r, source: c.findHost(r.Host)}
	d.plan.fill = c.findFill(d.source, false)
	d.empty = c.beginPacking(a, func(h *host) bool { return h == d.source })
	for _, h := range c.listAway(r.BeginsIn, r.BeginsIn+r.Lasts) {
		if h == d.source {
			continue
		}
		d.plan.During = append(d.plan.During, h.Name)
		d.empty.closeHost(h, "has a planned drain in that period")
		if r.OrderedAt.IsZero() || cmp.Or(h.Absence.OrderedAt.Compare(r.OrderedAt), cmp.Compare(h.ID, r.Host)) < 0 {
			d.prior = append(d.prior, c.listLeavingUnits(h, turnBefore)...)
		} else {
			d.later = append(d.later, c.listLeavingUnits(h, turnAfter)...)
		}
	}
	for i := range d.source.VMs {
		vm := &d.source.VMs[i]
		if isLeaving := c.isExpected[vm.Need.VM] && !vm.Arrives; isLeaving || vm.Need.Profile == nil {
			continue
		}
		u := d.source.newUnit(vm)
		u.isOptional = r.IsOptional
		u.stay = r.findStay()
		if u.stays = vm.DrainStays; !r.PlacesWaiting {
			u.stays = cmp.Or(u.stays, vm.DrainWaits)
		}
		if vm.Need.Method != planner.MethodOffline {
			d.own = append(d.own, u)
		} else {
			d.offline = append(d.offline, u)
		}
	}
	if r.Earlier != nil {
		d.plan.fill, d.plan.announced = max(d.plan.fill, r.Earlier.fill), r.Earlier.announced
		for _, u := range slices.Concat(d.own, d.offline, d.prior, d.later) {
			u.planned = r.Earlier.to[u.needs[0].VM]
		}
	}
	if r.NoReturn {
		d.markSettlers()
	}
	return d
}

// closeHost lets a host take no VM, if it does so far.
func (p *packing) closeHost(h *host, why string) {
	i := slices.Index(p.hosts, h)
	if i < 0 {
		return
	}
	report, closed := *h.HostReport, *h
	report.Closed, closed.HostReport = why, &report
	p.hosts, p.closed = slices.Delete(p.hosts, i, i+1), append(p.closed, &closed)
}

// concession is what a drain gives up so that more VMs leave.
type concession struct {
	fillsUp     bool // hosts are filled to their limit
	separates   bool // VMs that must stay together may go to different hosts
	shares      bool // anti-affinity is suspended
	overcommits bool // VMs count with their needs
}

// packWithConcessions gives up as little as lets most VMs leave. An ordinary drain gives up affinity alone, because it is
// repaired afterwards and endangers nothing. A later plan gives up no rule that the earlier one kept, unless the drain is
// forced and then places all VMs.
func (d *drain) packWithConcessions() (best *packing) {
	steps := []concession{{}, {separates: true}}
	if d.Forced {
		steps = []concession{{}, {fillsUp: true}, {fillsUp: true, separates: true}, {fillsUp: true, shares: true},
			{fillsUp: true, separates: true, shares: true}}
	}
	if d.Overcommit {
		for i := range steps {
			steps[i].overcommits = true
		}
		steps = slices.Insert(steps, 0, concession{})
	}
	fewest := 0
	for _, step := range steps {
		isSurprise := d.Earlier != nil && (step.separates && !d.plan.announced.separates || step.shares && !d.plan.announced.shares)
		if isSurprise && !d.Forced {
			continue
		}
		if step.separates && !d.hasCompanions() { // the step before has had the same units
			continue
		}
		units := slices.Concat(d.prior, d.listUnits(step))
		p := d.packKeepingBackups(d.empty, slices.Concat(units, d.later))
		if len(d.later) > 0 && d.countLeftOut(p) > 0 { // it leaves their room only if that costs it nothing
			if alone := d.packKeepingBackups(d.empty, units); d.countLeftOut(alone) < d.countLeftOut(p) {
				p = alone
			}
		}
		left := d.countLeftOut(p)
		if best == nil || left < fewest && (!isSurprise || left == 0) {
			best, fewest = p, left
		}
		if fewest == 0 {
			break
		}
	}
	return best
}

// hasCompanions reports whether any running guest must stay with another.
func (d *drain) hasCompanions() bool {
	return slices.ContainsFunc(d.own, func(u *unit) bool { return u.hasAffinity() || d.empty.findCompanion(u) != nil })
}

// addOfflineGuests packs the shut-off guests into what the running ones have left. Each prefers
// the host of a VM that it has an affinity with.
func (d *drain) addOfflineGuests(live *packing) *packing {
	if len(d.offline) == 0 {
		return live
	}
	var leaving, staying []*unit
	for _, alone := range d.offline {
		u := *alone
		u.fill, u.mayShare = 1, d.Forced
		if i := slices.IndexFunc(live.hosts, func(h *host) bool { return slices.ContainsFunc(h.residents, u.staysWith) }); i >= 0 {
			u.home = live.hosts[i].ID
		}
		if u.stays == "" {
			leaving = append(leaving, &u)
		} else {
			staying = append(staying, &u)
		}
	}
	all := d.packKeepingBackups(live.cloneEmpty(), append(joinByAffinity(leaving), staying...))
	if d.Overcommit && d.countLeftOut(all) > 0 {
		for _, u := range leaving {
			u.allowOvercommit()
		}
		all = d.packKeepingBackups(live.cloneEmpty(), append(joinByAffinity(leaving), staying...))
	}
	all.units = slices.Concat(live.units, all.units)
	maps.Copy(all.to, live.to)
	for report, h := range live.changed {
		all.changed[report] = cmp.Or(all.changed[report], h)
	}
	return all
}

// countLeftOut counts the drain's own VMs that may leave and have no host.
func (d *drain) countLeftOut(p *packing) (n int) {
	for _, u := range p.units {
		if u.from == d.source && u.stays == "" && p.to[u] == nil {
			n += len(u.vms)
		}
	}
	return n
}

// listUnits returns the drain's own VMs as they are packed with a concession.
func (d *drain) listUnits(step concession) []*unit {
	var leaving, staying []*unit
	for _, alone := range d.own {
		u := *alone
		u.fill, u.mayShare = max(d.plan.fill, u.ownShare()), step.shares
		if step.overcommits {
			u.allowOvercommit()
		}
		if step.fillsUp {
			u.fill = max(1, u.fill)
		}
		if !step.separates {
			u.companion = d.empty.findCompanion(&u)
		}
		if u.stays != "" {
			staying = append(staying, &u)
		} else {
			leaving = append(leaving, &u)
		}
	}
	if !step.separates {
		leaving = joinByAffinity(leaving)
	}
	return append(leaving, staying...)
}

func (d *drain) planMigrations(p *packing) DrainPlan {
	plan := d.plan
	plan.Moves, _ = p.listMigrations(func(u *unit) bool { return u.from == d.source })
	p.sortByPriority(plan.Moves)
	slices.SortStableFunc(plan.Moves, func(a, b Move) int { return compareTrueFirst(a.To != "", b.To != "") })
	plan.to = map[planner.VMID]planner.HostID{}
	for i := 0; d.Earlier != nil && i < len(d.source.VMs); i++ {
		if id := d.source.VMs[i].Need.VM; p.isExpected[id] { // it is under way, and needs its place again if that fails
			plan.to[id] = d.Earlier.to[id]
		}
	}
	for u, to := range p.to {
		for _, n := range u.needs {
			plan.to[n.VM] = to.ID
		}
	}
	for i := range plan.Moves {
		if m := &plan.Moves[i]; m.To != "" {
			m.Note = d.describeConcessions(p, m, &plan.announced)
			d.noteBackup(&plan, m)
		}
	}
	if d.NoReturn {
		d.decideSettling(plan.Moves)
	}
	return plan
}

func (d *drain) finishPlan() DrainPlan {
	plan := d.plan
	plan.Now, plan.Best = d.packed.findWindows(d.BeginsIn, d.Lasts)
	plan.Destinations = d.packed.listDestinations()
	return plan
}

// describeConcessions says what is given up for a move, and adds it to what is announced.
func (d *drain) describeConcessions(p *packing, m *Move, announced *concession) string {
	i := slices.IndexFunc(d.own, func(u *unit) bool { return u.needs[0].VM == m.VM })
	if i < 0 {
		return ""
	}
	u := d.own[i]
	to := p.hosts[slices.IndexFunc(p.hosts, func(h *host) bool { return h.ID == m.To })]
	var notes []string
	others := slices.Clone(d.source.residents)
	if companion := d.empty.findCompanion(u); companion != nil {
		others = append(others, companion)
	}
	for _, other := range others {
		isOther := func(n *planner.Need) bool { return n.VM == other.VM }
		if other.VM != m.VM && other.Method != planner.MethodOffline && u.staysWith(other) && !slices.ContainsFunc(to.residents, isOther) {
			notes, announced.separates = append(notes, "it is separated from "+other.Name+", against their affinity"), true
		}
	}
	if why := p.findAntiAffineVM(u.needs[0], d.source, to); why != "" {
		notes, announced.shares = append(notes, "suspended until it returns: it "+why), true
	}
	if why := p.findDrawback(u, to); why != "" {
		notes = append(notes, "no better host than "+to.Name+" takes it, although "+why)
	}
	if to.Absence != nil {
		notes = append(notes, to.Name+" also has a planned drain, at another time")
	}
	return strings.Join(notes, "; ")
}

package packing

import (
	"cmp"
	"slices"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// This file has the one packing. The hardest unit chooses first, and takes the host that the planner would. If
// some then find none, a bounded search tries other ways.

const (
	// smallCluster is up to how many hosts all are looked at for each unit. In a larger one the emptiest are,
	// until weighedForMigration have room.
	smallCluster        = 64
	weighedForMigration = 6
)

// packing is the hosts that remain, while units are put on them.
type packing struct {
	*Cluster
	answers *answers
	hosts   []*host               // those that take VMs, in the order of compareHosts
	closed  []*host               // those that take none, and keep theirs
	changed map[*HostReport]*host // those that got some
	units   []*unit               // in the order in which they chose
	to      map[*unit]*HostReport // lacks those that have no host
	cpuSum  *risk.Demand          // a buffer, since a search sums a week at each of its nodes
}

// beginPacking returns a packing without units, of all hosts but those that are gone.
func (c *Cluster) beginPacking(a *answers, isGone func(*host) bool) *packing {
	return &packing{Cluster: c, answers: a, changed: map[*HostReport]*host{}, to: map[*unit]*HostReport{}, cpuSum: &risk.Demand{},
		hosts: slices.DeleteFunc(slices.Clone(c.open), isGone), closed: slices.DeleteFunc(slices.Clone(c.closed), isGone)}
}

// cloneEmpty returns a packing of the same hosts. p has no units yet.
func (p *packing) cloneEmpty() *packing {
	out := *p
	out.hosts, out.changed, out.to = slices.Clone(p.hosts), map[*HostReport]*host{}, map[*unit]*HostReport{}
	return &out
}

// packUnits returns a packing of some units, which leaves out as few as it can. p has none yet, and stays so.
func (p *packing) packUnits(units []*unit) *packing {
	units = p.sortUnits(units)
	best := p.packInOrder(units, compareOptions)
	if best.countLeftOut() > 0 && slices.ContainsFunc(units, p.weighsOlderWeeks) { // they only rank, and refuse nothing
		if plain := p.packInOrder(units, compareByLastWeek); plain.countLeftOut() < best.countLeftOut() {
			best = plain
		}
	}
	if !slices.ContainsFunc(units, func(u *unit) bool { return best.to[u] == nil && len(p.listTakers(u, 1)) > 0 }) {
		return best
	}
	if found := p.searchPacking(units); found != nil {
		return found
	}
	// Not all fit. Most do where least memory stays free, but the VMs that have a plan keep their places.
	if !slices.ContainsFunc(units, func(u *unit) bool { return u.planned != "" || u.turn != turnOwn }) {
		if tight := p.packInOrder(units, compareTightness); tight.countLeftOut() < best.countLeftOut() {
			return tight
		}
	}
	return best
}

// sortUnits puts the hardest first: that with the fewest hosts, and of those the largest, because small ones
// still find room later. Units that were promised their places come before all others.
func (p *packing) sortUnits(units []*unit) []*unit {
	choices := make(map[*unit]int, len(units))
	for _, u := range units {
		if len(p.hosts) <= smallCluster {
			choices[u] = len(p.listTakers(u, smallCluster))
		} else if n := u.needs[0]; n.Pin == "" && len(n.Hosts) == 0 && u.companion == nil {
			choices[u] = smallCluster
		}
	}
	units = slices.Clone(units)
	slices.SortStableFunc(units, func(a, b *unit) int {
		return cmp.Or(cmp.Compare(a.turn, b.turn), compareTrueFirst(a.planned != "", b.planned != ""),
			cmp.Compare(choices[a], choices[b]), cmp.Compare(b.size, a.size))
	})
	return units
}

// listTakers returns the first hosts that take a unit.
func (p *packing) listTakers(u *unit, most int) (out []*host) {
	overloaded := 0
	for i := 0; u.stays == "" && i < len(p.hosts) && len(out) < most && overloaded < smallCluster; i++ {
		switch p.checkHost(u, p.hosts[i]) {
		case "":
			out = append(out, p.hosts[i])
		case units.CPU.String(), units.Disk.String(), units.Network.String(): // the next ones are no emptier
			overloaded++
		}
	}
	return out
}

// packInOrder gives each unit in turn the best host that is left.
func (p *packing) packInOrder(units []*unit, compare func(a, b option) int) *packing {
	out := p.cloneEmpty()
	out.units = units
	for _, u := range units {
		switch h := out.chooseHost(u, compare); {
		case h == nil:
		case out.changed[h.HostReport] == nil:
			out.placeUnit(u, h)
		default: // this loop has made that host, so nothing else refers to its load
			after := new(h.withResidents(u.needs))
			after.load.AddDemand(u.demand, 1)
			after.updatePeaks()
			out.replaceHost(u, h, after)
		}
	}
	return out
}

// chooseHost returns the best host that takes a unit, and of equal ones the first; nil: none does. Risk only makes a
// host worse, so a host is neither checked nor weighed if it loses even without any.
func (p *packing) chooseHost(u *unit, compare func(a, b option) int) *host {
	if h := p.findWanted(u); h != nil || u.stays != "" {
		return h
	}
	if len(u.settlesOn) > 0 {
		if h := p.chooseUpdatedHost(u, compare); h != nil {
			return h
		}
	}
	hosts := p.hosts
	if len(hosts) > smallCluster {
		hosts = p.listTakers(u, weighedForMigration)
	}
	var best option
	beatsBest := func(o option) bool { return best.host == nil || compare(o, best) < 0 }
	for _, h := range hosts {
		if !h.hasMemoryFor(u.needs...) {
			continue
		}
		o := p.newOption(u, h, 0)
		if !beatsBest(o) || p.checkHost(u, h) != "" {
			continue
		}
		if there := u.onHost(h); !p.hasAmpleCapacity(there, h) {
			o = p.newOption(u, h, max(0, p.weighUnit(there, h)))
		}
		if beatsBest(o) {
			best = o
		}
	}
	return best.host
}

// weighUnit is weighArrival without the resources whose peaks are too low for any risk.
func (p *packing) weighUnit(u *unit, h *host) float64 {
	h = h.withIsolatedCores(u.needs)
	safe := h.load.SafeShare(&u.demand)
	var risky risk.Demand
	for b := range h.load.Bounds() {
		if h.addPeaks(u, &b) > safe {
			risky[b.Resource] = u.demand[b.Resource]
		}
	}
	return p.weighArrival(h, &risky)
}

// newOption returns a host as the destination of a unit that adds some risk there.
func (p *packing) newOption(u *unit, h *host, added float64) option {
	o := p.addCosts(h, u.needs, added, &u.demand)
	o.breaksRule = u.mayShare && slices.ContainsFunc(u.needs, func(n *planner.Need) bool { return p.findAntiAffineVM(n, u.from, h) != "" })
	o.losesBackup = u.describeBackupLoss(h) != ""
	o.drawback = p.findDrawback(u, h)
	p.addOlderPeaks(&o, u)
	return o
}

// findWanted returns the host of a unit's earlier plan, or else its home, if that takes it.
func (p *packing) findWanted(u *unit) *host {
	for _, id := range []planner.HostID{u.planned, u.home} {
		if id == "" || u.stays != "" {
			continue
		}
		i := slices.IndexFunc(p.hosts, func(h *host) bool { return h.ID == id })
		if i >= 0 && p.checkHost(u, p.hosts[i]) == "" && (id == u.planned || p.hosts[i].Absence == nil && !u.mayShare) {
			return p.hosts[i]
		}
	}
	return nil
}

// compareTightness puts the host first on which least memory stays free.
func compareTightness(a, b option) int {
	return cmp.Or(compareTrueFirst(b.breaksRule, a.breaksRule), cmp.Compare(a.memory.Unallocated, b.memory.Unallocated))
}

// placeUnit puts a unit on a host.
func (p *packing) placeUnit(u *unit, h *host) {
	p.replaceHost(u, h, h.withVMs(&u.demand, u.needs...))
}

// replaceHost is placeUnit with the host as it is afterwards.
func (p *packing) replaceHost(u *unit, h, after *host) {
	after.older = cmp.Or(p.sumOlderWeeks(u, h), h.older)
	i := slices.Index(p.hosts, h)
	for ; i+1 < len(p.hosts) && compareHosts(p.hosts[i+1], after) < 0; i++ {
		p.hosts[i] = p.hosts[i+1]
	}
	p.hosts[i], p.changed[h.HostReport], p.to[u] = after, after, h.HostReport
}

// countLeftOut counts the VMs without a host.
func (p *packing) countLeftOut() (n int) {
	for _, u := range p.units {
		if p.to[u] == nil {
			n += len(u.vms)
		}
	}
	return n
}

// Move says where a VM would go. If To is empty, Why says why it has no place.
type Move struct {
	VM          planner.VMID
	Name        string
	To          planner.HostID
	HostName    string
	Why         string
	IsContainer bool
	// IsOff is true for a guest that is off, and needs a place in its usual hours.
	IsOff bool
	// IsBound says of a VM without a place that no amount of room would help: a rule or a device keeps it.
	IsBound bool
	// IsTied is true if these are its own, and allow no other host at all.
	IsTied bool
	// Note says which rule a drain gives up for this move; empty: none.
	Note string
	// BackupLoss says that a drain takes the VM out of its backup job; empty: it does not.
	BackupLoss string
	// WhyChanged says why the VM goes to another host than in an earlier plan; empty: it does not.
	WhyChanged string
	// MayStay and WhyReturns are only set with DrainRequest.NoReturn.
	MayStay    bool
	WhyReturns string
}

// listMigrations returns the moves of the units that isWanted chooses, and what the first without a host lacks.
func (p *packing) listMigrations(isWanted func(*unit) bool) (migrations []Move, lacks string) {
	for _, u := range p.units {
		if !isWanted(u) {
			continue
		}
		var migration Move
		if to := p.to[u]; to != nil {
			migration.To, migration.HostName = to.ID, to.Name
			migration.WhyChanged = p.explainChange(u, to)
		} else {
			why := p.findObstacle(u)
			migration.Why, migration.IsBound, lacks = why.text, why.isBound, cmp.Or(lacks, why.lacks)
			migration.IsTied = p.isTied(u)
		}
		for _, n := range u.needs {
			migration.VM, migration.Name = n.VM, n.Name
			migration.IsContainer = n.Method == planner.MethodRestart
			migration.IsOff = isOff(n)
			migrations = append(migrations, migration)
		}
	}
	return migrations, lacks
}

func compareTrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

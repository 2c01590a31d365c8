package room

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"headroom/planner"
	"headroom/planner/internal/risk"
)

// Move says where a VM would go. If To is empty, Why says why it has no place.
type Move struct {
	VM       planner.VMID
	Name     string
	To       planner.HostID
	HostName string
	Why      string
}

// Loss says whether the VMs of a host or a zone fit on the other hosts for a week. They fit if
// memory and rules allow it, and no host that gets one lacks anything for more than 1 % of the time.
type Loss struct {
	Host  planner.HostID // empty for a zone
	Name  string
	Fits  bool
	Moves []Move
	// Scarcest is what runs out first: a resource, "rules" or "hosts". If that is a resource, Share is
	// how much of it the VMs need at most, of what the other hosts have together.
	Scarcest string
	Share    float64
}

// Losses has the loss of each host and of each zone.
type Losses struct {
	Hosts, Zones []Loss
	Classes      []planner.SlotClass
	// More is for each class of slots how many more VMs the cluster takes while any host may be
	// lost, and MoreForZones while any zone may.
	More, MoreForZones []int
}

// CheckLosses works out the loss of each host, and of each zone if hosts are in several. All hosts
// must have told their profiles.
func (c *Cluster) CheckLosses() (out Losses) {
	open, zones := c.listOpenHosts(), map[string][]*host{}
	spare, total := newSpareRoom(c, open), sumHosts(open)
	units := map[*host][]*unit{}
	out.Classes = c.policy.SlotClasses
	check := func(lost []*host, isGone func(*host) bool, more *[]int) Loss {
		var homeless []*unit
		for _, h := range lost {
			homeless = append(homeless, units[h]...)
		}
		sortUnits(homeless)
		loss, e := c.restartElsewhere(homeless, open, isGone)
		loss.findScarcest(&total, lost)
		spare.lowerTo(more, loss.Fits, lost, e)
		return loss
	}
	for _, h := range c.hosts {
		units[h] = h.listUnits(true)
		loss := check([]*host{h}, func(x *host) bool { return x == h }, &out.More)
		loss.Host, loss.Name = h.ID, h.Name
		out.Hosts = append(out.Hosts, loss)
		zones[h.Zone] = append(zones[h.Zone], h)
	}
	for _, zone := range slices.Sorted(maps.Keys(zones)) {
		if zone != "" && len(zones) > 1 {
			loss := check(zones[zone], func(x *host) bool { return x.Zone == zone }, &out.MoreForZones)
			loss.Name = zone
			out.Zones = append(out.Zones, loss)
		}
	}
	return out
}

// CountHomeless returns how many VMs of a host would find no place without it. Only that host must
// have told its profiles.
func (c *Cluster) CountHomeless(id planner.HostID) (n int) {
	for _, h := range c.hosts {
		if h.ID != id {
			continue
		}
		loss, _ := c.restartElsewhere(h.listUnits(true), c.listOpenHosts(), func(x *host) bool { return x == h })
		n += loss.countHomeless()
	}
	return n
}

func (l *Loss) countHomeless() (n int) {
	for i := range l.Moves {
		if l.Moves[i].To == "" {
			n++
		}
	}
	return n
}

// restartElsewhere finds hosts for VMs, by their risk. If that scatters the free memory so that some
// find none, it tries again with the host for each VM on which least memory stays free.
func (c *Cluster) restartElsewhere(units []*unit, open []*host, isGone func(*host) bool) (Loss, *evacuation) {
	e := c.beginEvacuation(open, isGone)
	loss := e.restartUnits(units, compareOptions)
	if loss.Scarcest != risk.Memory.String() {
		return loss, e
	}
	packed := c.beginEvacuation(open, isGone)
	if other := packed.restartUnits(units, func(a, b option) int { return cmp.Compare(a.free[0], b.free[0]) }); other.countHomeless() < loss.countHomeless() {
		return other, packed
	}
	return loss, e
}

func (e *evacuation) restartUnits(units []*unit, compare func(a, b option) int) Loss {
	loss := Loss{Fits: true}
	for _, u := range units {
		var options []option
		var move Move
		why := obstacle{lacksRules, u.stays}
		if u.stays == "" {
			options, why = e.findOptions(u, findShortage)
		}
		if len(options) > 0 {
			best := slices.MinFunc(options, compare)
			e.placeUnit(u, best.host)
			move.To, move.HostName = best.ID, best.Name
		} else {
			loss.Fits, loss.Scarcest, move.Why = false, cmp.Or(loss.Scarcest, why.lacks), why.text
		}
		for _, n := range u.needs {
			move.VM, move.Name = n.VM, n.Name
			loss.Moves = append(loss.Moves, move)
		}
	}
	return loss
}

// hostSum is what some hosts have and need together. Memory is counted as it is allocated.
type hostSum struct {
	has, needs risk.Limits
	unlimited  [risk.Resources]bool // one of the hosts has no limit
}

func sumHosts(hosts []*host) (sum hostSum) {
	var demand risk.Demand
	for _, h := range hosts {
		demand.Add(&h.load.Demand, 1)
		for r, limit := range h.limitsWithMemory() {
			sum.has[r], sum.unlimited[r] = sum.has[r]+limit, sum.unlimited[r] || limit == 0
		}
		sum.needs[risk.Memory] += float64(h.Memory - h.free[0])
	}
	for _, r := range []risk.Resource{risk.CPU, risk.Disk, risk.Network} {
		sum.needs[r] = peakOf(&demand[r])
	}
	return sum
}

func (h *host) limitsWithMemory() risk.Limits {
	limits := h.load.Limits
	limits[risk.Memory] = float64(h.Memory)
	return limits
}

// findScarcest completes a loss. open is the sum of all hosts that take VMs.
func (l *Loss) findScarcest(open *hostSum, lost []*host) {
	has, needs := open.has, open.needs
	for _, h := range lost {
		own := sumHosts([]*host{h})
		for r := range has {
			if h.Closed == "" {
				has[r] -= own.has[r]
			} else {
				needs[r] += own.needs[r]
			}
		}
	}
	for r := range risk.Resources {
		if open.unlimited[r] || has[r] < 1e-6 {
			continue
		}
		if share := needs[r] / has[r]; l.Fits && share > l.Share || l.Scarcest == r.String() {
			l.Scarcest, l.Share = r.String(), share
		}
	}
}

// spareRoom counts how many more VMs of each class fit on hosts for a week.
type spareRoom struct {
	classes []planner.SlotClass
	rows    [][]risk.Demand // for each class, the demand of one new VM, of two, and so on
	byHost  map[*Sheet][]int
	total   []int
}

func newSpareRoom(c *Cluster, open []*host) *spareRoom {
	s := &spareRoom{classes: c.policy.SlotClasses, byHost: map[*Sheet][]int{}, total: make([]int, len(c.policy.SlotClasses))}
	examples, mostFree := c.CollectExamples(), planner.MiB(0)
	for _, h := range open {
		mostFree = max(mostFree, h.free[0])
	}
	for _, class := range s.classes {
		demands := examples.expectDemands(float64(class.VCPU))
		row := make([]risk.Demand, countByMemory(mostFree, class))
		for n := range row {
			if n > 0 {
				row[n] = sumDemands(&row[n-1])
			}
			addNth(&row[n], demands, n)
		}
		s.rows = append(s.rows, row)
	}
	for _, h := range open {
		for class := range s.classes {
			n := s.countFitting(h, class, planner.MaxSlots)
			s.byHost[h.Sheet], s.total[class] = append(s.byHost[h.Sheet], n), s.total[class]+n
		}
	}
	return s
}

func countByMemory(free planner.MiB, class planner.SlotClass) int {
	return int(min(planner.MaxSlots, max(0, free/class.Memory+1e-9)))
}

func (s *spareRoom) countFitting(h *host, class, most int) int {
	isShort := func(i int) bool {
		_, short := findShortage(&h.load, &s.rows[class][i])
		return short
	}
	if most = min(most, countByMemory(h.free[0], s.classes[class])); most == 0 || !isShort(most-1) {
		return most
	}
	return sort.Search(most-1, isShort)
}

// lowerTo lowers the counts to the room that is left after a loss. That is how many VMs may be
// added, wherever they start: those on the lost hosts need the same room as the others.
func (s *spareRoom) lowerTo(counts *[]int, fits bool, lost []*host, e *evacuation) {
	if *counts == nil {
		*counts = slices.Clone(s.total)
	}
	for class, left := range s.total {
		if !fits || (*counts)[class] == 0 {
			(*counts)[class] = 0
			continue
		}
		for _, h := range lost {
			if h.Closed == "" {
				left -= s.byHost[h.Sheet][class]
			}
		}
		for sheet, h := range e.changed {
			before := s.byHost[sheet][class]
			left -= before - s.countFitting(h, class, before)
		}
		(*counts)[class] = min((*counts)[class], left)
	}
}

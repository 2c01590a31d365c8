package packing

import (
	"cmp"
	"slices"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
)

// The hosts may have enough free capacity together, and none enough for a large VM. This file searches for a few
// migrations after which the packing succeeds. It is a beam search, so the fewest migrations are found first.

const (
	// maxRepairSteps migrations are tried for N+1 or a drain, and maxRequestSteps for new VMs, whose packing is quick.
	maxRepairSteps  = 5
	maxRequestSteps = 16
	// repairBeam placements are extended at each depth, and repairAttempts are judged in all.
	repairBeam     = 4
	repairAttempts = 800
	// QuickRepairAttempts suit a search that is one of many for an answer.
	QuickRepairAttempts = 60
	// In one step, repairHosts may send VMs, each of repairUnits sizes, and each to repairHosts and the absent host.
	repairHosts = 3
	repairUnits = 6
)

// Relocation is the migration of a VM, or of an affinity group, that frees capacity.
type Relocation struct {
	VMs      []*VM
	From, To *HostReport
}

// RepairLimits restrict a search for relocations.
type RepairLimits struct {
	// MayMove may be nil. A VM that a drain would leave behind never moves.
	MayMove func(vm planner.VMID, from, to planner.HostID) bool
	IsLate  func() bool
	// Attempts is how many placements are judged at most; 0: as many as for a remedy.
	Attempts int
	// NoteCutOff is called if the search stops at a limit, so that a repair may exist although none was found. It may be nil.
	NoteCutOff func()
}

func (l *RepairLimits) noteCutOff() {
	if l.NoteCutOff != nil {
		l.NoteCutOff()
	}
}

// LacksFailover reports whether the failure of a host or a zone would leave a VM without capacity.
func (k *MoveCheck) LacksFailover() bool {
	isShort := func(unplaced int) bool { return unplaced > 0 }
	return slices.ContainsFunc(k.before.countUnplaced(k.before.listLosses(), k.answers), isShort)
}

// FindFailoverRepair returns migrations that restore N+1; nil: it holds, or none were found. If no migration can
// make up for the failure of a zone, they are for that of each host.
func (k *MoveCheck) FindFailoverRepair(limits RepairLimits) []Relocation {
	if len(k.before.hosts) > smallCluster {
		limits.noteCutOff()
		return nil
	}
	var goals []int
	for i, l := range k.before.listLosses() {
		isOfZone := i%len(k.before.listFailureDomains()) >= len(k.before.hosts)
		if !isOfZone || k.before.packLosses([]lossCase{l}, k.answers)[0].mightBeRepaired() {
			goals = append(goals, i)
		}
	}
	s := repairSearch{RepairLimits: limits, answers: k.answers, goals: len(goals)}
	s.packGoal = func(c *Cluster, goal int) *packing {
		return c.proveLosses(c.listLosses()[goals[goal]:][:1], k.answers)[0]
	}
	return s.findRelocations(k.before)
}

// FindDrainRepair returns migrations among the other hosts after which a drain lacks no capacity; nil: none were
// found. All hosts must have told their profiles.
func (c *Cluster) FindDrainRepair(r DrainRequest, limits RepairLimits) []Relocation {
	if c.findHost(r.Host) == nil {
		return nil
	}
	if len(c.hosts) > smallCluster {
		limits.noteCutOff()
		return nil
	}
	s := repairSearch{RepairLimits: limits, answers: c.newAnswers(), goals: 1, drained: r.Host}
	s.packGoal = func(c *Cluster, _ int) *packing { return c.packDrains([]DrainRequest{r}, s.answers)[0].packed }
	return s.findRelocations(c)
}

// mightBeRepaired reports whether the hosts of a packing together have the memory for the VMs that it leaves out.
func (p *packing) mightBeRepaired() bool {
	var left planner.MiB
	for _, h := range p.hosts {
		ordinary := h.memory.Unallocated
		if len(p.units) > 0 {
			ordinary = h.findFreeFor(p.units[0])
		}
		left += max(0, ordinary)
		for pageKiB, free := range h.hugePages {
			if pageKiB > 0 {
				left += max(0, free)
			}
		}
	}
	for _, u := range p.units {
		if p.to[u] == nil && !p.findObstacle(u).isBound {
			left -= u.sumMemory()
		}
	}
	return left >= 0
}

// repairSearch looks for a placement in which each of some packings, its goals, has a host for every VM.
type repairSearch struct {
	RepairLimits
	answers  *answers
	goals    int
	packGoal func(c *Cluster, goal int) *packing
	drained  planner.HostID // it takes no VM
	// isBound has the VMs that no capacity would help before any relocation.
	isBound  map[goalVM]bool
	attempts int
	// maxSteps replaces maxRepairSteps unless it is 0.
	maxSteps int
}

type goalVM struct {
	goal int
	vm   planner.VMID
}

// placement is the cluster after some relocations.
type placement struct {
	*Cluster
	relocations []Relocation
	moved       planner.MiB
	// failed are the goals that it is known to miss, and distance says by how much.
	failed   []int
	distance float64
	// blocked is the first unit that is left out, and blocking its packing.
	blocked  *unit
	blocking *packing
}

func (s *repairSearch) findRelocations(c *Cluster) []Relocation {
	start := &placement{Cluster: c}
	s.isBound = map[goalVM]bool{}
	for goal := range s.goals {
		p := s.packGoal(c, goal)
		if !p.mightBeRepaired() {
			return nil
		}
		for _, u := range p.units {
			s.isBound[goalVM{goal, u.needs[0].VM}] = p.to[u] == nil && p.findObstacle(u).isBound
		}
		s.judgeGoal(start, goal, p)
	}
	beam := []*placement{start}
	for depth := 0; depth < cmp.Or(s.maxSteps, maxRepairSteps) && len(start.failed) > 0; depth++ {
		var solved *placement
		if beam, solved = s.extendBeam(beam); solved != nil {
			return solved.relocations
		}
	}

	isCutOff := len(beam) > 0 || s.attempts > cmp.Or(s.Attempts, repairAttempts) || s.IsLate()
	if isCutOff && len(start.failed) > 0 {
		s.noteCutOff()
	}
	return nil
}

// extendBeam returns the best placements with one more relocation, or the first that reaches all goals.
func (s *repairSearch) extendBeam(beam []*placement) (next []*placement, solved *placement) {
	for _, before := range beam {
		for _, r := range s.listRelocations(before) {
			if s.attempts++; s.attempts > cmp.Or(s.Attempts, repairAttempts) || s.IsLate() {
				return nil, nil
			}
			after := s.tryRelocation(before, r)
			if len(after.failed) == 0 {
				return nil, after
			}
			next = append(next, after)
		}
	}
	slices.SortStableFunc(next, func(a, b *placement) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.moved, b.moved))
	})
	isAlike := func(a, b *placement) bool {
		return slices.EqualFunc(a.hosts, b.hosts, func(x, y *host) bool { return x.memory.Unallocated == y.memory.Unallocated })
	}
	return names.First(slices.CompactFunc(next, isAlike), repairBeam), nil
}

// tryRelocation judges the goals that were missed before, and the others only once these are reached.
func (s *repairSearch) tryRelocation(before *placement, r Relocation) *placement {
	after := &placement{relocations: append(slices.Clip(before.relocations), r), moved: before.moved + r.sumMemory()}
	after.Cluster = before.withVMsMoved(r.ListIDs(), before.findHost(r.From.ID), before.findHost(r.To.ID))
	for _, goal := range before.failed {
		s.judgeGoal(after, goal, s.packGoal(after.Cluster, goal))
	}
	for goal := 0; goal < s.goals && len(after.failed) == 0; goal++ {
		if !slices.Contains(before.failed, goal) {
			s.judgeGoal(after, goal, s.packGoal(after.Cluster, goal))
		}
	}
	return after
}

// judgeGoal adds to the distance 1 for each unit that a packing leaves out, and the share of it that the best host lacks.
func (s *repairSearch) judgeGoal(at *placement, goal int, p *packing) {
	before := at.distance
	for _, u := range p.units {
		isOfOtherDrain := s.drained != "" && u.from.ID != s.drained
		if p.to[u] != nil || isOfOtherDrain || s.isBound[goalVM{goal, u.needs[0].VM}] {
			continue
		}
		shortfall := 1.0
		if hosts := p.rankByShortfall(u); len(hosts) > 0 {
			shortfall = p.findShortfall(u, hosts[0])
		}
		at.distance += 1 + shortfall
		if at.blocked == nil {
			at.blocked, at.blocking = u, p
		}
	}
	if at.distance > before {
		at.failed = append(at.failed, goal)
	}
}

// findShortfall returns the share of a unit for which a host of the packing lacks memory or cores. What it lacks only
// because of the packing's other units counts less, since these may find other hosts.
func (p *packing) findShortfall(u *unit, packed *host) float64 {
	const packedWeight = 0.2
	measure := func(h *host) float64 {
		left := h.memoryLeft(u.needs[0].HugePageKiB, u.needs...)
		left -= planner.MiB(u.findKept(h, p.now).MemoryMiB)

		memory := float64(-left / max(1, u.sumMemory()+u.needs[0].UsualMemory))
		cores := peakOf(&h.load.Demand[units.CPU]) + u.peaks[units.CPU] - cmp.Or(u.fill, 1)*h.load.Limits[units.CPU]
		return min(1, max(0, memory, cores/max(leastCores, u.peaks[units.CPU])))
	}
	return (1-packedWeight)*measure(p.findHost(packed.ID)) + packedWeight*measure(packed)
}

// rankByShortfall returns the hosts that could take a unit if they were emptier, the nearest to that first.
func (p *packing) rankByShortfall(u *unit) []*host {
	hosts := slices.DeleteFunc(slices.Clone(p.hosts), func(h *host) bool {
		isTooSmall := u.needs[0].HugePageKiB == 0 && u.sumMemory() > h.Memory
		return isTooSmall || u.tie.excludesHost(h) || p.whyForbidden(u, h) != ""
	})
	slices.SortStableFunc(hosts, func(a, b *host) int { return cmp.Compare(p.findShortfall(u, a), p.findShortfall(u, b)) })
	return hosts
}

// listRelocations returns the safe migrations that free a host for the blocked unit, by priority and then the smallest
// first. They are off the hosts that could take it, or of the VMs whose anti-affinity keeps it from another host.
func (s *repairSearch) listRelocations(at *placement) (out []Relocation) {
	for _, packed := range names.First(at.blocking.rankByShortfall(at.blocked), repairHosts) {
		from := at.findHost(packed.ID)
		out = append(out, s.listDepartures(at, from, at.listMovableUnits(from))...)
	}

	isCompatible := func(u *unit) bool { return !slices.ContainsFunc(u.needs, at.blocked.excludes) }
	for _, packed := range at.blocking.hosts {
		if from := at.findHost(packed.ID); slices.ContainsFunc(from.listRelated(at.blocked.needs...), at.blocked.excludes) {
			out = append(out, s.listDepartures(at, from, slices.DeleteFunc(at.listMovableUnits(from), isCompatible))...)
		}
	}

	slices.SortStableFunc(out, func(a, b Relocation) int {
		return cmp.Or(findPriority(a.VMs).Compare(findPriority(b.VMs)), cmp.Compare(a.sumMemory(), b.sumMemory()))
	})
	return out
}

func (u *unit) excludes(other *planner.Need) bool {
	return slices.ContainsFunc(u.needs, func(n *planner.Need) bool { return n.Excludes(other) && !isSameVM(n, other) })
}

// listDepartures returns the safe migrations of some units of a host, for the first unit of each size.
func (s *repairSearch) listDepartures(at *placement, from *host, movable []*unit) (out []Relocation) {
	isAbsent := func(h *host) bool { return at.blocked.from != nil && at.blocked.from.ID == h.ID }
	others := at.beginPacking(s.answers, func(h *host) bool { return h == from || h.ID == s.drained || h.Absence != nil })
	slices.SortStableFunc(others.hosts, func(a, b *host) int {
		return cmp.Or(compareTrueFirst(isAbsent(a), isAbsent(b)), cmp.Compare(b.memory.Unallocated, a.memory.Unallocated))
	})

	var sizes []planner.MiB
	for _, u := range movable {
		if len(sizes) == repairUnits || slices.Contains(sizes, u.sumMemory()) {
			continue
		}
		destinations := s.listDestinations(others, u)
		for _, to := range destinations {
			out = append(out, Relocation{VMs: u.vms, From: from.HostReport, To: to.HostReport})
		}
		if len(destinations) > 0 {
			sizes = append(sizes, u.sumMemory())
		}
	}
	return out
}

// listMovableUnits returns the units of a host that may migrate now, the largest and busiest first, but those
// with high priority last. A new VM or a reservation lacks only memory, so for it the quietest of a size comes first.
func (at *placement) listMovableUnits(h *host) []*unit {
	stays := func(vm *VM) bool {
		hasMoved := func(r Relocation) bool { return slices.Contains(r.ListIDs(), vm.Need.VM) }
		return vm.DrainStays != "" || vm.DrainWaits != "" || vm.Assumed || slices.ContainsFunc(at.relocations, hasMoved)
	}
	all := slices.DeleteFunc(at.listRunningUnits(h), func(u *unit) bool { return slices.ContainsFunc(u.vms, stays) })
	for _, u := range all {
		u.stays, u.isOptional = "", true
	}
	slices.SortStableFunc(all, func(a, b *unit) int {
		byPriority := compareTrueFirst(findPriority(a.vms) != planner.PriorityHigh, findPriority(b.vms) != planner.PriorityHigh)
		if at.blocked.from == nil {
			return cmp.Or(byPriority, cmp.Compare(b.sumMemory(), a.sumMemory()),
				findPriority(a.vms).Compare(findPriority(b.vms)), cmp.Compare(a.peaks[units.CPU], b.peaks[units.CPU]))
		}
		return cmp.Or(byPriority, cmp.Compare(b.size, a.size), cmp.Compare(b.peaks[units.CPU], a.peaks[units.CPU]))
	})
	return all
}

// listDestinations returns the first hosts that have confirmed that they can run a unit, and get no risk from it.
// A host refuses a migration that fills it beyond Policy.High, even if it would last the week.
func (s *repairSearch) listDestinations(p *packing, u *unit) (out []*host) {
	migrating := *u
	migrating.fill = p.policy.High

	for _, h := range p.hosts {
		isAllowed := s.MayMove == nil || s.MayMove(u.needs[0].VM, u.from.ID, h.ID)
		if len(out) > repairHosts || !isAllowed || p.checkHost(u, h) != "" || h.addedRisk(&u.demand) > float64(p.policy.Price()) {
			continue
		}
		if _, isFull := p.findOverload(&migrating, h); isFull {
			continue
		}
		for i := 0; s.answers.compare != nil && i < len(u.vms); i++ {
			s.answers.askUnanswered([]Question{{VM: u.vms[i], Host: h.ID}})
		}
		if p.checkHost(u, h) == "" {
			out = append(out, h)
		}
	}
	return out
}

// ListIDs returns those of its VMs.
func (r Relocation) ListIDs() (ids []planner.VMID) {
	for _, vm := range r.VMs {
		ids = append(ids, vm.Need.VM)
	}
	return ids
}

func (r Relocation) sumMemory() (sum planner.MiB) {
	for _, vm := range r.VMs {
		sum += vm.Need.Memory
	}
	return sum
}

package advice

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// maxPlanSteps is the length from which a plan is not extended.
	maxPlanSteps = 400
	// maxDisplacementSteps is how many migrations may free capacity for one VM.
	maxDisplacementSteps = 4
	// Up to checkedVMs, N+1 is checked after each step. In a larger cluster that is done only if the whole plan would cost it.
	checkedVMs = 200
	// betterBalance is how many times the net gain of valid steps for load balancing it takes to replace them.
	betterBalance = 1.05
)

// plannedMigration identifies a step.
type plannedMigration struct {
	VM       planner.VMID
	From, To planner.HostID
	Cause    planner.Cause
	// ForVM is the VM of ForHost for which the step frees capacity. Its own step follows.
	ForVM   planner.VMID
	ForHost planner.HostID
	// CopiesDisks and Repair are as in planner.Decision.
	CopiesDisks bool
	Repair      planner.Repair
}

// plannedStep is a migration of a plan.
type plannedStep struct {
	plannedMigration
	Decision planner.Decision
	// VMs has the VM and the rest of its affinity group, and Copies the prediction for each.
	VMs    []planner.VM
	Copies []planner.Cost
	// Source is that host before the step.
	Source *planner.Host
}

// planInput is what a plan is computed from.
type planInput struct {
	Start *packing.Preview
	// Standing are the steps of the previous plan. Those that are still valid are kept.
	Standing []plannedMigration
	// IsStandingFresh spares the search for better steps, if these need no change: see knownPlan.isFresh.
	IsStandingFresh bool
	// IsLate ends the search.
	IsLate func() bool
}

// computedPlan is the result of computePlan.
type computedPlan struct {
	Steps []plannedStep
	// After has each host after the last step, and Stays why it then migrates no more VMs.
	After map[planner.HostID]*planner.Host
	Stays map[planner.HostID]planner.Decision
	// WhyLosesFailover is set if steps that need not keep N+1 cost it.
	WhyLosesFailover string
	RestoresFailover bool
	IsTruncated      bool
	// IsRepairCutOff is true if the steps leave N+1 unmet, and the search for further ones has stopped at a limit.
	IsRepairCutOff bool
}

// computation is the state of one computation.
type computation struct {
	now            time.Time
	isLate         func() bool
	ids            []planner.HostID // sorted
	checksEachStep bool
	balances       bool // false while only the more urgent causes count
	current        plannedCluster
	incompatible   map[route]string
	lastStay       map[planner.HostID]planner.Decision
	isRepairCutOff bool
}

// computePlan returns the migrations that mode auto would make if demand stayed as it is forecast, and those that
// only an operator starts: to copy local disks, and to restore N+1.
func computePlan(in planInput) computedPlan {
	start := plannedCluster{Preview: in.Start}
	vms := 0
	for _, h := range start.Hosts {
		vms += len(h.Host.VMs)
	}
	if vms > checkedVMs {
		if plan := previewAll(in, start, false); plan.WhyLosesFailover == "" {
			return plan
		}
	}
	return previewAll(in, start, true)
}

func previewAll(in planInput, start plannedCluster, checksEachStep bool) computedPlan {
	p := &computation{now: start.Now, isLate: in.IsLate, ids: start.IDs, checksEachStep: checksEachStep, current: start,
		incompatible: map[route]string{}, lastStay: map[planner.HostID]planner.Decision{}}
	firstBalancing := slices.IndexFunc(in.Standing, func(m plannedMigration) bool { return m.Cause.IsOptional() })
	if firstBalancing < 0 {
		firstBalancing = len(in.Standing)
	}
	p.keepValidSteps(in.Standing[:firstBalancing])
	p.addSteps()
	p.addRepair()
	p.balances = true
	p.addBalancing(in.Standing[firstBalancing:], in.IsStandingFresh)

	plan := computedPlan{Steps: p.current.steps, After: map[planner.HostID]*planner.Host{}, Stays: p.lastStay, IsTruncated: p.isOver()}
	for id, h := range p.current.Hosts {
		plan.After[id] = &h.Host
	}
	plan.IsRepairCutOff = p.isRepairCutOff && !p.isOver() && p.current.Check.LacksFailover()
	if len(plan.Steps) > 0 {
		plan.WhyLosesFailover = start.Check.WhyPlanBreaksFailover(p.current.Check)
		plan.RestoresFailover = start.Check.LacksFailover() && !p.current.Check.LacksFailover()
	}
	return plan
}

func (p *computation) isOver() bool { return len(p.current.steps) >= maxPlanSteps || p.isLate() }

// addBalancing keeps the standing steps unless new ones are clearly better, as they are once another host has joined.
func (p *computation) addBalancing(standing []plannedMigration, isFresh bool) {
	urgent := p.current
	p.keepValidSteps(standing)
	kept := len(p.current.steps) - len(urgent.steps)
	p.addSteps()
	isUnchanged := kept == len(standing) && kept == len(p.current.steps)-len(urgent.steps)
	if kept == 0 || (isFresh && isUnchanged) || p.isOver() {
		return
	}
	anew := *p
	anew.current, anew.lastStay = urgent, maps.Clone(p.lastStay)
	anew.addSteps()
	first := len(urgent.steps)
	if sumNetGains(anew.current.steps[first:]) > betterBalance*sumNetGains(p.current.steps[first:]) {
		*p = anew
	}
}

func sumNetGains(steps []plannedStep) (sum planner.CoreSeconds) {
	for i := range steps {
		sum += max(0, steps[i].Decision.Evaluation.Net)
	}
	return sum
}

// keepValidSteps keeps steps that free capacity only together with the step that uses it.
func (p *computation) keepValidSteps(migrations []plannedMigration) {
	attempt := p.current
	for _, m := range migrations {
		if m.Repair != "" { // addRepair finds it again while it is needed
			continue
		}
		var isValid bool
		attempt, isValid = p.reviewStep(attempt, m)
		if m.ForVM != "" {
			continue
		}
		if isValid {
			p.current = attempt
		}
		attempt = p.current
	}
}

// addSteps lets the most loaded host choose a migration, until no host finds one.
func (p *computation) addSteps() {
	for hasGrown := true; hasGrown; {
		hasGrown = false
		waiting := slices.DeleteFunc(slices.Clone(p.ids), func(id planner.HostID) bool { return p.current.Hosts[id].Frozen != "" })
		for len(waiting) > 0 && !p.isOver() {
			next := slices.MaxFunc(waiting, func(a, b planner.HostID) int { return cmp.Compare(p.findLoad(a), p.findLoad(b)) })
			if p.addStepOf(next) {
				hasGrown = true
				continue
			}
			waiting = slices.DeleteFunc(waiting, func(id planner.HostID) bool { return id == next })
		}
	}
}

func (p *computation) findLoad(id planner.HostID) float64 {
	digest := &p.current.Hosts[id].Digest
	if p.balances && digest.Use != nil {
		return digest.Use.NeededShare()
	}
	return digest.Pressure
}

func (p *computation) addStepOf(id planner.HostID) bool {
	r := p.newRound(p.current, id)
	next, isFound := r.searchStep()
	if !isFound && len(r.unmet) > 0 {
		next, isFound = p.freeCapacity(r.asked, r.unmet)
	}
	if isFound {
		p.current = next
	}
	return isFound
}

// freeCapacity returns the cluster after a host has sent VMs away and received one of the needs.
func (p *computation) freeCapacity(id planner.HostID, unmet []planner.UnmetNeed) (plannedCluster, bool) {
	attempt := p.current
	for i := 0; i < maxDisplacementSteps && attempt.Hosts[id].Frozen == ""; i++ {
		r := p.newRound(attempt, id)
		r.Host.UnmetNeeds = unmet
		var isFound bool
		if attempt, isFound = r.searchStep(); !isFound {
			break
		}
		last := attempt.steps[len(attempt.steps)-1]
		if last.ForVM == "" {
			break
		}
		if complete, ok := p.reviewStep(attempt, plannedMigration{VM: last.ForVM, From: last.ForHost, To: id}); ok {
			return complete, true
		}
		unmet = slices.DeleteFunc(unmet, func(u planner.UnmetNeed) bool { return u.Need.VM != last.ForVM })
	}
	return p.current, false
}

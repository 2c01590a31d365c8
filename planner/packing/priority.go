package packing

import (
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// In a capacity report, a VM with low priority has the CPU demand that counts beside its present neighbours. What it keeps
// from them grows with the busiest one, so the check of a host corrects that for the VMs that would then run there.

// CPUSharing is what a Sheet says of how the guests of its host share contended CPUs.
type CPUSharing struct {
	// SoonLevel and PeakLevel are the highest demand of a guest without low priority, in cores for each unit of its weight:
	// now or in the near forecast, and in any scenario.
	SoonLevel float64 `json:"soon_level,omitempty"`
	PeakLevel float64 `json:"peak_level,omitempty"`
	// LowWeight is the weight of the guests with low priority together, and Uncounted the sum of their Need.Uncounted.
	LowWeight float64          `json:"low_weight,omitempty"`
	Uncounted *planner.Profile `json:"uncounted,omitempty"`
	// ExtraLoss is as in planner.Offer.
	ExtraLoss float64 `json:"extra_loss,omitempty"`
}

// maxExtraLoss bounds what a host says of itself. It can only keep VMs away with it.
const maxExtraLoss = 10

func (s *CPUSharing) isValid() bool {
	return isAmount(s.SoonLevel) && isAmount(s.PeakLevel) && isAmount(s.LowWeight) && s.ExtraLoss >= 0 && s.ExtraLoss <= maxExtraLoss
}

func hasLowPriority(n *planner.Need) bool { return n.Priority == planner.PriorityLow }

// raiseLevels adds a guest, unless it has low priority.
func (s *CPUSharing) raiseLevels(n *planner.Need) {
	if n.Profile == nil || hasLowPriority(n) {
		return
	}

	demand, weight := n.Profile.Demand(), n.FindCPUWeight()
	s.SoonLevel = max(s.SoonLevel, soonDemand(demand, units.CPU)/weight)
	s.PeakLevel = max(s.PeakLevel, peakOf(&demand[units.CPU])/weight)
}

func (s *CPUSharing) findLevel(step int) float64 {
	if step <= risk.Near {
		return s.SoonLevel
	}
	return s.PeakLevel
}

// addSharing completes the sheet of a host, which is given with the whole demand of its VMs.
func (s *HostReport) addSharing(whole *planner.Host, now time.Time) {
	for i := range s.VMs {
		s.Sharing.raiseLevels(&s.VMs[i].Need)
	}
	if !slices.ContainsFunc(s.VMs, func(vm VM) bool { return hasLowPriority(&vm.Need) }) {
		return
	}

	var sum risk.Demand
	_, demands := whole.Scenarios(now)
	for i, demand := range demands {
		k := slices.IndexFunc(s.VMs, func(vm VM) bool { return vm.Need.VM == whole.VMs[i].ID })
		if demand == nil || k < 0 || !hasLowPriority(&s.VMs[k].Need) {
			continue
		}

		n := &s.VMs[k].Need
		uncounted := findUncounted(demand, n.Profile.Demand())
		n.Uncounted = planner.NewProfile(now, uncounted)
		sum.Add(&uncounted, 1)
		s.Sharing.LowWeight += n.FindCPUWeight()
	}
	s.Sharing.Uncounted = planner.NewProfile(now, sum)
}

func findUncounted(whole, counted *risk.Demand) risk.Demand {
	steps := listCPUSteps(whole)
	for step, cores := range listCPUSteps(counted) {
		steps[step] = max(0, steps[step]-cores)
	}
	return risk.Demand{units.CPU: steps.ToSeries(risk.HistorySteps)}
}

func listCPUSteps(d *risk.Demand) *risk.Steps {
	return risk.NewSteps(new(d[units.CPU].Transformed(fillSeries)), 0)
}

func (u *unit) needsCorrection() bool { return slices.ContainsFunc(u.needs, isCorrected) }

func (h *host) needsCorrection() bool {
	return h.Sharing.Uncounted != nil || slices.ContainsFunc(h.added, isCorrected)
}

// onHost returns the unit with a correction of its CPU demand: for what all VMs with low priority would keep from their
// neighbours on a host, beyond what they count for so far.
func (u *unit) onHost(h *host) *unit {
	if !h.needsCorrection() && !u.needsCorrection() {
		return u
	}

	arriving, after := slices.Concat(h.added, u.needs), h.Sharing
	for _, n := range arriving {
		after.raiseLevels(n)
	}

	steps := listCPUSteps(&u.demand)
	if uncounted := h.Sharing.Uncounted; uncounted != nil {
		for step, cores := range listCPUSteps(uncounted.Demand()) {
			steps[step] += min(cores, float32(after.LowWeight*(after.findLevel(step)-h.Sharing.findLevel(step))))
		}
	}
	for _, n := range arriving {
		if isCorrected(n) {
			after.correctArrival(steps, n)
		}
	}

	corrected := *u
	corrected.demand[units.CPU] = steps.ToSeries(risk.HistorySteps)
	corrected.demand[units.CPU].BurstVariance = u.demand[units.CPU].BurstVariance
	corrected.peaks[units.CPU] = peakOf(&corrected.demand[units.CPU])
	return &corrected
}

// correctArrival adds to some steps by how much more an arriving VM with low priority counts here than on its host.
func (s *CPUSharing) correctArrival(steps *risk.Steps, n *planner.Need) {
	counted, weight := listCPUSteps(n.Profile.Demand()), n.FindCPUWeight()
	for step, uncounted := range listCPUSteps(n.Uncounted.Demand()) {
		steps[step] += min(uncounted, float32(weight*s.findLevel(step))-counted[step])
	}
}

// findPriority returns the highest priority of some VMs.
func findPriority(vms []*VM) planner.Priority {
	return slices.MaxFunc(vms, func(a, b *VM) int { return a.Need.Priority.Compare(b.Need.Priority) }).Need.Priority
}

// sortByPriority puts the migrations of VMs with low priority first, and those of VMs with high priority last.
func (p *packing) sortByPriority(moves []Move) {
	priorities := map[planner.VMID]planner.Priority{}
	for _, u := range p.units {
		for _, n := range u.needs {
			priorities[n.VM] = findPriority(u.vms)
		}
	}
	slices.SortStableFunc(moves, func(a, b Move) int { return priorities[a.VM].Compare(priorities[b.VM]) })
}

func isCorrected(n *planner.Need) bool { return n.Uncounted != nil && n.Profile != nil }

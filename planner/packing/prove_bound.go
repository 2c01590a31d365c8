package packing

import (
	"slices"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// lacksCapacityFor reports whether sums alone show that not all units fit which any host allows. It leaves
// out those that the arrival of another could bind.
func (p *packing) lacksCapacityFor(all []*unit) bool {
	mayBeBound := func(u *unit) bool { return slices.ContainsFunc(u.needs, hasVMRules) || !p.isAllowedAnywhere(u) }
	allowed := slices.DeleteFunc(slices.Clone(all), mayBeBound)

	return len(allowed) > 0 && (!p.hasMemoryFor(allowed) || p.lacksCPU(allowed))
}

// lacksCPU reports whether no packing of the units can exist, because they too often need more cores than all hosts
// have left. In each such step of the week at least one host would be short, and each may be so only in a few.
func (p *packing) lacksCPU(placed []*unit) bool {
	const rounding = 1e-4

	weekly := slices.DeleteFunc(slices.Clone(placed), func(u *unit) bool { return u.from == nil || u.fill != 0 })
	if len(weekly) == 0 || p.hasLowPriority(placed) {
		return false
	}

	var (
		needed risk.Demand
		needs  []*planner.Need
	)

	for _, u := range weekly {
		needed.Add(&risk.Demand{units.CPU: u.demand[units.CPU]}, 1)
		needs = append(needs, u.needs...)
	}

	excess := needed[units.CPU].History
	if len(excess) != risk.HistorySteps {
		return false
	}

	for _, h := range p.hosts {
		limit := float32((1 + rounding) * h.withIsolatedCores(needs).load.Limits[units.CPU])
		used := h.load.Demand[units.CPU].History

		for step := range excess {
			free := limit
			if step < len(used) {
				free -= used[step]
			}

			excess[step] -= max(0, free)
		}
	}

	allowed := countAllowed(excess) * min(len(p.hosts), len(weekly))

	return len(slices.DeleteFunc(excess, func(cores float32) bool { return cores <= 0 })) > allowed
}

// hasLowPriority reports whether the demand of a unit can depend on its host: see unit.onHost.
func (p *packing) hasLowPriority(placed []*unit) bool {
	return slices.ContainsFunc(p.hosts, (*host).needsCorrection) || slices.ContainsFunc(placed, (*unit).needsCorrection)
}

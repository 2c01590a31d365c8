package planner

import (
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner/projection"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// ProjectUsualLoad returns the scenarios by which the host decides, as curves over time. Of several disks or uplinks,
// it returns the one with the highest peak. parts has the share of each group of VMs in those curves.
// Charts reach beyond the forecasts, so the CPU curves have their usual weeks.
// Its types are internal: other programs use GET /history/load.
func (h Host) ProjectUsualLoad(now time.Time, groups ...[]VMID) (whole projection.Load, parts []projection.Load) {
	p := h.newProjector(now)
	whole, parts = p.projectLoad(groups)

	p.addUsualWeek(&whole[units.CPU], func(id VMID) bool { return !h.IsArriving(id) })
	for i, group := range groups {
		p.addUsualWeek(&parts[i][units.CPU], func(id VMID) bool { return slices.Contains(group, id) })
	}
	return whole, parts
}

// addUsualWeek completes the curve of some VMs.
func (p *projector) addUsualWeek(cpu *projection.Curve, isPart func(VMID) bool) {
	var older *longterm.OlderWeeks
	for i := range p.host.VMs {
		vm, lastWeek := &p.host.VMs[i], p.demands[i][units.CPU].History
		if !isPart(vm.ID) || len(lastWeek) < risk.HistorySteps || !vm.OlderLoad.Covers(p.now) {
			continue
		}

		if older == nil {
			older = longterm.RepeatWeek(p.now, cpu.Week)
		}
		older.ReplaceGuest(vm.OlderLoad, p.now, lastWeek)
	}

	if older != nil {
		cpu.UsualWeek = older.RaiseToUsual(cpu.Week, p.now)
	}
}

// ProjectSettledLoad is ProjectUsualLoad without the usual weeks, and after the incoming VMs have arrived.
func (h Host) ProjectSettledLoad(now time.Time, groups ...[]VMID) (whole projection.Load, parts []projection.Load) {
	p := h.newProjector(now)
	for i := range h.Incoming {
		p.sum.AddDemand(h.Incoming[i].Need.Scenarios(now), 1)
	}
	return p.projectLoad(groups)
}

// ProjectForecasts is ProjectUsualLoad up to the end of the forecasts. Only traffic that has a limit keeps its week,
// from which its next day follows.
func (h Host) ProjectForecasts(now time.Time) projection.Load {
	p := h.newEmptyProjector(now)
	p.addAllVMs(weekSet{units.Disk: !p.isUnlimited[units.Disk], units.Network: !p.isUnlimited[units.Network]})

	curves, _ := p.projectLoad(nil)
	return curves
}

func (h Host) newProjector(now time.Time) *projector {
	p := h.newEmptyProjector(now)
	p.addAllVMs(allWeeks)
	return p
}

func (h Host) newEmptyProjector(now time.Time) *projector {
	h = h.withYieldingCores().WithAssumedDemand()
	h.sums = nil // they lack the resources without a limit

	p := &projector{host: &h, now: now, sum: h.emptyRiskHost()}
	p.horizon = max(h.forecastHorizon(h.forecastGrid()), h.Lookahead)
	p.near = sumResources(&h, risk.Limits{1, 1, 1, 1})
	if far, hasDay := h.withFarForecasts(); hasDay {
		p.far = new(sumResources(&far, risk.Limits{units.CPU: 1, units.Memory: 1}))
	}

	for r := range units.Resources {
		if !p.sum.IsLimited(r) || !hasBound(&p.sum, r) {
			p.isUnlimited[r], p.sum.Limits[r], p.sum.Channels[r] = true, maxScenario, nil
		}
	}
	return p
}

func (p *projector) projectLoad(groups [][]VMID) (whole projection.Load, parts []projection.Load) {
	var bounds [units.Resources]risk.Bound
	var highest [units.Resources]float64
	for b := range p.sum.Bounds() {
		curve := p.newCurve(b, &p.sum.Demand)
		share := curve.FindPeak().Load / b.Limit
		if bounds[b.Resource].Limit == 0 || share > highest[b.Resource] {
			whole[b.Resource], bounds[b.Resource], highest[b.Resource] = curve, b, share
		}
	}

	p.addTrafficDays(&whole)
	for _, group := range groups {
		parts = append(parts, p.projectGroup(group, bounds))
	}
	return whole, parts
}

// projector has the sums of one projection.
type projector struct {
	host    *Host
	now     time.Time
	horizon time.Duration
	// sum has a limit for each resource. isUnlimited marks those that are made up.
	sum         risk.Host
	isUnlimited [units.Resources]bool
	demands     []risk.Demand // of each VM
	// near and far give the spread of the forecasts. far is nil while no VM has a forecast of its next day.
	near resourceLoads
	far  *resourceLoads
}

func (p *projector) addAllVMs(weeks weekSet) {
	p.demands = make([]risk.Demand, 0, len(p.host.VMs))
	for i := range p.host.VMs {
		vm := &p.host.VMs[i]
		whole := vm.completeScenarios(p.now, p.host.Lookahead, weeks)
		counted := vm.localScenarios(whole)
		for r, isUnlimited := range p.isUnlimited {
			if isUnlimited {
				counted[r] = whole[r]
			}
		}

		p.demands = append(p.demands, counted)
		if !p.host.IsArriving(vm.ID) {
			p.sum.AddDemand(counted, 1)
		}
	}
}

func hasBound(h *risk.Host, r units.Resource) bool {
	for b := range h.Bounds() {
		if b.Resource == r {
			return true
		}
	}
	return false
}

// completeScenarios is scenarios with the history of the resources that are not forecast. Their latest demand goes on.
func (vm *VM) completeScenarios(now time.Time, lookahead time.Duration, weeks weekSet) risk.Demand {
	d := vm.selectScenarios(now, lookahead, weeks)
	for r := range units.Resources {
		seen := vm.Observed.ofResource(r)
		var present float32
		switch {
		case len(d[r].Ahead) > 0:
			continue
		case seen.Now.Known:
			present = toScenario(seen.Now.Demand)
		case r == units.Memory && vm.Resident > 0:
			present = toScenario(float64(vm.Resident))
		case len(seen.Past) > 0:
			present = seen.Past[len(seen.Past)-1]
		default:
			continue
		}

		d[r].Ahead = slices.Repeat([]float32{present}, risk.AheadSteps)
		if weeks[r] {
			d[r].History = historyUntil(now, seen.Past, seen.PastUntil, present)
		}
	}
	return vm.Routes.withFlows(d)
}

// sumResources is sumLoads for the resources that wanted marks, whether or not the host has a limit of them.
func sumResources(h *Host, wanted risk.Limits) resourceLoads {
	sum := newResourceLoads(h.forecastGrid(), wanted)
	for i := range h.VMs {
		sum.addSigned(h.VMs[i].wholeDemandsIn(new([units.Resources]Demand)), 1)
	}
	return sum
}

func (p *projector) projectGroup(group []VMID, bounds [units.Resources]risk.Bound) (part projection.Load) {
	sum := p.sum.Emptied()
	for i := range p.host.VMs {
		if slices.Contains(group, p.host.VMs[i].ID) {
			sum.AddDemand(p.demands[i], 1)
		}
	}

	for r, b := range bounds {
		part[r] = p.newCurve(b, &sum.Demand)
	}
	p.addTrafficDays(&part)
	return part
}

func (p *projector) newCurve(b risk.Bound, d *risk.Demand) projection.Curve {
	c := projection.Curve{At: p.now, Pool: b.Name(), Horizon: p.horizon}
	if !p.isUnlimited[b.Resource] {
		c.Limit = b.Limit
	}
	if b.Channel != nil {
		c.Measure = string(b.Channel.Measure)
	}

	s := b.LoadOf(d)
	if len(s.Ahead) == 0 {
		return c
	}
	c.IsKnown, c.Present, c.Week = true, float64(s.Ahead[risk.Present]), s.History
	c.Near = p.near.addSpread(b.Resource, p.horizon, s.Ahead[risk.Near])

	for step := 0; p.far != nil && !b.Resource.IsTraffic() && step < risk.FarSteps; step++ {
		c.Day = append(c.Day, p.far.addSpread(b.Resource, time.Duration(step)*projection.DayStep, s.Ahead[risk.FirstFar+step]))
	}
	return c
}

// addTrafficDays gives disk and network their usual day, because their far scenarios mostly hold the present.
func (p *projector) addTrafficDays(load *projection.Load) {
	if p.far != nil {
		load[units.Disk].ExpectUsualDay()
		load[units.Network].ExpectUsualDay()
	}
}

// addSpread gives a scenario the 90th percentile of the whole resource's forecast for some time ahead, in proportion.
func (s *resourceLoads) addSpread(r units.Resource, ahead time.Duration, expected float32) projection.Estimate {
	e := projection.Estimate{Expected: float64(expected), High: float64(expected)}
	if s.grid.n == 0 {
		return e
	}

	step := s.loads[r].Step(min(s.grid.n-1, int(ahead/s.grid.step)))
	if mean := step.Mean(); mean > 0 {
		e.High += max(0, p90(step)-mean) * min(1, e.Expected/mean)
	}
	return e
}

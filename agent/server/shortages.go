package server

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/resource"
	"headroom/agent/state"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/projection"
)

// responseTime is for how long a decision on a lasting shortage stands without being repeated.
const responseTime = time.Minute

// forecastMemory has the contention that earlier overviews have foreseen. The loop computes no outlook, so that an
// agent whom nobody asks pays nothing for it.
type forecastMemory struct {
	mu       sync.Mutex
	episodes [units.Resources]resource.Episode
	guests   int
}

// observe takes the resource of the present outlook. A forecast is forgotten once a guest has left, or it comes true.
func (m *forecastMemory) observe(now time.Time, v *state.Snapshot, foreseen string) [units.Resources]resource.Episode {
	m.mu.Lock()
	defer m.mu.Unlock()

	hasLostGuest := len(v.VMs) < m.guests
	m.guests = len(v.VMs)

	for r := range units.Resources {
		if hasLostGuest || v.Shortages.Full[r].FindPhase(now) != resource.Absent {
			m.episodes[r] = resource.Episode{}
		}

		m.episodes[r].Observe(now, foreseen == r.String())
	}

	return m.episodes
}

// shortageJudge gives each resource of a host its state.
type shortageJudge struct {
	now       time.Time
	shown     *api.Overview
	measured  *state.Shortages
	forecasts [units.Resources]resource.Episode
	foreseen  *api.Contention // nil: nothing is
}

// newShortageJudge takes an overview with its loads and the planner's outlook. A forecast of a resource that is
// not measured rests on assumptions alone, and does not count.
func (s *Source) newShortageJudge(now time.Time, v *state.Snapshot, shown *api.Overview) *shortageJudge {
	foreseen := shown.Contention
	if foreseen == nil && v.Host.Complete {
		curves := v.Host.ProjectForecasts(now)
		foreseen = findChartedOverload(&curves)
		markHighBand(shown.Loads, &curves[units.CPU])
	}

	name := ""
	if foreseen != nil {
		if _, isMeasured := shown.FindLoad(api.Resource(foreseen.Resource)); isMeasured {
			name = foreseen.Resource
		}
	}

	return &shortageJudge{now, shown, &v.Shortages, s.forecasts.observe(now, v, name), foreseen}
}

// findChartedOverload returns the first time at which a chart of the host shows its forecast at the limit, or nil.
func findChartedOverload(curves *projection.Load) (first *api.Contention) {
	for r := range units.Resources {
		at := curves[r].FindOverload()
		if !at.IsZero() && (first == nil || at.Before(first.At)) {
			first = &api.Contention{At: at, Resource: r.String()}
		}
	}

	return first
}

// markHighBand notes whether the band of the CPU's chart exceeds the limit.
func markHighBand(loads []api.PresentLoad, cpu *projection.Curve) {
	highest := cpu.Near.High
	for at := cpu.At; at.Before(cpu.FindForecastEnd()); at = at.Add(projection.WeekStep) {
		highest = max(highest, cpu.EstimateAt(at).High)
	}

	for i, load := range loads {
		loads[i].MayExceed = load.Resource == api.ResourceCPU && load.Limit > 0 && highest > load.Limit
	}
}

// listShortages returns the most urgent first.
func (j *shortageJudge) listShortages() (shortages []api.Shortage) {
	for r := range units.Resources {
		if state, at := j.findState(r); state != "" {
			shortages = append(shortages, api.Shortage{Resource: api.Resource(r.String()), State: state, At: at.UTC()})
		}
	}

	slices.SortStableFunc(shortages, func(a, b api.Shortage) int {
		return cmp.Compare(slices.Index(api.ShortageStates, a.State), slices.Index(api.ShortageStates, b.State))
	})

	return shortages
}

// findState returns "" for a calm resource. Forecasts and losses take minutes to forget a shortage, so its end comes before them.
func (j *shortageJudge) findState(r units.Resource) (api.ShortageState, time.Time) {
	full, forecast, slowed := &j.measured.Full[r], &j.forecasts[r], &j.measured.Slowed[r]

	switch full.FindPhase(j.now) {
	case resource.Unbroken:
		load, _ := j.shown.FindLoad(api.Resource(r.String()))
		if load.Limit > 0 && load.Share() < projection.NearShare { // a guest has left since the loop last looked
			return api.ShortageEnded, full.LastAt
		}

		return api.ShortagePresent, full.Since
	case resource.Recurring:
		return api.ShortageRecurring, full.LastAt
	case resource.Subsided:
		return api.ShortageEnded, full.LastAt
	}

	switch phase := forecast.FindPhase(j.now); {
	case phase == resource.Unbroken:
		return api.ShortageForecast, j.foreseen.At
	case phase != resource.Absent:
		return api.ShortagePossible, forecast.LastAt
	case slowed.FindPhase(j.now) != resource.Absent:
		return api.ShortageSlowed, slowed.LastAt
	}

	return "", time.Time{}
}

// hasLastingShortage is false for one that comes and goes. Advice from its last burst would be refused in a pause.
func hasLastingShortage(shortages []api.Shortage) bool {
	return len(shortages) > 0 &&
		(shortages[0].State == api.ShortagePresent || shortages[0].State == api.ShortageForecast)
}

// findResponse returns the decision that stands for those since a time, or nil without any. At the margin, rounds
// alternate between results. Advice then counts before an obstacle, and that before staying. Of several VMs or
// destinations, the one that was advised first counts. decisions has the latest first.
func findResponse(decisions []api.Decision, since time.Time, h *planner.Host) *api.Decision {
	isOutdating := func(d api.Decision) bool {
		return d.Action == string(planner.ActionMove) || d.Action == string(planner.ActionFrozen) || d.Answer != "" ||
			d.Ended != "" || d.VM != "" && state.FindVM(h, planner.VMID(d.VM)) == nil
	}

	current := decisions
	if first := slices.IndexFunc(decisions, isOutdating); first >= 0 {
		current = decisions[:max(1, first)]
	}

	if len(current) == 0 {
		return nil
	}

	for _, action := range []planner.Action{planner.ActionAdvise, planner.ActionStuck} {
		if repeated := findRepeated(current, action, since); repeated != nil {
			return repeated
		}
	}

	return &current[0]
}

// findRepeated returns the latest repetition, since a time, of the earliest decision with an action. It returns nil without one.
func findRepeated(decisions []api.Decision, action planner.Action, since time.Time) *api.Decision {
	for _, earliest := range slices.Backward(decisions) {
		if earliest.Action != string(action) {
			continue
		}

		latest := slices.IndexFunc(decisions, func(d api.Decision) bool {
			return d.Action == earliest.Action && d.VM == earliest.VM && d.To == earliest.To
		})
		if !decisions[latest].LastAt.Before(since) {
			return &decisions[latest]
		}
	}

	return nil
}

func describeLoads(loads []planner.PresentLoad) []api.PresentLoad {
	described := []api.PresentLoad{}

	for _, load := range loads {
		described = append(described, api.PresentLoad{
			Resource: api.Resource(load.Resource.String()),
			Pool:     load.Pool,
			Demand:   roundCores(load.Demand),
			Limit:    roundCores(load.Limit),
			Reserved: roundCores(load.Reserved),
		})
	}

	return described
}

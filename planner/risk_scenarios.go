package planner

import (
	"slices"
	"time"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner/risk"
	"headroom/predict"
)

// Observed is what was measured of a VM's demand for one resource, in the unit of its
// forecasts. All numbers are finite and not negative. With the zero value the planner takes the
// first step of the forecast for the present, and knows no past.
type Observed struct {
	Now predict.Present
	// Past has the predict.PastLevel of each five minutes until PastUntil, for memory the mean. The latest is
	// last, and it is 0 where the VM was off. The planner reads the last PastSteps of them.
	Past      []float32
	PastUntil time.Time
	// BurstVariance is the mean square of what Past has above the means.
	BurstVariance float32

	summary *summary // may be nil
}

// PastSteps is the number of values of Observed.Past that count: one week.
const PastSteps = risk.HistorySteps

// Observations has what was measured of each resource.
type Observations struct{ CPU, Mem, Disk, Network Observed }

func (o *Observations) ofResource(r units.Resource) *Observed {
	return [units.Resources]*Observed{&o.CPU, &o.Mem, &o.Disk, &o.Network}[r]
}

// networkBurstShare of a current or recent burst counts as present demand for an uplink. Without it, relief would wait
// up to three minutes for each surge that looks like an earlier burst.
const networkBurstShare = 0.25

// scenarios returns the VM's demand in the scenarios that hold now.
func (vm *VM) scenarios(now time.Time, lookahead time.Duration) risk.Demand {
	return vm.selectScenarios(now, lookahead, allWeeks)
}

// weekSet marks the resources whose history is wanted. That has twenty times as many scenarios as the forecasts.
type weekSet [units.Resources]bool

var allWeeks = weekSet{true, true, true, true}

func (vm *VM) selectScenarios(now time.Time, lookahead time.Duration, weeks weekSet) (d risk.Demand) {
	var space [units.Resources]Demand
	for r, near := range vm.wholeDemandsIn(&space) {
		if near == nil {
			continue
		}
		seen := vm.Observed.ofResource(units.Resource(r))
		var day *Demand
		if far := vm.Far.ofResource(units.Resource(r)); far.Ready {
			f := demandOf(far)
			day = &f
		}
		d[r].Ahead = seen.scenariosAhead(near, day)
		if f := vm.forecastOf(units.Resource(r)); f.Rise > 0 && seen.Now.Known && !seen.Now.Burst {
			rise := min(f.Rise, near.Peak[levels-1]-seen.Now.Demand)
			risen := seen.Now.Demand + rise
			if units.Resource(r) != units.CPU || seen.hasRisenBefore(rise) {
				risen = vm.extendRise(units.Resource(r), seen.Now.Demand, rise, f, lookahead)
			}
			d[r].Ahead[risk.Near] = max(d[r].Ahead[risk.Near], toScenario(risen))
		}
		if units.Resource(r) == units.Network && seen.Now.Burst {
			d[r].Ahead[risk.Present] += toScenario(networkBurstShare * seen.Now.BurstSize)
		}
		if weeks[r] {
			d[r].History = historyUntil(now, seen.Past, seen.PastUntil, d[r].Ahead[risk.Present])
		}
		d[r].BurstVariance = toVariance(seen.BurstVariance)
	}
	if vm.counted != nil {
		d[units.CPU] = vm.counted.scenarios.demandAt(now)[units.CPU]
	}
	d = vm.Routes.withFlows(d)
	vm.addDirections(&d[units.Network], now)
	return d
}

// hasRisenBefore reports whether the last step of the history already shows a rise, if there is a history. Most rises
// of CPU demand end within minutes, so only such a one is steady.
func (o *Observed) hasRisenBefore(rise float64) bool {
	const leastShare = 0.5 // of the rise within the near forecast
	n := len(o.Past)
	return n < leastHistory || float64(o.Past[n-1]-o.Past[n-2]) >= leastShare*rise
}

// scenariosAhead returns risk.Series.Ahead. Without a far forecast the present goes on. Of the near
// forecast the median counts, because its spread is wide for minutes after any spike.
func (o *Observed) scenariosAhead(near, far *Demand) []float32 {
	now, first, last := o.Now, &near.Peak, &near.Peak
	if n := len(near.Steps); n > 0 {
		first, last = &near.Steps[0], &near.Steps[n-1]
	}
	present := first[0]
	if now.Known {
		present = now.Demand
	}
	out := make([]float32, risk.AheadSteps)
	asPresent := out
	if far != nil && far.Step > 0 && len(far.Steps) > 0 {
		asPresent = out[:risk.FirstFar]
		o.fillFarScenarios(out[risk.FirstFar:], far.Step, far.Steps)
	}
	for i, v := 0, toScenario(present); i < len(asPresent); i++ {
		asPresent[i] = v
	}
	if !now.Burst { // else the forecast takes the burst for a new level
		out[risk.Near] = toScenario(last[0])
	}
	return out
}

// maxScenario bounds a demand, so that no sum overflows.
const maxScenario = 1e15

// toScenario converts a demand. What is not a number counts as none.
func toScenario(v float64) float32 {
	if !(v > 0) {
		return 0
	}
	return float32(min(v, maxScenario))
}

// toVariance is toScenario for the square of a demand.
func toVariance(v float32) float32 {
	if !(v > 0) {
		return 0
	}
	return min(v, maxScenario*maxScenario)
}

// historyUntil returns a past that ends with the last five minutes before now. Intervals that are
// not known yet have the present demand.
func historyUntil(now time.Time, history []float32, until time.Time, present float32) []float32 {
	if len(history) == 0 {
		return nil
	}
	if lag := countUnknownSteps(now, until); lag > 0 {
		history = slices.Concat(history, slices.Repeat([]float32{present}, lag))
	}
	return names.Last(history, risk.HistorySteps)
}

// countUnknownSteps counts the steps of the past that have ended since a time.
func countUnknownSteps(now, until time.Time) int {
	return max(0, min(risk.HistorySteps, int(now.Sub(until)/risk.HistoryStep)))
}

// Profile is the demand of a VM or of a host in all scenarios of the planner, as probes and
// offers carry it. Its JSON form has at most 24 KiB, and 6 KiB more for each busy channel or route.
type Profile struct {
	at     time.Time
	demand risk.Demand
	// payback is the period over which the sender weighs migrations.
	payback time.Duration
}

// ReceivedAt returns a profile that another host has just made, with the time of this host's clock: the
// other one may be wrong. p may be nil.
func (p *Profile) ReceivedAt(now time.Time) *Profile {
	if p == nil {
		return nil
	}
	return &Profile{at: now, demand: p.demand, payback: p.payback}
}

// demandAt returns the scenarios that hold now.
func (p *Profile) demandAt(now time.Time) risk.Demand {
	d := p.demand
	for r := range d {
		d[r] = d[r].Transformed(func(s risk.Series) risk.Series {
			s.History = historyUntil(now, s.History, p.at.Truncate(risk.HistoryStep), s.Ahead[risk.Present])
			return s
		})
	}
	return d
}

// withScaledCPU returns the profile with its CPU demand multiplied, and cut at most.
func (p *Profile) withScaledCPU(by, most float64) *Profile {
	if p == nil {
		return nil
	}
	out := *p
	out.demand[units.CPU].BurstVariance = toScenario(by * by * float64(p.demand[units.CPU].BurstVariance))
	for _, values := range []*[]float32{&out.demand[units.CPU].Ahead, &out.demand[units.CPU].History} {
		*values = slices.Clone(*values)
		for i, v := range *values {
			(*values)[i] = toScenario(min(most, by*float64(v)))
		}
	}
	return &out
}

// scenariosOf returns the scenarios of a need or an offer. Agents that send no profile have
// their forecasts, and their present stands for their past: else they would seem to be safer
// than the others.
func scenariosOf(now time.Time, p *Profile, near [units.Resources]*Demand, far *FarDemand) (d risk.Demand) {
	if p != nil {
		return p.demandAt(now)
	}
	for r, day := range far.demands() {
		if near[r] != nil {
			d[r].Ahead = new(Observed).scenariosAhead(near[r], day)
			d[r].History = slices.Repeat(d[r].Ahead[:1], risk.HistorySteps)
		}
	}
	return d
}

// riskHost returns the host with the demand of its leases, of its incoming VMs, and of those of
// its own VMs for which demandOf returns one.
func (h *Host) riskHost(now time.Time, demandOf func(i int) *risk.Demand) risk.Host {
	out := h.sumVMs(demandOf)
	h.addPending(&out, now)
	return out
}

func (h *Host) sumVMs(demandOf func(i int) *risk.Demand) risk.Host {
	out := h.emptyRiskHost()
	for i := range h.VMs {
		if d := demandOf(i); d != nil && !h.IsArriving(h.VMs[i].ID) {
			addLimited(&out, h.VMs[i].localScenarios(*d))
		}
	}
	return out
}

func (h *Host) addPending(to *risk.Host, now time.Time) {
	for _, n := range h.pendingNeeds() {
		addLimited(to, n.Scenarios(now))
	}
}

// addLimited adds the demand for those resources of which a host has a limit.
func addLimited(to *risk.Host, d risk.Demand) {
	for r := range units.Resources {
		if !to.IsLimited(r) {
			d[r] = risk.Series{}
		}
	}
	to.AddDemand(d, 1)
}

// Scenarios returns the demand of a need.
func (n *Need) Scenarios(now time.Time) risk.Demand {
	return n.Routes.withFlows(scenariosOf(now, n.Profile, n.demands(), n.Far))
}

func (o *Offer) riskHost(now time.Time) risk.Host {
	return risk.Host{
		Limits: o.Thresholds.lowerLimits(o.hardLimits()), FullSpeed: float64(o.Thresholds.CPU),
		ExtraLoss: boundExtraLoss(o.ExtraLoss), Channels: o.Channels.ByResource(), Demand: scenariosOf(now, o.Profile, o.demands(), o.Far),
	}
}

// summary has what takes longest to work out of a VM's demand for one resource. It remembers the slices that
// it was made of, and counts only for these.
type summary struct {
	history []float32
	usual   float64

	far      []predict.Quantiles
	farStep  time.Duration
	farMeans [risk.FarSteps]float32
}

// Summarise saves time where many rounds see the same past and far forecast, and changes no decision.
// Their values must not be overwritten afterwards; the slices may be replaced. What still holds of an earlier
// summary is taken over.
func (o *Observed) Summarise(far *predict.Forecast) {
	s := &summary{history: o.Past, usual: o.usualDemand(), far: far.Steps, farStep: far.Step}
	if far.Step > 0 && len(far.Steps) > 0 {
		o.fillFarScenarios(s.farMeans[:], far.Step, far.Steps)
	}
	o.summary = s
}

func isSameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// fillFarScenarios sets the demand in the scenarios from risk.FirstFar on, by a far forecast with some steps.
func (o *Observed) fillFarScenarios(out []float32, step time.Duration, far []predict.Quantiles) {
	if s := o.summary; s != nil && s.farStep == step && isSameSlice(s.far, far) {
		copy(out, s.farMeans[:])
		return
	}
	for i := range risk.FarSteps {
		at := i
		if step != predict.NextDayStep {
			at = int(time.Duration(i) * predict.NextDayStep / step)
		}
		out[i] = toScenario(far[min(at, len(far)-1)].Mean())
	}
}

// leastHistory is how many steps of its past tell what a VM usually needs: one hour.
const leastHistory = 12

// usualDemand is the mean of the last week. It stays the same by day and by night, so no VM follows
// the time of day. It is 0 while too little is known.
func (o *Observed) usualDemand() float64 {
	if s := o.summary; s != nil && isSameSlice(s.history, o.Past) {
		return s.usual
	}
	history := names.Last(o.Past, risk.HistorySteps)
	if len(history) < leastHistory {
		return 0
	}
	// A processor adds to four sums at once.
	var a, b, c, d float32
	rest := history
	for ; len(rest) >= 4; rest = rest[4:] {
		a, b, c, d = a+rest[0], b+rest[1], c+rest[2], d+rest[3]
	}
	for _, v := range rest {
		a += v
	}
	return float64(a+b+c+d) / float64(len(history))
}

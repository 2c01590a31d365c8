// Package risk has the planner's one objective. The risk of a host is the contention that its
// VMs would have together, summed over scenarios: the present, the near forecast, each step of
// the far forecast, and each five minutes of their history, which captures correlated peaks.
//
// A scenario is one number for each VM and resource. So the demand of a host is the sum of its
// VMs', and what a migration does to both hosts can be worked out from three such sums.
//
// The package is pure.
package risk

import (
	"slices"
	"time"

	"gonum.org/v1/gonum/blas/gonum"
	"gonum.org/v1/gonum/floats"

	"headroom/internal/units"
)

// The scenarios of Series.Ahead, by their index. Hosts exchange them, so none may change.
const (
	Present    = 0 // the demand now, without bursts that are known to be short
	Near       = 1 // at the end of the near forecast
	FirstFar   = 2 // the steps of the far forecast follow
	FarSteps   = 96
	AheadSteps = FirstFar + FarSteps
)

// The scenarios of Series.Past: a week, so that it has what happens on one weekday only.
const (
	HistoryStep  = 5 * time.Minute
	HistorySteps = 7 * 288
)

// For how many seconds the scenarios count. The weights were chosen on half of the traces of
// tests/safety/planner.
const (
	// PresentSeconds is the most, because contention that has begun mostly lasts.
	PresentSeconds = 2700
	nearSeconds    = PresentSeconds / 2
	// The n-th step of the far forecast counts for farSeconds/(n+1), half an hour in all.
	farSeconds = 450
	// The n-th latest step of the past counts for historySeconds/(n+1), two hours in all. With three
	// times that, the past keeps a full cluster from relieving the present.
	historySeconds = 900
)

// scenarioWeights has an entry for each value of Series.Ahead and Series.History.
type scenarioWeights struct{ ahead, history []float32 }

var ordinaryWeights = newWeights(nearSeconds, 1)

// newWeights takes the share of their ordinary weights that the far forecast and the history get.
func newWeights(near, laterShare float32) *scenarioWeights {
	w := &scenarioWeights{make([]float32, AheadSteps), make([]float32, HistorySteps)}
	w.ahead[Present], w.ahead[Near] = PresentSeconds, near
	for i := range FarSteps {
		w.ahead[FirstFar+i] = laterShare * farSeconds / float32(i+2)
	}
	for age := range HistorySteps {
		w.history[HistorySteps-1-age] = laterShare * historySeconds / float32(age+2)
	}
	return w
}

func weightsOf(r units.Resource) *scenarioWeights {
	if r.IsTraffic() {
		return trafficWeights
	}
	return ordinaryWeights
}

// Series is the demand for one resource in all scenarios. The zero value is no demand.
type Series struct {
	// Ahead is empty, or has AheadSteps values.
	Ahead []float32
	// History has at most PastSteps values, and ends with the latest. What is older counts as 0,
	// like the time in which a VM was off.
	History []float32
	// BurstVariance is the mean square of the part of Past that stands for bursts. Memory has none. It adds up,
	// because the bursts of different VMs are assumed to be independent.
	BurstVariance float32
	// Flows say where disk or network traffic goes; nil: that is not known.
	Flows []Flow
}

// Demand is what one VM needs, or several together. All values are finite.
type Demand [units.Resources]Series

// Add adds sign times another demand. d must own its slices: begin with the zero value.
func (d *Demand) Add(other *Demand, sign float32) {
	for r := range d {
		if d[r].Flows != nil || other[r].Flows != nil {
			d[r].addFlows(&other[r], sign)
		}
		d[r].addValues(&other[r], sign, 1)
	}
}

// addAtEnd adds sign*x to sum, so that their last values meet.
func addAtEnd(sum, x []float32, sign float32) []float32 {
	if len(sum) == 0 && len(x) > 0 && sign == 1 {
		return slices.Clone(x)
	}
	if lacks := len(x) - len(sum); lacks > 0 {
		sum = append(make([]float32, lacks, len(x)), sum...)
	}
	gonum.Implementation{}.Saxpy(len(x), sign, x, 1, sum[len(sum)-len(x):], 1)
	return sum
}

// At returns the demand in a scenario of Series.Ahead.
func (d *Demand) At(r units.Resource, scenario int) float64 {
	if len(d[r].Ahead) == 0 {
		return 0
	}
	return float64(d[r].Ahead[scenario])
}

// Limits is what a host has of each resource for its VMs; 0: no limit. A lack of another
// resource counts as the same share of the cores, so that all contention has one unit.
type Limits [units.Resources]float64

// Risk is expected contention in core-seconds, or a change of it.
type Risk struct {
	Total  float64
	Soon   float64 // the part of the present and of the near forecast
	NonCPU float64 // the part for memory, disk and network
	Parts  [units.Resources]float64
}

// Later returns the part of the far forecast and of the past.
func (c Risk) Later() float64 { return c.Total - c.Soon }

// MainResource returns the resource with the largest part.
func (c Risk) MainResource() units.Resource { return units.Resource(floats.MaxIdx(c.Parts[:])) }

// Host is the demand of a host's VMs together, with its limits.
type Host struct {
	Limits Limits
	// Channels are its disks and uplinks.
	Channels [units.Resources][]Channel
	// FullSpeed is the demand for CPU from which threads share cores; 0: they never do. Demand beyond it counts as
	// contention, and demand beyond the limit then counts twice.
	FullSpeed float64
	// Payback is for how long the history of the CPU counts in addition, with all its steps alike.
	Payback time.Duration
	// IsPatient lowers the ordinary weights of the CPU, which favour the present, the more the longer the payback is.
	IsPatient bool
	// WeighsUsualDay adds the contention for disks and uplinks that most days of the history had.
	WeighsUsualDay bool
	// ExtraLoss is by which share contention counts more here than on other hosts.
	ExtraLoss float64
	Demand    Demand
}

// Emptied returns the host without any demand.
func (h *Host) Emptied() Host {
	empty := *h
	empty.Demand = Demand{}
	return empty
}

// findCPUOnset returns the demand at which contention for CPU begins.
func (h *Host) findCPUOnset() float64 {
	const leastCores = 0.01 // the value may come from another host
	if h.FullSpeed > leastCores {
		return min(h.FullSpeed, h.Limits[units.CPU])
	}
	return h.Limits[units.CPU]
}

// findOnset returns the load at which contention for a bound begins.
func (h *Host) findOnset(b *Bound) float64 {
	if b.Resource == units.CPU {
		return h.findCPUOnset()
	}
	return b.Limit
}

// With returns a copy of the host at which a demand has arrived.
func (h *Host) With(d *Demand) Host { return h.withSigned(d, 1) }

// Without returns a copy of the host from which a demand has left.
func (h *Host) Without(d *Demand) Host { return h.withSigned(d, -1) }

func (h *Host) withSigned(d *Demand, sign float32) Host {
	out := h.Emptied()
	out.AddDemand(h.Demand, 1)
	out.AddDemand(*d, sign)
	return out
}

// Risk returns the risk of the host.
func (h *Host) Risk() Risk { return new(h.Emptied()).Added(&h.Demand) }

// Added returns how much the risk rises if the demand arrives.
func (h *Host) Added(d *Demand) Risk { return h.changeOfRisk(d, 1, nil) }

// Removed returns how much the risk falls if the demand leaves.
func (h *Host) Removed(d *Demand) Risk { return h.changeOfRisk(d, -1, nil).flipSigns() }

func (c Risk) flipSigns() Risk {
	for r := range c.Parts {
		c.Parts[r] = 0 - c.Parts[r]
	}
	return Risk{Total: 0 - c.Total, Soon: 0 - c.Soon, NonCPU: 0 - c.NonCPU, Parts: c.Parts} // not -0, which would be printed
}

// Busy is a host with the steps of its past in which it has a risk. No other step changes when a demand leaves.
type Busy struct {
	host  *Host
	steps [][]int32 // for each of its Bounds
}

// FindBusy saves time where the leaving of many demands is weighed. The host must not change afterwards.
func (h *Host) FindBusy() *Busy {
	busy := &Busy{host: h}
	for b := range h.Bounds() {
		load := b.LoadOf(&h.Demand)
		start := newHistoryHinge(h.findOnset(&b), load.BurstVariance).start
		steps := []int32{}
		for step, v := range load.History {
			if v > start {
				steps = append(steps, int32(step))
			}
		}
		busy.steps = append(busy.steps, steps)
	}
	return busy
}

// Removed is Host.Removed for a demand that is nowhere negative.
func (b *Busy) Removed(d *Demand) Risk { return b.host.changeOfRisk(d, -1, b).flipSigns() }

// changeOfRisk adds sign times a demand. busy is nil unless that leaves.
func (h *Host) changeOfRisk(d *Demand, sign float32, busy *Busy) (out Risk) {
	index := 0
	for b := range h.Bounds() {
		var steps []int32
		if busy != nil {
			steps = busy.steps[index]
		}
		index++
		h.addChange(&out, &b, d, sign, steps)
		if onset := h.findOnset(&b); onset < b.Limit {
			b.Limit = onset
			h.addChange(&out, &b, d, sign, steps)
		}
	}
	return out
}

// addChange adds how the contention beyond one bound changes. Unless steps is nil, no other step of the history does.
func (h *Host) addChange(out *Risk, b *Bound, d *Demand, sign float32, steps []int32) {
	more := b.LoadOf(d)
	if len(more.Ahead)+len(more.History) == 0 {
		return
	}
	r, limit, there := b.Resource, b.Limit, b.LoadOf(&h.Demand)
	edge, share, weights := newHinge(limit, softness), h.ordinaryShare(r), weightsOf(r)
	ahead := change{before: edge, after: edge, sign: sign, weights: weights.ahead[:FirstFar]}
	soon := ahead.sumScenarios(soonOf(there.Ahead), soonOf(more.Ahead))
	ahead.weights = weights.ahead
	later := ahead.sumScenarios(farOf(there.Ahead), farOf(more.Ahead))

	history := newHistoryChange(limit, &there, &more, sign)
	history.weights = weights.history
	history.evenWeight = h.paybackWeight(r) / float32(share) // share is applied to the sum, and must not lower it
	var weekly float64
	if steps != nil {
		weekly = history.sumSteps(there.History, more.History, steps)
	} else {
		weekly = history.sumScenarios(there.History, more.History)
	}
	later += weekly
	if h.WeighsUsualDay && r.IsTraffic() && weekly != 0 { // what changes no day changes no usual one
		later += usualDayShares[r] * sumUsualDay(limit, there.History, more.History, sign)
	}

	cores := share * (1 + h.ExtraLoss)
	if r != units.CPU {
		cores *= h.Limits[units.CPU] / limit
	}
	total := cores * (soon + later)
	out.Total += total
	out.Parts[r] += total
	out.Soon += cores * soon
	if r != units.CPU {
		out.NonCPU += total
	}
}

func farOf(ahead []float32) []float32 { return ahead[min(len(ahead), FirstFar):] }

func soonOf(ahead []float32) []float32 { return ahead[:min(len(ahead), FirstFar)] }

// Share returns the largest share of a limit that the host would use in a scenario of
// Series.Ahead, with more demand.
func (h *Host) Share(scenario int, more *Demand) (share float64) {
	for b := range h.Bounds() {
		share = max(share, (b.LoadAt(&h.Demand, scenario)+b.LoadAt(more, scenario))/b.Limit)
	}
	return share
}

// Shortage returns what the host lacks in a scenario of Series.Ahead, in cores.
func (h *Host) Shortage(scenario int) (cores float64) {
	for b := range h.Bounds() {
		cores += max(0, b.LoadAt(&h.Demand, scenario)/h.findOnset(&b)-1) * h.Limits[units.CPU]
	}
	return cores
}

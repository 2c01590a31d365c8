package planner

import (
	"math"
	"time"

	"headroom/internal/units"
)

// MaxSlots is the highest number of slots of one class. A digest has one byte for it.
const MaxSlots = 255

// Slot says how many shadow slots of one class are free: Free more VMs of that size fit
// on the host until Until, with the probability that Slots was called with.
type Slot struct {
	Class   string        `json:"class"`
	Until   time.Time     `json:"until"`
	Horizon time.Duration `json:"horizon_ns"`
	Free    int           `json:"free"`
	// Probability is that of all Free slots fitting; if Free is 0, that of one slot
	// fitting. It is 0 if memory is full.
	Probability float64 `json:"probability"`
	// Why says what prevents one more slot: cpu, memory, disk, network or a sentence.
	Why string `json:"why,omitempty"`
}

// HostDigest returns what a host gossips of itself, as its peers then see it.
func HostDigest(h Host, p Policy, now time.Time) Peer {
	h = h.WithAssumedDemand().WithLowPriority()
	d := Peer{ID: h.ID, Name: h.Name, Zone: h.Zone, Alive: true, Draining: h.Draining, Free: map[string]int{}, Incoming: h.Arriving(),
		Pressure: HostPressure(h), Use: h.useAt(now, &p), CPUModel: h.CPUModel, Pools: h.Pools}
	if !(d.Pressure < maxPressure) { // a host whose pressure is not known looks full
		d.Pressure = maxPressure
	}
	for _, s := range Slots(h, p.SlotClasses, p.SlotProbability, now) {
		d.Free[s.Class] = s.Free
	}
	return d
}

// maxPressure is the highest pressure in a digest, which has one byte of hundredths for it.
const maxPressure = 2.55

// Slots returns for each class how many more VMs of that size fit with probability p
// (0..1). It leaves room for the forecast growth of the host's VMs, for leases and for
// incoming VMs. A host that is being drained, lacks data, or has a full disk or network
// has no free slots. Each count assumes that no slot of another class is used.
func Slots(h Host, classes []SlotClass, p float64, now time.Time) []Slot {
	if len(classes) == 0 {
		return []Slot{}
	}
	h = h.WithAssumedDemand().WithLowPriority()
	slots := h.countSlots(classes, p, now)
	far, ok := h.withFarForecasts()
	if !ok {
		return slots
	}
	// Promise nothing that the VMs will need later in the day.
	for i, later := range far.countSlots(classes, p, now) {
		if s := &slots[i]; later.Free < s.Free || later.Free == s.Free && later.Probability < s.Probability {
			*s = later
		}
		slots[i].Until, slots[i].Horizon = later.Until, later.Horizon
	}
	return slots
}

// countSlots counts the slots that are free within the horizon of the host's forecasts.
func (h *Host) countSlots(classes []SlotClass, p float64, now time.Time) []Slot {
	g := h.forecastGrid()
	horizon := h.forecastHorizon(g)
	var shared resourceLoads
	why := h.WhyClosed()
	if why == "" {
		shared = h.resourceLoads(g)
		why = shared.fullResource(p)
	}
	out := make([]Slot, len(classes))
	for i, c := range classes {
		out[i] = Slot{Class: c.Name, Until: now.Add(horizon), Horizon: horizon, Why: why}
	}
	if why != "" {
		return out
	}
	peak := shared.loads[units.CPU].Peak()
	usable := h.usableCapacity()
	cpuFree := float64(usable.CPU) - peak.At(p)
	memFree := float64(h.sumMemory(0).FindFree()) - findKept(h.sumGrowth(), now).MemoryMiB
	for i, c := range classes {
		byCPU, byMem := countFitting(cpuFree, float64(c.VCPU)), countFitting(memFree, float64(c.Memory))
		s := &out[i]
		s.Free, s.Why = byCPU, "cpu"
		if byMem < byCPU {
			s.Free, s.Why = byMem, "memory"
		}
		if s.Free > 0 || byMem > 0 {
			left := float64(usable.CPU) - float64(max(1, s.Free))*float64(c.VCPU)
			s.Probability = 1 - peak.ExceedProbability(left)
		}
	}
	return out
}

// forecastHorizon is the time that the host's forecasts cover.
func (h *Host) forecastHorizon(g timeGrid) time.Duration {
	switch {
	case g.n > 0:
		return g.step * time.Duration(g.n)
	case h.Horizon > 0:
		return h.Horizon
	}
	return time.Minute
}

// WhyClosed says why the host promises no room to anybody; empty: it does.
func (h *Host) WhyClosed() string {
	switch {
	case h.Draining:
		return "the host is being drained"
	case h.ArrivalsFail != "":
		return h.ArrivalsFail
	case h.HealthScore > 0:
		return "the agent responds to its peers too slowly"
	}
	if missing := h.missingData(); len(missing) > 0 {
		return "missing data: " + missing[0]
	}
	return ""
}

// countFitting is how many times size fits into free, with a tolerance for rounding
// errors.
func countFitting(free, size float64) int {
	if !(free > 0) || !(size > 0) {
		return 0
	}
	return int(math.Min(MaxSlots, math.Floor(free/size+1e-9)))
}

package planner

import (
	"cmp"
	"time"

	"headroom/internal/units"
	"headroom/planner/risk"
)

// keptSums has what rounds and offers have worked out from the VMs of a host alone. Each part is nil until it is
// first needed. It remembers the VMs and the limited resources that it was made for, and counts only for these.
// How high a limit is changes no sum, so a round and an offer share them although they count the cores differently.
type keptSums struct {
	vms      []VM
	limited  [units.Resources]bool
	channels Channels

	assumesNothing bool
	far            []*FarDemand // of each VM
	loads          *resourceLoads
	// demands are the scenarios of each VM at a time, and total is their sum.
	at      time.Time
	demands []risk.Demand
	total   *risk.Demand
	// inherited has some of these from before VMs have come or gone; nil: it has none.
	inherited map[VMID]risk.Demand
}

// KeepSums saves time where many rounds and offers see the same VMs, and changes no result. Call it again when
// a VM has been overwritten. The host and its copies must then not be used by two goroutines at a time.
func (h *Host) KeepSums() {
	h.sums = &keptSums{vms: h.VMs, limited: h.markLimited(), channels: h.Channels}
}

func (h *Host) markLimited() (limited [units.Resources]bool) {
	for r, limit := range h.limits() {
		limited[r] = limit > 0
	}
	return limited
}

// RenewSums is KeepSums for a copy of a host at which VMs have come or gone. All others must be as they were.
func (h *Host) RenewSums() {
	earlier := h.sums
	h.KeepSums()

	if earlier == nil || earlier.limited != h.sums.limited { // a new limit needs further assumptions
		return
	}

	h.sums.at, h.sums.inherited = earlier.at, earlier.inherited
	if earlier.demands == nil {
		return
	}

	h.sums.inherited = make(map[VMID]risk.Demand, len(earlier.vms))
	for i := range earlier.vms {
		h.sums.inherited[earlier.vms[i].ID] = earlier.demands[i]
	}
}

// findSums returns nil unless sums are kept and hold for the host as it is.
func (h *Host) findSums() *keptSums {
	if h.sums == nil || !isSameSlice(h.sums.vms, h.VMs) {
		return nil
	}
	if h.sums.limited != h.markLimited() || !h.sums.channels.isSameAs(h.Channels) {
		return nil
	}
	for i := range h.Incoming {
		if h.indexOfVM(h.Incoming[i].Need.VM) >= 0 {
			return nil
		}
	}
	return h.sums
}

// listScenarios returns the demand of each VM. It must not be changed.
func (h *Host) listScenarios(now time.Time) []risk.Demand {
	k := h.findSums()
	if k != nil && k.demands != nil && h.hasSameHistory(k.at, now) {
		return k.demands
	}
	demands := make([]risk.Demand, len(h.VMs))
	var inherited map[VMID]risk.Demand
	if k != nil && k.inherited != nil && k.at.Equal(now) {
		inherited = k.inherited
	}
	for i := range h.VMs {
		var isKnown bool
		if demands[i], isKnown = inherited[h.VMs[i].ID]; !isKnown {
			demands[i] = h.VMs[i].scenarios(now, h.Lookahead)
		}
	}
	if k != nil {
		k.at, k.demands, k.total, k.inherited = now, demands, nil, nil
	}
	return demands
}

// hasSameHistory says whether the scenarios of all VMs are the same at two times.
func (h *Host) hasSameHistory(a, b time.Time) bool {
	for i := range h.VMs {
		for r := range units.Resources {
			if o := h.VMs[i].Observed.ofResource(r); len(o.Past) > 0 && countUnknownSteps(a, o.PastUntil) != countUnknownSteps(b, o.PastUntil) {
				return false
			}
		}
	}
	return true
}

// wholeRiskHost is riskHost with all VMs. Its demand must not be changed.
func (h *Host) wholeRiskHost(now time.Time) risk.Host {
	demands, k := h.listScenarios(now), h.findSums()
	demandOf := func(i int) *risk.Demand { return &demands[i] }
	if k == nil {
		return h.riskHost(now, demandOf)
	}
	if k.total == nil {
		k.total = new(h.sumVMs(demandOf).Demand)
	}
	out := h.emptyRiskHost()
	if len(h.pendingNeeds()) == 0 {
		out.Demand = *k.total
		return out
	}
	out.Demand.Add(k.total, 1)
	h.addPending(&out, now)
	return out
}

// loadsOfVMs returns the part of resourceLoads that is of the host's own VMs. The caller may change it.
func (h *Host) loadsOfVMs(g timeGrid) resourceLoads {
	k := h.findSums()
	if k == nil {
		return h.sumLoads(g)
	}
	if k.loads == nil || k.loads.grid != g {
		k.loads = new(h.sumLoads(g))
	}
	out := *k.loads
	out.limit = h.limits()
	for r, l := range out.loads {
		if l != nil {
			out.loads[r] = &load{l.grid, l.Clone()}
		}
	}
	return out
}

// farDemandOf returns the farDemand of the i-th VM. It must not be changed.
func (h *Host) farDemandOf(i int) *FarDemand {
	k := h.findSums()
	if k == nil {
		return h.VMs[i].farDemand()
	}
	if k.far == nil {
		k.far = make([]*FarDemand, len(h.VMs))
	}
	if k.far[i] == nil {
		k.far[i] = h.VMs[i].farDemand()
	}
	return k.far[i]
}

// Thresholds are the demands from which the VMs of a host slow down although they fit; 0: none is known. They are
// learned or modelled, so they only count as risk. They never refuse a drain, a return, a placement or a failover.
type Thresholds struct {
	// CPU is reached when each core runs one thread.
	CPU Cores `json:"cpu_cores,omitempty"`
	// Memory is where a manager begins to inflate balloons.
	Memory  MiB            `json:"memory_mib,omitempty"`
	Disk    BytesPerSecond `json:"disk_bytes_per_s,omitempty"`
	Network BytesPerSecond `json:"network_bytes_per_s,omitempty"`
}

// lowerLimits returns the limits from which risk is calculated. The threshold of the CPU is not one of them, because
// sibling threads still add capacity beyond it.
func (t Thresholds) lowerLimits(limits risk.Limits) risk.Limits {
	for r, threshold := range (risk.Limits{0, float64(t.Memory), float64(t.Disk), float64(t.Network)}) {
		if threshold >= 1 && threshold <= maxScenario {
			limits[r] = min(threshold, cmp.Or(limits[r], threshold))
		}
	}
	return limits
}

// emptyRiskHost returns the host without any demand.
func (h *Host) emptyRiskHost() risk.Host {
	return risk.Host{Limits: h.limits(), Channels: h.Channels.ByResource(), FullSpeed: float64(h.Thresholds.CPU), ExtraLoss: h.findExtraLoss(nil)}
}

// withYieldingCores returns the host as the VMs see it that run there.
func (h Host) withYieldingCores() Host {
	h.Capacity.CPU += h.YieldingCores
	h.YieldingCores = 0
	return h
}

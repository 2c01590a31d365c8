package packing

import (
	"slices"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// Summing weeks is most of the work of placing a VM. A search therefore only adds up peaks, and sums the weeks of a
// host when its peaks no longer show that the next VM fits.

// deferredLoad is the arrival of a unit that the load of a host does not include yet. It belongs to one packing.
type deferredLoad struct {
	before *host
	unit   *unit
	// arrivals counts this one and the deferred ones before it.
	arrivals int
	// These are nil until they are needed.
	summed *host
	cpu    *risk.Series
}

// arrivalsPerKeptSum trades the memory of a sum at each node of a search against adding all arrivals again.
const arrivalsPerKeptSum = 6

// withDeferredUnit overwrites out with the host and a unit, for checkHost only. Its peaks are upper bounds.
func (h *host) withDeferredUnit(u *unit, out *host) *host {
	if h.deferred != nil && h.deferred.summed != nil {
		h = h.deferred.summed
	}
	*out = h.withResidents(u.needs)
	out.deferred = &deferredLoad{before: h, unit: u, arrivals: 1}
	if h.deferred != nil {
		out.deferred.arrivals += h.deferred.arrivals
	}
	for b := range out.load.Bounds() {
		out.peaks[b.Resource] = max(out.peaks[b.Resource], h.addPeaks(u, &b))
	}
	return out
}

// addPeaks returns the share of a limit that the host would use at most if it peaked together with a unit.
func (h *host) addPeaks(u *unit, b *risk.Bound) float64 {
	return h.peaks[b.Resource] + u.peaks[b.Resource]/b.Limit
}

// fitsAtPeak reports whether the peaks alone show that a unit never exceeds a limit of the host.
func (h *host) fitsAtPeak(u *unit, b *risk.Bound) bool {
	const rounding = 1e-4
	return h.addPeaks(u, b) < 1-rounding
}

// exceedsCPU is exceedsBound for the resource that is checked most often, without withSummedLoad.
func (p *packing) exceedsCPU(u *unit, h *host, limit float64) bool {
	h.sumCPUInto(p.cpuSum)

	return exceedsLimit(&p.cpuSum[units.CPU], &u.demand[units.CPU], limit)
}

// sumCPUInto overwrites a sum, in the order of addLoadTo.
func (h *host) sumCPUInto(sum *risk.Demand) {
	cpu := &sum[units.CPU]

	switch d := h.deferred; {
	case d == nil:
		copyWeek(cpu, &h.load.Demand[units.CPU])
	case d.summed != nil:
		d.summed.sumCPUInto(sum)
	case d.cpu != nil:
		copyWeek(cpu, d.cpu)
	default:
		d.before.sumCPUInto(sum)
		sum.Add(&risk.Demand{units.CPU: d.unit.demand[units.CPU]}, 1)

		if d.arrivals%arrivalsPerKeptSum == 0 {
			d.cpu = &risk.Series{}
			copyWeek(d.cpu, cpu)
		}
	}
}

// copyWeek reuses the slices of its destination.
func copyWeek(to, from *risk.Series) {
	to.Ahead = append(to.Ahead[:0], from.Ahead...)
	to.History = append(to.History[:0], from.History...)
}

// withSummedLoad returns the host with its whole load, and exact peaks.
func (h *host) withSummedLoad() *host {
	if h.deferred == nil {
		return h
	}
	if h.deferred.summed == nil {
		out := *h
		out.deferred, out.load = nil, h.load.Emptied()
		h.addLoadTo(&out.load)
		out.updatePeaks()
		h.deferred.summed = &out
	}
	return h.deferred.summed
}

// addLoadTo adds the demands in the order of their arrival, so that they are rounded as by withVMs.
func (h *host) addLoadTo(sum *risk.Host) {
	switch d := h.deferred; {
	case d == nil:
		sum.AddDemand(h.load.Demand, 1)
	case d.summed != nil:
		d.summed.addLoadTo(sum)
	default:
		d.before.addLoadTo(sum)
		sum.AddDemand(d.unit.demand, 1)
	}
}

// withResidents returns the host with the memory and the rules of more VMs, but without their load.
func (h *host) withResidents(needs []*planner.Need) host {
	out := *h.withIsolatedCores(needs)
	out.residents = slices.Concat(h.residents, needs)
	out.added = out.residents[len(h.residents)-len(h.added):]
	out.ruled = appendRuled(slices.Clip(h.ruled), needs)
	out.addGuests(needs)
	return out
}

package planner

import (
	"cmp"
	"math"
	"time"

	"headroom/internal/units"
	"headroom/planner/risk"
)

// Amounts has a value for each resource, in cores, MiB and bytes per second. An unknown one is NaN.
type Amounts [units.Resources]float64

// PresentLoad is the demand on one of the limits that ProjectUsualLoad draws.
type PresentLoad struct {
	Resource units.Resource
	// Pool names the disk or uplink; empty: it is the whole resource.
	Pool string
	// Limit is 0 if none is known.
	Demand, Limit float64
	// Reserved is the most that reservations and arriving VMs will add.
	Reserved float64
}

// MeasureLoad adds up the latest samples of the guests, bursts included. It leaves out a resource of which
// the host has guests, but no sample.
func (h Host) MeasureLoad(now time.Time, latest map[VMID]Amounts) (loads []PresentLoad) {
	h = h.withYieldingCores()
	sum := h.emptyRiskHost()
	sum.Limits[units.Memory] = h.FindMemoryLimit()

	var whole Amounts
	var isKnown [units.Resources]bool
	hasGuests := false

	for i := range h.VMs {
		vm := &h.VMs[i]
		hasGuests = hasGuests || !h.IsArriving(vm.ID)
		demand := vm.newPresentDemand(latest[vm.ID])
		for r := range units.Resources {
			isKnown[r] = isKnown[r] || len(demand[r].Ahead) > 0
			whole[r] += demand.At(r, risk.Present)
		}

		sum.AddDemand(vm.localScenarios(vm.Routes.withFlows(demand)), 1)
	}

	pending := h.emptyRiskHost()
	h.addPending(&pending, now)

	for r := range units.Resources {
		if isKnown[r] || !hasGuests {
			loads = append(loads, listPresentLoads(&sum, &pending.Demand, r, whole[r])...)
		}
	}

	return loads
}

// FindMemoryLimit returns the resident memory of all guests from which they slow down.
func (h *Host) FindMemoryLimit() float64 {
	return cmp.Or(h.limits()[units.Memory], max(0, float64(h.Capacity.Memory-h.Reserve.Memory+h.MergedMemory)))
}

// newPresentDemand returns only the scenario risk.Present. Without a sample, the latest mean of the history stands for it.
func (vm *VM) newPresentDemand(latest Amounts) (demand risk.Demand) {
	for r := range units.Resources {
		past := vm.Observed.ofResource(r).Past

		if !math.IsNaN(latest[r]) {
			demand[r].Ahead = []float32{toScenario(latest[r])}
		} else if len(past) > 0 && r != units.CPU {
			demand[r].Ahead = past[len(past)-1:]
		}
	}

	return demand
}

func listPresentLoads(sum *risk.Host, pending *risk.Demand, r units.Resource, whole float64) (loads []PresentLoad) {
	for b := range sum.Bounds() {
		if b.Resource != r {
			continue
		}

		load := PresentLoad{Resource: r, Pool: b.Name(), Demand: b.LoadAt(&sum.Demand, risk.Present), Limit: b.Limit}
		for _, reserved := range b.LoadOf(pending).Ahead {
			load.Reserved = max(load.Reserved, float64(reserved))
		}

		loads = append(loads, load)
	}

	if len(loads) == 0 {
		return []PresentLoad{{Resource: r, Demand: whole}}
	}

	return loads
}

package workload

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"gonum.org/v1/gonum/stat"

	"headroom/planner/simulate"
)

// The recorded VMs whose demand recurs are tiny. So only the shape of their demand is kept.
const (
	// minCorrelation is that of a recurring demand with itself one period earlier, before the replay.
	minCorrelation = 0.4
	// minRecurringPeak is in cores. Below it a demand is mostly rounding.
	minRecurringPeak = 0.03
	recurringVCPUs   = 6
	recurringMemory  = 8 * gib
	// The usual peak of the history becomes usualPeakShare of the vCPUs. Demand is cut at maxRecurringShare.
	usualPeakShare    = 0.5
	maxRecurringShare = 0.75
)

// recordedVM is a VM of a trace in the time of a recipe.
type recordedVM struct {
	simulate.VM
	isSuitable, recurs bool
}

// cutVMs returns each VM of a trace, from a week before the replay until its end.
func (r Recipe) cutVMs(trace []simulate.VM) []recordedVM {
	begin := r.Day * DaySteps
	vms := make([]recordedVM, len(trace))
	for i := range trace {
		vm := &trace[i]
		demand, gaps := fillGaps(vm.Demand[begin-HistorySteps:begin+r.countSteps()+1], r.scale)
		if gaps > len(demand)/10 || vm.VCPUs > MaxVCPUs || vm.Memory > MaxMemory {
			continue
		}
		peak := float64(slices.Max(demand[HistorySteps:])) * float64(vm.VCPUs)
		if r.Recurs() && r.hasRecurred(vm.Demand[:begin]) {
			shaped := simulate.VM{VCPUs: recurringVCPUs, Memory: recurringMemory, Demand: rescaleDemand(demand)}
			vms[i] = recordedVM{VM: shaped, isSuitable: peak >= minRecurringPeak, recurs: true}
			continue
		}
		vms[i] = recordedVM{VM: simulate.VM{VCPUs: vm.VCPUs, Memory: math.Ceil(vm.Memory), Demand: demand}, isSuitable: peak >= r.minPeak}
	}
	return vms
}

// hasRecurred reports whether the end of a recording repeats with the period of the shape.
func (s Shape) hasRecurred(recorded []float32) bool {
	steps := max(HistorySteps, 2*s.periodDays*DaySteps)
	demand, _ := fillGaps(recorded[len(recorded)-steps:], 1)
	correlation := correlateHalfHours(demand, s.periodDays)
	return correlation >= minCorrelation && correlation >= correlateHalfHours(demand, 1)
}

// correlateHalfHours returns the correlation of a demand with that of some days earlier; NaN if it is constant.
func correlateHalfHours(demand []float32, days int) float64 {
	const halfHourSteps = 1800 / StepSeconds
	sums := make([]float64, len(demand)/halfHourSteps)
	for step, share := range demand {
		sums[step/halfHourSteps] += float64(share)
	}
	lag := days * DaySteps / halfHourSteps
	return stat.Correlation(sums[lag:], sums[:len(sums)-lag], nil)
}

func rescaleDemand(demand []float32) []float32 {
	usualPeak := slices.Sorted(slices.Values(demand[:HistorySteps]))[HistorySteps*995/1000]
	for step := range demand {
		demand[step] = min(maxRecurringShare, usualPeakShare*demand[step]/usualPeak)
	}
	return demand
}

func (s Shape) drawVMs(recorded []recordedVM, seed uint64) (vms []simulate.VM) {
	wanted := map[bool]int{true: s.recurringVMs, false: s.maxVMs - s.recurringVMs}
	for _, i := range rand.New(rand.NewPCG(seed, 1)).Perm(len(recorded)) {
		vm := recorded[i]
		if !vm.isSuitable || wanted[vm.recurs] == 0 {
			continue
		}
		wanted[vm.recurs]--
		vm.ID = fmt.Sprintf("vm%02d", len(vms))
		vm.MIPS = CoreMIPS * float64(vm.VCPUs)
		vms = append(vms, vm.VM)
	}
	return vms
}

// fillGaps returns a scaled copy of a recording, in which a missing value repeats the one before.
func fillGaps(recorded []float32, scale float32) (filled []float32, gaps int) {
	var last float32
	for _, share := range recorded {
		if math.IsNaN(float64(share)) {
			gaps++
		} else {
			last = scale * min(1, share)
		}
		filled = append(filled, last)
	}
	return filled, gaps
}

package planner

import (
	"fmt"
	"math"
	"slices"

	"headroom/planner/internal/risk"
	"headroom/predict"
)

// A VM that is new, suspended or not readable has no forecast to act on. It counts with a
// careful assumption, so that it does not keep its host from planning and from accepting
// other VMs.

// WithAssumedDemand returns the host with an assumption in the place of each forecast that
// is missing: the VM's own last forecast; else what the host's other VMs need on average,
// for each virtual CPU; else the most that the VM can use, of disks and networks half of
// what they carry.
func (h Host) WithAssumedDemand() Host {
	limits, kept := h.limits(), h.findSums()
	if kept != nil && kept.assumesNothing {
		return h
	}
	var usual *usualDemand
	for i := range h.VMs {
		why := h.VMs[i].whyAssumed(limits)
		if why == "" || h.isArriving(h.VMs[i].ID) {
			continue
		}
		if usual == nil {
			usual, h.VMs = new(h.usualDemand()), slices.Clone(h.VMs)
		}
		vm := &h.VMs[i]
		vm.assumeDemand(usual, limits)
		vm.Measured, vm.Assumed = true, why
	}
	if kept != nil {
		kept.assumesNothing = usual == nil
	}
	return h
}

// whyAssumed says which forecast of the VM is missing, and why; empty: none is.
func (vm *VM) whyAssumed(limits risk.Limits) string {
	if why := vm.whyUnmeasured(); why != "" {
		return why
	}
	for r, limit := range limits {
		if limit == 0 || risk.Resource(r) == risk.CPU {
			continue
		}
		if why := vm.whyNotForecast(risk.Resource(r)); why != "" {
			return fmt.Sprintf("%s demand %s", risk.Resource(r), why)
		}
	}
	return ""
}

func (vm *VM) assumeDemand(usual *usualDemand, limits risk.Limits) {
	if vm.whyUnmeasured() != "" {
		vcpus := float64(vm.VCPUs)
		vm.Observed.CPU.Now = predict.Present{} // it may be that of its boot
		vm.CPU = assumedForecast(&vm.CPU, usual[risk.CPU], vcpus, min(vcpus, float64(vm.maxCPU())))
	}
	for r, limit := range limits {
		if limit == 0 || risk.Resource(r) == risk.CPU || vm.whyNotForecast(risk.Resource(r)) == "" {
			continue
		}
		f, most := vm.forecastOf(risk.Resource(r)), limit/2
		if risk.Resource(r) == risk.Memory {
			most = float64(vm.Memory)
		}
		*f = assumedForecast(f, usual[r], 1, most)
	}
}

// assumedForecast returns the last forecast if there is one, else the usual demand of some units
// if that is known, else the most.
func assumedForecast(last *predict.Forecast, usual quantileSum, units, most float64) predict.Forecast {
	if d := demandOf(last); last.Peak != (predict.Quantiles{}) && d.whyInvalid() == "" {
		out := *last
		out.Ready = true
		return out
	}
	d := ConstantDemand(most)
	if usual.units > 0 {
		d = Demand{Peak: usual.sum}.scaledBy(units / usual.units).cappedAt(most)
	}
	return predict.Forecast{Method: guessed, Ready: true, Peak: d.Peak, Skill: math.NaN(), Coverage: math.NaN(), PeakCoverage: math.NaN()}
}

// guessed is the Method of an assumption that does not rest on the VM's own demand.
const guessed = "guess"

// causesNoMoves says that no VM leaves its host because of this one, which may need no core:
// it is suspended, or its demand is a guess. Its room is promised to nobody either.
func (vm *VM) causesNoMoves() bool { return vm.Suspended || vm.CPU.Method == guessed }

// usualDemand is what the measured VMs of a host need: cores for each virtual CPU, traffic for each
// VM. It has no memory: a host without memory kills VMs, so no average is enough.
type usualDemand [risk.Resources]quantileSum

func (h *Host) usualDemand() (u usualDemand) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		if h.isArriving(vm.ID) || vm.whyUnmeasured() != "" {
			continue
		}
		u[risk.CPU].add(&vm.CPU.Peak, float64(vm.VCPUs))
		for r := risk.Disk; r <= risk.Network; r++ {
			if f := vm.forecastOf(r); f.Ready && vm.whyNotForecast(r) == "" {
				u[r].add(&f.Peak, 1)
			}
		}
	}
	return u
}

// quantileSum adds up the peaks of several units, such as virtual CPUs.
type quantileSum struct {
	sum   predict.Quantiles
	units float64
}

func (s *quantileSum) add(q *predict.Quantiles, units float64) {
	for i, v := range q {
		s.sum[i] += v
	}
	s.units += units
}

// ListAssumed lists the VMs whose demand is assumed, each with the reason.
func ListAssumed(h Host) []string { return new(h.WithAssumedDemand()).listAssumed() }

func (h *Host) listAssumed() []string {
	out := []string{}
	for i := range h.VMs {
		if vm := &h.VMs[i]; vm.Assumed != "" {
			out = append(out, fmt.Sprintf("%s (%s)", vm.displayName(), vm.Assumed))
		}
	}
	return out
}

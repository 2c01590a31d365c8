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
	limits := h.limits()
	var usual usualDemand
	assumed := false
	for i := range h.VMs {
		why := h.VMs[i].whyAssumed(limits)
		if why == "" || h.isArriving(h.VMs[i].ID) {
			continue
		}
		if !assumed {
			usual, assumed = h.usualDemand(), true
			h.VMs = slices.Clone(h.VMs)
		}
		vm := &h.VMs[i]
		vm.assumeDemand(&usual, limits)
		vm.Measured, vm.Assumed = true, why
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
		vm.CPU = assumedForecast(&vm.CPU, usual.cpu.mean(vcpus), min(vcpus, float64(vm.maxCPU())))
	}
	for r, limit := range limits {
		if limit == 0 || risk.Resource(r) == risk.CPU || vm.whyNotForecast(risk.Resource(r)) == "" {
			continue
		}
		f := vm.forecastOf(risk.Resource(r))
		if risk.Resource(r) == risk.Memory { // a host without memory kills VMs, so no average is enough
			*f = assumedForecast(f, nil, float64(vm.Memory))
		} else {
			*f = assumedForecast(f, usual.traffic[r].mean(1), limit/2)
		}
	}
}

// assumedForecast returns the last forecast if there is one, else the usual demand if that
// is known, else the most.
func assumedForecast(last *predict.Forecast, usual *predict.Quantiles, most float64) predict.Forecast {
	if d := demandOf(last); last.Peak != (predict.Quantiles{}) && d.whyInvalid() == "" {
		out := *last
		out.Ready = true
		return out
	}
	out := predict.Forecast{Method: guessed, Ready: true, Skill: math.NaN(), Coverage: math.NaN(), PeakCoverage: math.NaN()}
	switch {
	case usual != nil:
		out.Peak = clipQuantiles(*usual, most)
	default:
		out.Peak = ConstantDemand(most).Peak
	}
	return out
}

// guessed is the Method of an assumption that does not rest on the VM's own demand.
const guessed = "guess"

// causesNoMoves says that no VM leaves its host because of this one, which may need no core:
// it is suspended, or its demand is a guess. Its room is promised to nobody either.
func (vm *VM) causesNoMoves() bool { return vm.Suspended || vm.CPU.Method == guessed }

// usualDemand is what the VMs of a host need that are measured.
type usualDemand struct {
	cpu     quantileSum // for each virtual CPU
	traffic [risk.Resources]quantileSum
}

func (h *Host) usualDemand() (u usualDemand) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		if h.isArriving(vm.ID) || vm.whyUnmeasured() != "" {
			continue
		}
		u.cpu.add(&vm.CPU.Peak, float64(vm.VCPUs))
		for r := risk.Disk; r <= risk.Network; r++ {
			if f := vm.forecastOf(r); f.Ready && vm.whyNotForecast(r) == "" {
				u.traffic[r].add(&f.Peak, 1)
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

// mean returns the mean of that many units together; nil: it is not known.
func (s *quantileSum) mean(units float64) *predict.Quantiles {
	if !(s.units > 0) {
		return nil
	}
	q := s.sum
	for i := range q {
		q[i] *= units / s.units
	}
	return &q
}

// ListAssumed lists the VMs whose demand is assumed, each with the reason.
func ListAssumed(h Host) []string {
	h = h.WithAssumedDemand()
	return h.listAssumed()
}

func (h *Host) listAssumed() []string {
	out := []string{}
	for i := range h.VMs {
		if vm := &h.VMs[i]; vm.Assumed != "" {
			out = append(out, fmt.Sprintf("%s (%s)", vm.displayName(), vm.Assumed))
		}
	}
	return out
}

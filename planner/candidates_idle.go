package planner

import (
	"fmt"
	"slices"
	"time"

	"headroom/planner/risk"
)

// The lack of a VM with low priority moves no other VM. But that VM moves itself to cores that nobody uses.

const (
	// It does so once it lacks starvedShare of its demand, and gains what its host lacks for idleGainTime.
	starvedShare = 0.05
	idleGainTime = 15 * time.Minute
)

// findLastingCPU returns the whole present demand, without a burst that is likely to end.
func (vm *VM) findLastingCPU() Cores {
	if now := vm.Observed.CPU.Now; now.Known {
		return Cores(finiteOrZero(now.Demand))
	}

	return Cores(finiteOrZero(max(float64(vm.NowCPU), vm.CPU.Peak[0])))
}

// findIdleCores returns what is left of a share of the cores if each guest gets all that it asks for. It may be negative.
func (h *Host) findIdleCores(share Cores) Cores {
	idle := share * h.usableCapacity().CPU
	for i := range h.VMs {
		if vm := &h.VMs[i]; !h.IsArriving(vm.ID) && !slices.Contains(h.Outgoing, vm.ID) {
			idle -= vm.findLastingCPU()
		}
	}

	for _, n := range h.pendingNeeds() {
		idle -= Cores(finiteOrZero(n.CPU.Peak[0]))
	}

	return idle
}

// findUncountedCPU returns the part of the present demand that does not count because of the VM's low priority.
func (vm *VM) findUncountedCPU() Cores {
	if vm.counted == nil {
		return 0
	}

	return max(0, vm.findLastingCPU()-Cores(vm.counted.scenarios.findSoonCPU()))
}

func (h *Host) sumUncountedCPU() (sum Cores) {
	for i := range h.VMs {
		sum += h.VMs[i].findUncountedCPU()
	}

	return sum
}

// isStarved reports whether a VM with low priority may leave for its own lack of CPU.
func (r *Round) isStarved(vm *VM) bool {
	return vm.hasLowPriority() && vm.Assumed == "" && vm.NowCPU > 0 && vm.NowUnserved >= starvedShare*vm.NowCPU &&
		r.now.Sub(vm.History.findLastCounted()) >= settledAfter && r.h.findIdleCores(1) < 0
}

func (r *Round) hasStarvedVM() bool {
	for i := range r.h.VMs {
		if r.isStarved(&r.h.VMs[i]) {
			return true
		}
	}

	return false
}

// assignIdleGain lets starved VMs leave one at a time.
func (r *Round) assignIdleGain(c *candidate) {
	if vm := c.vms[0]; len(c.vms) == 1 && c.duty == "" && len(r.h.Outgoing) == 0 && r.isStarved(vm) {
		c.idleGain = CoreSeconds(min(vm.findLastingCPU(), -r.h.findIdleCores(1))) * CoreSeconds(idleGainTime.Seconds())
	}
}

// addIdleGain counts the gain of a starved VM if all its demand fits, and slows nobody. dst may be nil.
func (s *source) addIdleGain(e *Evaluation, c *candidate, dst *destination) {
	if dst != nil {
		isHarmless := e.Destination.With-e.Destination.Without <= s.harmlessRisk()
		if !isHarmless || !(dst.IdleCores >= c.vms[0].findLastingCPU()) {
			return
		}
	}

	e.IdleGain = c.idleGain
	e.Gain += c.idleGain
}

// IsForIdleCores reports whether a VM with low priority migrates mainly for its own lack of CPU. e may be nil.
func (e *Evaluation) IsForIdleCores() bool {
	return e != nil && e.IdleGain > 0 && 2*e.IdleGain > e.Gain
}

// whyLowVMsStarve says why an optional migration would take cores from VMs with low priority; empty: it would not.
// share is the destination's load afterwards, as far as it counts.
func (s *source) whyLowVMsStarve(c *candidate, dst *destination, share float64) string {
	uncounted := max(0, Cores(finiteOrZero(float64(dst.UncountedCores))))
	for _, vm := range c.vms {
		if vm.hasLowPriority() {
			uncounted += vm.findLastingCPU()
		}
	}

	if uncounted == 0 || share+shareOf(uncounted, dst.Usable.CPU) <= risk.Begins {
		return ""
	}

	return fmt.Sprintf("VMs with low priority would need another %.1f of its cores, which it lacks", uncounted)
}

package planner

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/internal/rulekind"
	"headroom/internal/units"
	"headroom/planner/risk"
	"headroom/predict"
)

// A VM with low priority counts with only the CPU that it keeps from its neighbours: see risk/shares.go. That
// depends on its host, so a probe has its whole demand, and the destination works out what counts there. The loss of a
// VM with high priority counts more.
//
// A peer's claim gains it nothing. With a low priority its VM counts for less, as with any understated demand, and a
// high one only makes a destination more reluctant to take that VM.

// Priority says how much a VM matters to its owner. Any other value than these is the normal priority.
type Priority string

// The priorities.
const (
	PriorityHigh Priority = rulekind.High
	PriorityLow  Priority = rulekind.Low
)

const (
	// highExtraLoss is by which share the loss of a VM with high priority counts more.
	highExtraLoss = 3
	// The kernel's default and bounds of cpu.weight.
	defaultCPUWeight, leastCPUWeight, maxCPUWeight = 100, 1, 10_000
)

// boundCPUWeight returns the default for a weight that is not known.
func boundCPUWeight(weight float64) float64 {
	if !(weight > 0) {
		return defaultCPUWeight
	}
	return min(maxCPUWeight, max(leastCPUWeight, weight))
}

// FindCPUWeight returns CPUWeight within the kernel's bounds, or the default if it is not known.
func (n *Need) FindCPUWeight() float64 { return boundCPUWeight(n.CPUWeight) }

// boundExtraLoss limits what another host says of itself.
func boundExtraLoss(extra float64) float64 { return min(highExtraLoss, max(0, finiteOrZero(extra))) }

func (vm *VM) hasLowPriority() bool { return vm.Policy.Priority == PriorityLow }

func (vm *VM) isSlowed() bool { return vm.NowUnserved >= noticeableLoss*max(calmCores, vm.NowCPU) }

func (h *Host) hasVMWith(priority Priority) bool {
	for i := range h.VMs {
		if h.VMs[i].Policy.Priority == priority {
			return true
		}
	}
	return false
}

// findExtraLoss returns risk.Host.ExtraLoss, if the VMs lose in proportion to their demand. arriving may be nil.
func (h *Host) findExtraLoss(arriving *Need) float64 {
	arrivesHigh := arriving != nil && arriving.Priority == PriorityHigh
	if !arrivesHigh && !h.hasVMWith(PriorityHigh) {
		return 0
	}

	var high, all float64
	if arrivesHigh {
		high = arriving.CPU.Peak[0]
		all = high
	}
	for i := range h.VMs {
		vm := &h.VMs[i]
		cores := max(finiteOrZero(vm.CPU.Peak[0]), vm.Observed.CPU.usualDemand())
		if !vm.hasLowPriority() {
			all += cores
		}
		if vm.Policy.Priority == PriorityHigh {
			high += cores
		}
	}
	return highExtraLoss * shareOf(high, all)
}

// countedCPU is the CPU demand with which a VM of low priority counts on its host.
type countedCPU struct {
	scenarios *Profile
	usual     Cores // for HostUse
}

// cpuSharing is the work of counting the guests with low priority on one host.
type cpuSharing struct {
	h          Host
	at         time.Time
	neighbours risk.Neighbours
	// running is the present demand of the neighbours that run here, and loss what they are seen to lack.
	running, loss float64
	vms           []*VM
	needs         []*Need
	yielding      []risk.Yielding // for vms, and then for needs
}

// WithLowPriority returns the host on which each VM with low priority counts with the CPU that its weight keeps from
// its neighbours. Call it on the result of WithAssumedDemand.
func (h Host) WithLowPriority() Host { return h.countLowPriority(nil, false) }

// countLowPriority is WithLowPriority with an arriving VM, which may be nil, and which it changes likewise. With isForRisk
// the loss of the neighbours counts that weights do not prevent. Like Thresholds, that never refuses a drain or a failover.
func (h Host) countLowPriority(arriving *Need, isForRisk bool) Host {
	isLow := func(n *Need) bool { return n != nil && n.Priority == PriorityLow }
	if !h.hasVMWith(PriorityLow) && !isLow(arriving) && !slices.ContainsFunc(h.pendingNeeds(), isLow) {
		return h
	}

	h.VMs, h.Leases, h.Incoming, h.Held = slices.Clone(h.VMs), slices.Clone(h.Leases), slices.Clone(h.Incoming), slices.Clone(h.Held)
	needs := h.pendingNeeds()
	if arriving != nil {
		needs = append(needs, arriving)
	}

	s := &cpuSharing{h: h, at: h.findEndOfHistory(needs)}
	s.addVMs()
	s.addNeeds(needs)
	s.weighYielding()
	s.assignUsualDemand()
	if isForRisk {
		host := h.emptyRiskHost()
		host.AddSiblingLoss(s.yielding, &s.neighbours)
		host.AddMeasuredLoss(s.yielding, s.running, s.loss)
	}
	s.assignScenarios()
	return h
}

// findEndOfHistory returns the latest time that the history of a VM or a need reaches.
func (h *Host) findEndOfHistory(needs []*Need) (end time.Time) {
	extend := func(until time.Time) {
		if until.After(end) {
			end = until
		}
	}

	for i := range h.VMs {
		extend(h.VMs[i].Observed.CPU.PastUntil)
	}
	for _, n := range needs {
		if n.Profile != nil {
			extend(n.Profile.at)
		}
	}
	return end
}

func (s *cpuSharing) findWholeCPU(vm *VM) risk.Series {
	return vm.scenarios(s.at, s.h.Lookahead)[units.CPU]
}

func (s *cpuSharing) addVMs() {
	for i := range s.h.VMs {
		vm := &s.h.VMs[i]
		vm.counted = nil
		switch {
		case s.h.IsArriving(vm.ID):
		case vm.hasLowPriority():
			s.vms = append(s.vms, vm)
		case !vm.causesNoMigrations():
			s.addNeighbour(vm)
		}
	}
}

func (s *cpuSharing) addNeighbour(vm *VM) {
	cpu := s.findWholeCPU(vm)
	s.running += float64(cpu.Ahead[risk.Present])
	if slices.Contains(s.h.Outgoing, vm.ID) {
		return
	}

	s.neighbours.Add(&cpu, boundCPUWeight(vm.CPUWeight))
	if vm.isSlowed() {
		s.loss += finiteOrZero(float64(vm.NowUnserved))
	}
}

func (s *cpuSharing) addNeeds(needs []*Need) {
	for _, n := range needs {
		if n.Priority == PriorityLow {
			s.needs = append(s.needs, n)
			continue
		}

		demand := n.Scenarios(s.at)
		s.neighbours.Add(&demand[units.CPU], n.FindCPUWeight())
	}
}

func (s *cpuSharing) weighYielding() {
	for _, vm := range s.vms {
		s.yielding = append(s.yielding, risk.NewYielding(s.findWholeCPU(vm), boundCPUWeight(vm.CPUWeight), &s.neighbours))
	}
	for _, n := range s.needs {
		s.yielding = append(s.yielding, risk.NewYielding(n.Scenarios(s.at)[units.CPU], n.FindCPUWeight(), &s.neighbours))
	}
}

func (s *cpuSharing) assignUsualDemand() {
	for i, vm := range s.vms {
		counted := Observed{Past: s.yielding[i].Counted().History}
		vm.counted = &countedCPU{usual: Cores(counted.usualDemand())}
	}
}

func (s *cpuSharing) assignScenarios() {
	for i, vm := range s.vms {
		vm.counted.scenarios = NewProfile(s.at, risk.Demand{units.CPU: s.yielding[i].Counted()})
	}
	for i, n := range s.needs {
		n.setCountedCPU(s.at, s.yielding[len(s.vms)+i].Counted())
	}
}

// setCountedCPU replaces the CPU demand of a need.
func (n *Need) setCountedCPU(at time.Time, cpu risk.Series) {
	counted := NewProfile(at, n.Scenarios(at))
	counted.demand[units.CPU] = cpu
	if n.Profile != nil {
		counted.payback = n.Profile.payback
	}

	n.Profile = counted
	n.CPU = n.CPU.cappedAt(counted.findSoonCPU())
	if n.Far != nil {
		n.Far = new(*n.Far)
		n.Far.CPU = counted.capDay(n.Far.CPU)
	}
}

// findSoonCPU returns the higher of the present demand and the near forecast.
func (p *Profile) findSoonCPU() float64 {
	return max(p.demand.At(units.CPU, risk.Present), p.demand.At(units.CPU, risk.Near))
}

// capDay limits each step of a far forecast of CPU to the profile's demand at that time.
func (p *Profile) capDay(day Demand) Demand {
	day = day.cappedAt(float64(risk.FindHighest(p.demand[units.CPU].Ahead)))
	day.Steps = slices.Clone(day.Steps)
	for i := range day.Steps {
		step := min(risk.FarSteps-1, max(0, int(time.Duration(i)*day.Step/predict.NextDayStep)))
		day.Steps[i] = Demand{Peak: day.Steps[i]}.cappedAt(p.demand.At(units.CPU, risk.FirstFar+step)).Peak
	}
	return day
}

// withWholeDemand returns the VM as a probe describes it.
func (vm *VM) withWholeDemand() *VM {
	if vm.counted == nil {
		return vm
	}

	whole := *vm
	whole.counted = nil
	return &whole
}

// countNowCPU returns the part of NowCPU that counts.
func (vm *VM) countNowCPU() float64 {
	cores := finiteOrZero(float64(vm.NowCPU))
	if vm.counted != nil {
		cores = min(cores, vm.counted.scenarios.findSoonCPU())
	}
	return cores
}

// arrivingAt returns the demand with which a candidate would count at a destination.
func (c *candidate) arrivingAt(dst *destination) *risk.Demand {
	if dst.counted == nil || len(c.vms) > 1 || !c.vms[0].hasLowPriority() {
		return &c.arriving
	}

	arriving := c.arriving
	arriving[units.CPU] = dst.counted[units.CPU]
	return &arriving
}

// listYielding lists the VMs of which only a part of the present demand counts.
func (h *Host) listYielding() (out []string) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		if counted := vm.countNowCPU(); vm.counted != nil && float64(vm.NowCPU)-counted > calmCores {
			out = append(out, fmt.Sprintf("%s (%.2f of %.2f cores)", vm.displayName(), counted, vm.NowCPU))
		}
	}
	return out
}

// describeYielding says why a host stays although its VMs fill its CPUs; empty: that is not so.
func (in *Inputs) describeYielding() string {
	if in.NowDemand <= risk.Begins*in.Usable.CPU {
		return ""
	}
	return prefixed("; VMs with low priority count only as far as they slow others: ", strings.Join(in.LowPriority, ", "))
}

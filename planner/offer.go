package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// Offer is the answer to a probe. It does not bind. Leases and incoming VMs count as if
// they ran there already.
type Offer struct {
	Host HostID `json:"host"`
	Name string `json:"name"`
	// At is a time by the destination's clock. It is for records only.
	At time.Time `json:"at"`
	// Age is set by the receiver, by its own clock, before each use.
	Age time.Duration `json:"age_ns"`
	// RTT is set by the receiver if it is known.
	RTT      time.Duration `json:"rtt_ns"`
	RTTKnown bool          `json:"rtt_known"`

	Usable Capacity `json:"usable"`
	// CoreSpeed is that of the cores in which Usable, CPU and Far are, as Host.CoreSpeed.
	CoreSpeed  float64 `json:"core_speed,omitempty"`
	MemoryFree MiB     `json:"memory_free_mib"`
	// CPU is the joint demand at the destination without the VM.
	CPU Demand `json:"cpu"`
	// Disk and Network are the joint traffic at the destination, if TrafficLimits has a
	// limit. Mem is the joint demand for memory, if the destination overcommits it.
	TrafficLimits Traffic `json:"traffic_limits,omitzero"`
	Mem           *Demand `json:"mem,omitempty"`
	Disk          *Demand `json:"disk,omitempty"`
	Network       *Demand `json:"network,omitempty"`
	// Far is the joint demand of the next day; nil: it is not known.
	Far *FarDemand `json:"far,omitempty"`
	// P90After is the forecast p90 of the peak with the VM, as a share of Usable.CPU.
	P90After float64 `json:"p90_after"`
	Leases   int     `json:"leases"`
	Incoming int     `json:"incoming"`
	// Partners are the VM's traffic partners that run there.
	Partners []string `json:"partners,omitempty"`
	// PreferenceScore counts the VMs there that this one should run near to, less those
	// that it should run apart from.
	PreferenceScore int `json:"preference_score,omitempty"`
	// Refusals is empty if the destination can take the VM.
	Refusals []Refusal `json:"refusals,omitempty"`
}

// NeedOf returns what a VM requires of a destination. An unmeasured VM, which only a
// drain moves, requires a core for each virtual CPU.
func NeedOf(vm VM, src Host) Need {
	n := nearNeedOf(&vm, &src)
	n.Far = vm.farDemand()
	return n
}

// nearNeedOf returns NeedOf without the next day. That takes long to work out, and only
// the destination must know it.
func nearNeedOf(vm *VM, src *Host) Need {
	n := Need{
		VM: vm.ID, Name: vm.Name, From: src.ID, VCPUs: vm.VCPUs, Memory: vm.Memory, CoreSpeed: src.CoreSpeed,
		CPUModel: vm.CPUModel, MachineType: vm.MachineType, HugePageKiB: vm.HugePageKiB, Pools: vm.Pools, Networks: vm.Networks, Disks: vm.Disks, Hardware: vm.Hardware, Placement: vm.Placement,
		Pin: vm.Policy.Pin, AntiAffinity: vm.Policy.AntiAffinity, Partners: vm.Policy.Partners,
		PreferNear: vm.Policy.PreferNear, PreferApart: vm.Policy.PreferApart, Hosts: vm.Policy.Hosts,
		Drain: src.Draining,
	}
	n.CPU, _ = vm.requiredCPU()
	shared := vm.sharedDemand()
	n.Mem, n.Disk, n.Network = shared[sharedMemory], shared[sharedDisk], shared[sharedNetwork]
	return n
}

// requiredCPU returns the CPU demand that a destination must serve, and whether it is
// measured.
func (vm *VM) requiredCPU() (Demand, bool) {
	if vm.whyUnmeasured() != "" {
		return ConstantDemand(float64(min(Cores(vm.VCPUs), vm.maxCPU()))), false
	}
	return vm.cpuDemand(), true
}

// MakeOffer answers a probe: it says how much room host h has for the need, and why it
// cannot take the VM. Call it again with the present leases before a lease is granted: it
// may be granted if and only if Refusals is empty. A lease or copy of the same VM from the
// same source is ignored, so a repeated probe gets the same answer.
func MakeOffer(now time.Time, h Host, need Need, p Policy) Offer {
	h = h.withoutNeed(need).WithAssumedDemand()
	o := Offer{
		Host: h.ID, Name: h.Name, At: now, Usable: h.usableCapacity(), CoreSpeed: h.CoreSpeed,
		Leases: len(h.Leases), Incoming: len(h.Incoming), Partners: h.residentsNamed(need.Partners),
		PreferenceScore: h.preferenceScore(need.VM, need.Name, need.PreferNear, need.PreferApart),
	}
	if missing := h.missingData(); len(missing) > 0 { // without data, other reasons would be guesses
		o.Refusals = []Refusal{refuse(RefuseMissingData, "data of %s is missing: %s", h.displayName(), missing[0])}
		return o
	}
	o.Refusals = h.constraintRefusals(&need, p)
	if why := need.whyInvalid(); why != "" || !(need.Memory > 0) {
		o.Refusals = append(o.Refusals, refuse(RefuseMissingData, "the probe is malformed: %s", cmp.Or(why, "no memory size")))
		return o
	}
	memory := h.memoryFreeFor(&need, p.SlotProbability)
	h = h.withoutVM(need.MakesRoomFor)
	g := h.forecastGrid()
	if g.n == 0 {
		g = timeGrid{need.CPU.Step, len(need.CPU.Steps)}
	}
	l := h.cpuLoad(g)
	o.CPU = l.toDemand()
	o.TrafficLimits = h.TrafficLimits
	s := h.resourceLoads(g)
	o.Mem, o.Disk, o.Network = s.demandFor(sharedMemory), s.demandFor(sharedDisk), s.demandFor(sharedNetwork)
	o.Far = h.farDemand()
	o.MemoryFree = memory
	o.P90After = p90ShareAfter(&o, &need.CPU)
	l.add(&need.CPU) // more precise than adding to the quantiles in o.CPU
	o.Refusals = append(o.Refusals, capacityRefusals(&o, &need, p, l.highestMean()/float64(o.Usable.CPU))...)
	return o
}

// whyInvalid says what is wrong with a need from another host; empty: nothing.
func (n *Need) whyInvalid() string {
	return cmp.Or(whyAnyInvalid(n.sharedDemand()), n.CPU.whyInvalid(), n.Far.whyInvalid())
}

// withoutVM returns the host without one of its VMs.
func (h Host) withoutVM(vm VMID) Host {
	if vm != "" {
		h.VMs = slices.DeleteFunc(slices.Clone(h.VMs), func(x VM) bool { return x.ID == vm })
	}
	return h
}

// withoutNeed returns the host without the leases and copies of that VM.
func (h Host) withoutNeed(need Need) Host {
	same := func(n *Need) bool { return n.VM == need.VM && n.From == need.From }
	h.Leases = slices.DeleteFunc(slices.Clone(h.Leases), func(l Lease) bool { return same(&l.Need) })
	h.Incoming = slices.DeleteFunc(slices.Clone(h.Incoming), func(in Incoming) bool { return same(&in.Need) })
	return h.withoutVM(need.VM)
}

// whyInvalid says what is wrong with an offer from another host; empty: nothing.
func (o *Offer) whyInvalid() string {
	switch {
	case o.Host == "":
		return "it names no host"
	case !(o.Usable.CPU > 0) || math.IsInf(float64(o.Usable.CPU), 0):
		return "it has no CPU capacity"
	}
	return cmp.Or(whyAnyInvalid(o.sharedDemand()), o.CPU.whyInvalid(), o.Far.whyInvalid())
}

// p90ShareAfter is the p90 of the destination's peak with the VM, as a share of its
// usable cores.
func p90ShareAfter(o *Offer, vm *Demand) float64 {
	after := loadWithVM(o, vm)
	return p90(after.peakQuantiles()) / float64(o.Usable.CPU)
}

// meanShareAfter is the highest mean of any step at the destination with the VM, as a
// share of its usable cores.
func meanShareAfter(o *Offer, vm *Demand) float64 {
	return loadWithVM(o, vm).highestMean() / float64(o.Usable.CPU)
}

// highestMean is the highest mean of any step, cores.
func (l *load) highestMean() float64 {
	if l.grid.n == 0 {
		q := l.peakQuantiles()
		return mean(&q)
	}
	top := 0.0
	for h := range l.steps {
		q := l.steps[h].quantiles(l.rho)
		top = max(top, mean(&q))
	}
	return top
}

// loadWithVM is the CPU demand at the destination with the VM.
func loadWithVM(o *Offer, vm *Demand) *load {
	l := offerLoad(o, vm)
	l.add(vm)
	return l
}

// offerLoad is the CPU demand at the destination without the VM, on the VM's grid if it
// has one.
func offerLoad(o *Offer, vm *Demand) *load {
	g := timeGrid{vm.Step, len(vm.Steps)}
	if g.n == 0 {
		g = timeGrid{o.CPU.Step, len(o.CPU.Steps)}
	}
	l := newLoad(g)
	l.add(&o.CPU)
	return l
}

// capacityRefusals checks whether the destination has enough cores, memory and traffic
// left. load is the share of its usable cores that is expected to be in use with the VM.
func capacityRefusals(o *Offer, need *Need, p Policy, load float64) []Refusal {
	var out []Refusal
	limit := loadLimit(need, &p)
	// The negation refuses a NaN too.
	if !(load <= limit) {
		out = append(out, refuse(RefuseCPU, "would have a load of %.0f %% of %.2f cores; the limit is %.0f %%", 100*load, o.Usable.CPU, 100*limit))
	}
	if !(need.Memory <= o.MemoryFree) {
		kind := "memory"
		if need.HugePageKiB > 0 {
			kind = fmt.Sprintf("memory in pages of %d KiB", need.HugePageKiB)
		}
		out = append(out, refuse(RefuseMemory, "needs %.0f MiB of %s, %.0f MiB are free", need.Memory, kind, max(0, o.MemoryFree)))
	}
	return append(out, trafficRefusals(o, need, &p)...)
}

// loadLimit is the load up to which the VM may fill a destination: Policy.Low, or
// Policy.High for a drain. If the source has a higher load, it is that one: on a cluster
// without room, a move can still end half of the contention.
func loadLimit(need *Need, p *Policy) float64 {
	limit := p.Low
	if need.Drain {
		limit = p.High
	}
	if need.SourceLoad > limit && !math.IsInf(need.SourceLoad, 0) {
		return need.SourceLoad
	}
	return limit
}

// constraintRefusals lists the reasons against the need that do not depend on load.
func (h *Host) constraintRefusals(need *Need, p Policy) []Refusal {
	var out []Refusal
	if need.From == h.ID {
		out = append(out, refuse(RefuseSameHost, "%s runs here already", need.displayName()))
	}
	if h.Draining {
		out = append(out, refuse(RefuseDraining, "%s is being drained", h.displayName()))
	}
	if h.Paused != "" && !need.Operator {
		out = append(out, refuse(RefusePaused, "no migration may begin: %s", h.Paused))
	}
	if h.HealthScore > 0 {
		out = append(out, refuse(RefuseUnhealthy, "%s answers its peers too late (health score %d, must be 0)", h.displayName(), h.HealthScore))
	}
	out = append(out, compatibilityRefusals(need.CPUModel, h.CPUModel, need.Pools, h.Pools, need.Networks, h.Networks, true)...)
	if m := need.MachineType; m != "" && !slices.Contains(h.MachineTypes, m) {
		out = append(out, refuse(RefuseMachineType, "needs machine type %s, which the host's QEMU does not have", m))
	}
	out = append(out, need.problemRefusals(RefuseDisk, need.DiskProblems)...)
	out = append(out, need.problemRefusals(RefuseHardware, need.HardwareProblems)...)
	out = append(out, h.numaRefusals(need)...)
	if r := pinRefusal(need.Pin, h.ID, h.Name); r != nil {
		out = append(out, *r)
	}
	if r := hostRuleRefusal(need.Hosts, h.ID, h.Name); r != nil {
		out = append(out, *r)
	}
	if other := h.antiAffinityConflict(need); other != "" {
		out = append(out, refuse(RefuseAntiAffinity, "must not share a host with %s", other))
	}
	if n := h.Arriving(); n >= p.MaxIncoming {
		out = append(out, refuse(RefuseConcurrency, "already receives VMs (%d); the limit is %d", n, p.MaxIncoming))
	}
	return out
}

func (n *Need) displayName() string { return cmp.Or(n.Name, string(n.VM)) }

package planner

import (
	"cmp"
	"math"
	"slices"
	"time"

	"headroom/internal/blocker"
	"headroom/internal/units"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// Offer is the answer to a probe. It does not bind. Leases and incoming VMs count as if
// they ran there already.
type Offer struct {
	Host HostID `json:"host"`
	Name string `json:"name"`
	Zone string `json:"zone,omitempty"`
	// Unchecked says what the agent could not check of the VM's storage and networks.
	Unchecked []string `json:"unchecked,omitempty"`
	// KnownAttempt is the last attempt to migrate the VM to this host. The next one must exceed it.
	KnownAttempt Attempt `json:"known_attempt,omitempty"`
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
	// MemoryFreeAboveCeiling is what MemoryFree would be without the automatic ceiling; 0: that is not what limits it.
	MemoryFreeAboveCeiling MiB `json:"memory_free_above_ceiling_mib,omitempty"`
	// OwnCoreSpeed is that of the host's own cores; 0: it is not known.
	OwnCoreSpeed float64 `json:"own_core_speed,omitempty"`
	// MergedMemory is as in Host.
	MergedMemory MiB `json:"merged_memory_mib,omitempty"`
	// Use is how full it is.
	Use *HostUse `json:"use,omitempty"`
	// BalanceQuiet is the current or the next period in which it takes no VMs for automatic load balancing.
	BalanceQuiet blocker.QuietPeriod `json:"balance_quiet,omitzero"`
	// Foretold answers Need.OlderLoad.
	Foretold Foretold `json:"foretold,omitzero"`
	// CPU is the joint demand at the destination without the VM.
	CPU Demand `json:"cpu"`
	// Disk and Network are the joint traffic at the destination, if TrafficLimits has a
	// limit. Mem is the joint demand for memory, if the destination overcommits it.
	TrafficLimits Traffic `json:"traffic_limits,omitzero"`
	Mem           *Demand `json:"mem,omitempty"`
	Disk          *Demand `json:"disk,omitempty"`
	Network       *Demand `json:"network,omitempty"`
	// Thresholds are as in Host. A resource with a threshold has its joint demand too.
	Thresholds Thresholds `json:"thresholds,omitzero"`
	// Channels and DiskCopySpeed are as in Host. Profile has the demand for each channel.
	Channels      Channels       `json:"channels,omitzero"`
	DiskCopySpeed BytesPerSecond `json:"disk_copy_bytes_per_s,omitempty"`
	// Storage is as in Host. The offer has it for a migration that needs a gain.
	Storage []StorageSpace `json:"storage,omitempty"`
	// Profile is the joint demand in all scenarios. If the probe had neither a profile nor routes, the offer has Far
	// instead: the joint demand of the next day, if it is known.
	Profile *Profile   `json:"profile,omitempty"`
	Far     *FarDemand `json:"far,omitempty"`
	// Counted is the CPU demand with which a VM of low priority counts there; nil: all of it does.
	Counted *Profile `json:"counted,omitempty"`
	// IdleCores are those that no guest asks for. Only a VM with low priority is told.
	IdleCores Cores `json:"idle_cores,omitempty"`
	// UncountedCores is the present demand of its VMs with low priority that Profile leaves out.
	UncountedCores Cores `json:"uncounted_cores,omitempty"`
	// ExtraLoss is by which share contention counts more there, because of VMs with high priority.
	ExtraLoss float64 `json:"extra_loss,omitempty"`
	// CPUs is as in Host; 0: not known.
	CPUs int `json:"cpus,omitempty"`
	// Companions counts the VMs there that this one must stay with.
	Companions int `json:"companions,omitempty"`
	// P90After is the forecast p90 of the peak with the VM, as a share of Usable.CPU.
	P90After float64 `json:"p90_after"`
	Leases   int     `json:"leases"`
	Incoming int     `json:"incoming"`
	// Partners are the VM's traffic partners that run there.
	Partners []string `json:"partners,omitempty"`
	// PreferenceScore counts the VMs there that this one should run near to, less those
	// that it should run apart from.
	PreferenceScore int `json:"preference_score,omitempty"`
	// OffConflict says which guest that is off must not share the host or its zone with the VM; empty: none.
	OffConflict string `json:"off_conflict,omitempty"`
	// Refusals is empty if the destination can take the VM.
	Refusals []Refusal `json:"refusals,omitempty"`
}

// NeedOf returns what a VM requires of a destination. An unmeasured VM, which only a
// drain moves, requires a core for each virtual CPU.
func NeedOf(vm VM, src Host) Need {
	n := nearNeedOf(&vm, &src)
	if vm.Method == MethodLive {
		n.Far = vm.farDemand()
	}
	return n
}

// nearNeedOf returns NeedOf without the next day. That takes long to work out, and only
// the destination must know it.
func nearNeedOf(vm *VM, src *Host) Need {
	vm = vm.withWholeDemand()
	n := Need{
		VM:           vm.ID,
		Name:         vm.Name,
		Alias:        vm.Alias,
		From:         src.ID,
		VCPUs:        vm.VCPUs,
		Memory:       vm.Memory,
		CoreSpeed:    src.CoreSpeed,
		Requirements: vm.Requirements,
		Rules:        vm.Policy.Rules,
		CPULimit:     vm.CPULimit,
		CPUWeight:    vm.CPUWeight,
		UsualHours:   vm.UsualHours,
		Place:        vm.Place,
		Drain:        src.Draining,
		Forced:       src.Draining && src.Drain.Forced,
		Home:         vm.homeAfterMigration(src),
		Maintenances: vm.History.Maintenances,
	}

	n.CPU, _ = vm.requiredCPU()
	if need := src.findMemoryNeed(vm); need < vm.Memory && !vm.GrowsWhenCopied {
		n.Occupied = need
	}
	if src.Draining {
		n.StaysFor = src.Drain.Lasts
	}
	if src.Draining && src.Drain.Overcommit {
		n.Overcommit = OvercommitAnywhere
	}
	d := vm.wholeDemandsIn(new([units.Resources]Demand))
	n.Mem, n.Disk, n.Network = d[units.Memory], d[units.Disk], d[units.Network]
	if vm.GrowsWhenCopied && n.Mem != nil {
		n.Mem = new(ConstantDemand(float64(vm.Memory)))
	}
	n.Method, n.SourceDiskThreshold = vm.Method, src.Thresholds.Disk
	n.Routes = vm.Routes.withSourceLimits(src.Channels.Disk)
	if src.drainCause() == CauseDrain {
		n.AllowAnyTraffic()
	}
	if n.Method != MethodLive {
		return n.withoutLiveState()
	}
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
	h.MemoryPressure = h.MemoryPressure || need.RelievesMemory && h.HasNoCeiling // so that its own shortage has a risk
	h = h.withoutNeed(need).withPromisedVM(now, &need).withAssumedDisks(&need).WithAssumedDemand()
	h.Capacity.CPU += h.IsolatedCoresFor(&need)
	o := Offer{
		Host: h.ID, Name: h.Name, Zone: h.Zone, At: now, Usable: h.usableCapacity(), CoreSpeed: h.CoreSpeed,
		Leases: len(h.Leases), Incoming: len(h.Incoming),
		CPUs: cmp.Or(h.CPUs, int(math.Ceil(finiteOrZero(float64(h.Capacity.CPU))))), Companions: h.countCompanions(&need),
	}
	o.OffConflict = cmp.Or(need.DescribeOffConflict(h.OffGuests), need.DescribeOffZoneRival(need.OffZoneRival))
	o.PreferenceScore, o.Partners = h.scoreNeighbours(need.asRuled())
	if missing := h.missingData(); len(missing) > 0 { // without data, other reasons would be guesses
		o.Refusals = []Refusal{refuse(RefuseMissingData, "data of %s is missing: %s", h.displayName(), missing[0])}
		return o
	}
	o.Refusals = slices.Concat(h.Refusals(&need, p), h.swapRefusals(&need), h.refuseWhileStarting(&need))
	if need.Method != MethodLive {
		return h.completeOfflineOffer(o, &need)
	}
	if why := whyAnyInvalid(need.demands(), need.Far); why != "" || !(need.Memory > 0) {
		o.Refusals = append(o.Refusals, refuse(RefuseMissingData, "the probe is malformed: %s", cmp.Or(why, "no memory size")))
		return o
	}
	o.MemoryFree, o.TrafficLimits = h.freeMemoryFor(&need), h.TrafficLimits
	o.MemoryFreeAboveCeiling = h.findFreeAboveCeiling(&need)
	o.Refusals = append(o.Refusals, h.memoryRefusals(&need, now)...)
	o.OwnCoreSpeed, o.Thresholds, o.DiskCopySpeed = h.CoreSpeed, h.Thresholds, h.DiskCopySpeed
	hasProfile := need.Profile != nil
	h = h.offerLowPriority(&o, &need, now)

	o.Use, o.MergedMemory = h.useAt(now, &p), h.MergedMemory
	o.BalanceQuiet = p.FindQuietPeriods(now).Balancing
	o.Foretold = h.foretellArrival(&need, now)
	h = h.withoutVM(need.MakesRoomFor)
	loads := h.resourceLoads(cmp.Or(h.forecastGrid(), need.CPU.timeGrid()))
	d := loads.demands()
	o.CPU, o.Mem, o.Disk, o.Network = *d[units.CPU], d[units.Memory], d[units.Disk], d[units.Network]
	o.P90After = p90ShareAfter(&o, &need.CPU)
	// Without a gain to compare with, only a limit keeps the host from being overfilled.
	noGain := need.Drain || !hasProfile
	if noGain || p.wishes().low > 0 {
		o.Refusals = append(o.Refusals, loadRefusals(&o, &need, &p, loads.loads[units.CPU])...)
	}
	if !need.Drain {
		o.Refusals = append(o.Refusals, h.pinningRefusals(&need)...)
		o.Storage = h.Storage
	}
	if !hasProfile && need.Routes.Disk == nil && need.Routes.Network == nil {
		o.Far = h.farDemand()
		return o
	}
	host := h.wholeRiskHost(now)
	host.ExtraLoss = h.findExtraLoss(&need)
	o.Profile, o.ExtraLoss = &Profile{at: now, demand: host.Demand}, host.ExtraLoss
	o.Channels = h.Channels
	if !noGain && len(o.Refusals) == 0 {
		host.Payback = need.Profile.payback // with its own, a quiet host would refuse to relieve an overloaded one
		o.Refusals = riskRefusals(&host, &need, now)
	}
	if len(o.Refusals) == 0 {
		o.Refusals = h.refuseFreshPeak(&host, &need)
	}
	return o
}

// offerLowPriority is countLowPriority, and adds to an offer what concerns VMs with low priority.
func (h Host) offerLowPriority(o *Offer, need *Need, now time.Time) Host {
	if need.Priority == PriorityLow {
		o.IdleCores = max(0, h.findIdleCores(risk.Begins))
	}
	h = h.countLowPriority(need, !need.Drain)
	o.UncountedCores = h.sumUncountedCPU()
	if need.Priority == PriorityLow {
		o.Counted = NewProfile(now, risk.Demand{units.CPU: need.Scenarios(now)[units.CPU]})
	}

	return h
}

// riskRefusals refuses a VM that adds more risk here than its source gains. The source weighs the
// same, but only the destination knows the leases that it has given since its offer.
func riskRefusals(host *risk.Host, need *Need, now time.Time) []Refusal {
	d := need.Scenarios(now)
	added, kind := host.Added(&d), RefuseCPU
	if added.Total == 0 || added.Total <= float64(need.Gain) {
		return nil
	}
	if added.NonCPU > added.Total/2 {
		kind = RefuseTraffic
	}
	return []Refusal{refuse(kind, "would get a risk of %.2f core-seconds, and the migration gains %.2f at the source", added.Total, need.Gain)}
}

// withoutVM returns the host without one of its VMs.
func (h Host) withoutVM(vm VMID) Host {
	if h.indexOfVM(vm) >= 0 {
		h.VMs = slices.DeleteFunc(slices.Clone(h.VMs), func(x VM) bool { return x.ID == vm })
	}
	return h
}

// withoutNeed returns the host without the leases and copies of that VM, and without the room that is held for it.
func (h Host) withoutNeed(need Need) Host {
	same := func(n *Need) bool { return n.VM == need.VM && n.From == need.From }
	h.Leases = slices.DeleteFunc(slices.Clone(h.Leases), func(l Lease) bool { return same(&l.Need) })
	h.Incoming = slices.DeleteFunc(slices.Clone(h.Incoming), func(in Incoming) bool { return same(&in.Need) })
	h.Held = slices.DeleteFunc(slices.Clone(h.Held), func(n Need) bool { return same(&n) })
	if need.Place != nil { // the host may have a second definition of the guest
		h.OffGuests = slices.DeleteFunc(slices.Clone(h.OffGuests), func(g longterm.OffGuest) bool { return VMID(g.ID) == need.VM })
	}
	return h.withoutVM(need.VM)
}

// whyInvalid says what is wrong with an offer from another host; empty: nothing.
func (o *Offer) whyInvalid() string {
	switch {
	case o.Host == "":
		return "it names no host"
	case !(o.Usable.CPU > 0) || o.Usable.CPU > maxScenario:
		return "it has no CPU capacity"
	}
	return whyAnyInvalid(o.demands(), o.Far)
}

// p90ShareAfter is the p90 of the destination's peak with the VM, as a share of its
// usable cores.
func p90ShareAfter(o *Offer, vm *Demand) float64 {
	return p90(sumOf(&o.CPU, vm).Peak()) / float64(o.Usable.CPU)
}

// sumOf is the demand at a destination with a VM, on the VM's grid if it has one.
func sumOf(there, vm *Demand) *load {
	l := newLoad(cmp.Or(vm.timeGrid(), there.timeGrid()))
	l.add(there)
	l.add(vm)
	return l
}

// slightTraffic is the share of a limit below which a VM's traffic is ignored.
const slightTraffic = 0.01

// loadRefusals checks whether the VM would fill its destination beyond Policy.High, or Policy.Low for its cores unless
// the move is a drain. It may always get as full as the source. The destination itself passes its cores' load,
// which is more precise than the quantiles in the offer.
func loadRefusals(o *Offer, need *Need, p *Policy, cores *load) (out []Refusal) {
	there, vm := o.demands(), need.demands()
	sourceLoad := [units.Resources]float64{need.SourceLoad, 0, need.SourceDiskLoad, need.SourceNetworkLoad}
	for r, limit := range o.hardLimits() {
		r, most := units.Resource(r), p.High
		if limit == 0 || r == units.Memory || vm[r] == nil || r != units.CPU && sumOf(&Demand{}, vm[r]).highestMean() <= slightTraffic*limit {
			continue
		}
		if r == units.CPU && !need.Drain {
			most = p.Low
		}
		most = max(most, finiteOrZero(sourceLoad[r]))
		own := *vm[r]
		if r != units.CPU { // traffic above the whole limit would be refused everywhere
			own = own.cappedAt(limit)
		}
		after := sumOf(cmp.Or(there[r], &Demand{}), &own)
		if r == units.CPU && cores != nil {
			after = cores.withSigned(&own, 1)
		}
		switch level := after.highestMean() / limit; {
		case level <= most:
		case r == units.CPU:
			out = append(
				out,
				refuse(RefuseCPU, "would have a load of %s of %.2f cores; the limit is %s", units.FormatPercent(level), limit, units.FormatPercent(most)),
			)
		default:
			out = append(out, refuse(RefuseTraffic, "would have a %s load of %s of %s; the limit is %s",
				r, units.FormatPercent(level), units.FormatRate(limit), units.FormatPercent(most)))
		}
	}
	return out
}

// Refusals lists the reasons against the need that do not depend on load.
func (h *Host) Refusals(need *Need, p Policy) []Refusal {
	if from := need.Hardware.Platform; from != "" && h.Platform != "" && from != h.Platform {
		return []Refusal{refuse(RefuseHardware, "runs under %.80s, and %s under %s", from, h.displayName(), h.Platform)}
	}
	var out refusalList
	out.addIf(need.From == h.ID, RefuseSameHost, "%s runs here already", need.displayName())
	out.addIf(h.Draining, RefuseDraining, "%s is being drained", h.displayName())
	out.addIf(h.Paused != "" && !need.Operator, RefusePaused, "no migration may begin: %s", h.Paused)
	isReported := h.InMaintenance && len(need.HardwareProblems) > 0 // the driver refuses the VM for that too
	out.addIf(h.ArrivalsFail != "" && !need.Operator && !isReported, RefuseUnhealthy, "%s", h.ArrivalsFail)
	out.addIf(h.HealthScore > 0, RefuseUnhealthy, "%s responds to its peers too slowly (health score %d, must be 0)", h.displayName(), h.HealthScore)
	out = append(out, compatibilityRefusals(need.CPUModel, h.CPUModel, need.Pools, h.Pools, need.Networks, h.Networks, true)...)
	out.addIf(need.MachineType != "" && !slices.Contains(h.MachineTypes, need.MachineType),
		RefuseMachineType, "needs machine type %s, which the host's QEMU does not have", need.MachineType)
	out = append(out, need.problemRefusals(RefuseDisk, need.DiskProblems)...)
	if isReported { // a manager may close a host for seconds, which must not begin a long back-off
		out = append(out, need.problemRefusals(RefuseUnhealthy, need.HardwareProblems)...)
	} else {
		out = append(out, need.problemRefusals(RefuseHardware, need.HardwareProblems)...)
	}
	out = append(out, h.numaRefusals(need)...)
	out = append(out, hostRuleRefusals(need.Pin, need.Hosts, h.location())...)
	if !need.Forced {
		other := h.antiAffinityConflict(need)
		out.addIf(other != "", RefuseAntiAffinity, "must not share a host with %s", other)
		out = append(out, need.ZoneRefusals...)
	}
	arriving, limit := h.Arriving(), h.incomingLimit(need, &p)
	out.addIf(arriving >= limit, RefuseConcurrency, "is already receiving VMs (%d); the limit is %d", arriving, limit)
	return out
}

func (n *Need) displayName() string { return cmp.Or(n.Name, string(n.VM)) }

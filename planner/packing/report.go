package packing

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	"headroom/internal/ha"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// HostReport is what a host tells about its room. Hosts exchange it as JSON, in pages.
type HostReport struct {
	// The receiver sets these, whatever the host says.
	ID   planner.HostID `json:"-"`
	Name string         `json:"-"`
	Zone string         `json:"-"`
	// HasUnclearMemory means that what its VMs do not report as used counts as the host's own use. That follows
	// a VM to its next host.
	HasUnclearMemory bool `json:"-"`

	// Revision is only set for a survey, and Planning only if Query.Planning has asked for it.
	Revision Revision  `json:"revision,omitempty"`
	Planning *Planning `json:"-"`
	// IsDegraded means that the host lacks data, which Closed names. VMs are then the last known ones.
	IsDegraded bool `json:"degraded,omitempty"`

	// Closed is why the host takes no VM; empty: it takes them.
	Closed    string      `json:"closed,omitempty"`
	Limits    risk.Limits `json:"limits"`
	CoreSpeed float64     `json:"core_speed,omitempty"`
	CPUs      int         `json:"cpus,omitempty"`
	// Uplinks replace the limit of the network.
	Uplinks []risk.Channel `json:"uplinks,omitzero"`
	// Memory may be allocated in all. FreeMemory is what is left, by the size of its pages in KiB;
	// 0 stands for ordinary ones.
	Memory       planner.MiB         `json:"memory_mib"`
	FreeMemory   map[int]planner.MiB `json:"free_memory_mib"`
	Platform     string              `json:"platform,omitempty"`
	MachineTypes []string            `json:"machine_types,omitempty"`
	Pools        []string            `json:"pools,omitempty"`
	Networks     []string            `json:"networks,omitempty"`
	NUMANodes    []planner.NUMANode  `json:"numa_nodes,omitempty"`
	// Usable is Memory without overcommit.
	Usable planner.MiB `json:"usable_mib,omitempty"`
	// Unneeded is the ordinary memory beside the guests' needs. It is nil if the host has a ceiling.
	Unneeded *planner.MiB `json:"unneeded_mib,omitempty"`
	// BalloonTarget is as in planner.Host. BalloonLimit is the use at which balloons have made guests swap; 0: they have not.
	BalloonTarget planner.MiB `json:"balloon_target_mib,omitempty"`
	BalloonLimit  planner.MiB `json:"balloon_limit_mib,omitempty"`
	// Overcommit is nil unless the host has a ceiling above its memory.
	Overcommit *Overcommit `json:"overcommit,omitempty"`
	// RecurringMemory and Avoided are as in planner.Host.
	RecurringMemory planner.MiB `json:"recurring_memory_mib,omitempty"`
	Avoided         string      `json:"avoided,omitempty"`
	// Payback is the period over which its planner weighs migrations, beyond the ordinary scenarios.
	Payback time.Duration `json:"payback_ns,omitempty"`
	// Demand is that of all VMs, leases and holds together.
	Demand  *planner.Profile `json:"demand,omitempty"`
	Holds   []Reservation    `json:"holds,omitempty"`
	Sharing CPUSharing       `json:"sharing,omitzero"`
	// OlderLoad has the four weeks of CPU demand before those of Demand; nil: they count as the same.
	OlderLoad *longterm.Load `json:"older_load,omitempty"`
	// Expected are its holds for the drains of other hosts.
	Expected []Reservation `json:"expected,omitempty"`
	VMs      []VM          `json:"vms"` // sorted by ID
	// OffGuests are as in planner.Host, with the load of their last week.
	OffGuests longterm.OffGuests `json:"off_guests,omitempty"`

	// NewHostReport leaves the fields below empty, and VM.DrainStays too. They are for the agent to set.

	// Absence is its own drain; nil: none is under way or planned.
	Absence *Absence `json:"absence,omitempty"`
	// Containers names the guests that run and are not among VMs, and ShutOff those that are only defined.
	Containers []string `json:"containers,omitempty"`
	ShutOff    []string `json:"shut_off,omitempty"`
	// Incompatible has the VM.Fingerprint of each VM that a sleeping host cannot run.
	Incompatible []uint64 `json:"incompatible,omitempty"`
	// StaysOn is why the host must not be powered off even without its VMs; empty: no reason is known.
	StaysOn string `json:"stays_on,omitempty"`
	// SpareVoters is how many voters of its quorum, this one among them, may be off together; nil: it does not vote.
	SpareVoters *int `json:"spare_voters,omitempty"`
	// Votes are as in platform.HostInfo. The packing ignores them.
	Votes   ha.Votes `json:"votes,omitzero"`
	Machine Machine  `json:"machine,omitzero"`
	Power   *Power   `json:"power,omitempty"`
	// Node is as in platform.HostInfo.
	Node string `json:"node,omitempty"`
	// HA is nil if its platform has no guests under HA.
	HA *ha.Manager `json:"ha,omitempty"`
}

// Revision changes with the guests, rules, reservations and modes of a host, but not with its demand. 0 is none.
type Revision uint64

// VM is a VM in a Sheet.
type VM struct {
	// Need has no forecasts, and a Profile and an OlderLoad only if the profile was asked for.
	Need planner.Need `json:"need"`
	// Resident and HasAutoBalloon are as in planner.VM.
	Resident       planner.MiB `json:"resident_mib,omitempty"`
	HasAutoBalloon bool        `json:"has_auto_balloon,omitempty"`
	// Stays is why the VM cannot run on another host; empty: it can.
	Stays string `json:"stays,omitempty"`
	// DrainStays is why a drain would leave it where it is, and DrainWaits why it would for the moment.
	DrainStays string `json:"drain_stays,omitempty"`
	DrainWaits string `json:"drain_waits,omitempty"`
	// Home is the host that it has left in a drain, or its own if it has returned; empty: none is known.
	Home planner.HostID `json:"home,omitempty"`
	// MayStay is as in planner.Home. Binding is planner.VM.FindBinding, which only its own host's drain needs.
	MayStay bool   `json:"may_stay,omitempty"`
	Binding string `json:"-"`
	// Backup is as in planner.VM.
	Backup *guestspec.BackupCoverage `json:"backup,omitempty"`
	// HA is nil unless the platform restarts it after a failure. It is for the agent to set.
	HA *ha.Resource `json:"ha,omitempty"`
	// Configured is its size for that platform's scheduler, also if HA is nil. It is for the agent to set.
	Configured ha.Load `json:"configured,omitzero"`
	// Reference is as in platform.Domain, and Replicas are those that have any data. They are for the agent to set.
	Reference string              `json:"reference,omitempty"`
	Replicas  []guestspec.Replica `json:"replicas,omitempty"`
	// Volumes are only set in a Roster.
	Volumes guestspec.Volumes `json:"volumes,omitzero"`
	// IsHeldForTerraform is true if Terraform may recreate it on another host.
	IsHeldForTerraform bool `json:"held_for_terraform,omitempty"`
	// Devices is nil unless it was asked for.
	Devices *Devices `json:"devices,omitempty"`
	// Planned is only set on the way between two hosts.
	Planned *plannedVM `json:"planned,omitempty"`
	// Arrives says that the VM is still on another host.
	Arrives bool `json:"arrives,omitempty"`
	// Assumed says that its demand is not measured. Else Days is for how many whole days it is.
	Assumed bool `json:"assumed,omitempty"`
	Days    int  `json:"days,omitempty"`
}

// Devices is what only another host can compare with its own.
type Devices struct {
	CPUModel string           `json:"cpu_model,omitempty"`
	Hardware planner.Hardware `json:"hardware,omitzero"`
	Disks    []planner.Disk   `json:"disks,omitempty"`
}

// NewHostReport describes a host, which is a result of WithHolds.
func NewHostReport(h planner.Host, holds []Reservation, p planner.Policy, now time.Time) *HostReport {
	balloonLimit := h.Thresholds.Memory
	h.Thresholds = planner.Thresholds{} // they refuse nothing
	h.Channels = planner.Channels{Network: listCertainLimits(h.Channels.Network)}
	whole := h.WithAssumedDemand()
	h = whole.WithLowPriority()
	pending, demands := h.Scenarios(now)
	s := &HostReport{ID: h.ID, Name: h.Name, Zone: h.Zone, Closed: h.WhyClosed(), Limits: pending.Limits, CoreSpeed: h.CoreSpeed, CPUs: h.CPUs,
		Memory:   (h.Capacity.Memory - h.Reserve.Memory) * planner.MiB(max(1, h.MemoryOvercommit)),
		Platform: h.Platform, MachineTypes: h.MachineTypes, Pools: h.Pools, Networks: h.Networks, NUMANodes: h.NUMANodes}
	s.Uplinks = h.Channels.Network
	s.Avoided, s.RecurringMemory, s.Payback = h.Avoided, h.RecurringMemory, pending.Payback
	s.BalloonLimit = balloonLimit
	s.OffGuests = describeOffGuests(&h)
	s.addMemory(&h)
	s.closeIfExhausted(&h)
	for _, o := range holds {
		switch {
		case o.IsOver(&h, now):
		case o.Kind == ForDrain:
			s.Expected = append(s.Expected, o)
		default:
			s.Holds = append(s.Holds, o)
		}
	}
	for _, pages := range h.HugePages {
		s.FreeMemory[pages.SizeKiB] = h.FreeMemory(pages.SizeKiB, p)
	}
	load := pending.With(&risk.Demand{units.CPU: constantSeries(0)})
	for i, d := range demands {
		if d != nil {
			vm := s.describeVM(&h.VMs[i], *d, now)
			load.AddDemand(*vm.Need.Profile.Demand(), 1)
			s.VMs = append(s.VMs, vm)
		}
	}
	for _, l := range h.Leases {
		s.VMs = append(s.VMs, describeArrival(&l.Need, now))
	}
	for _, in := range h.Incoming {
		s.VMs = append(s.VMs, describeArrival(&in.Need, now))
	}
	for i := range s.Holds {
		if o := &s.Holds[i]; o.Kind == ForHost {
			load.Demand = o.weekOf(load.Demand, now)
		}
	}
	s.Demand = planner.NewProfile(now, load.Demand)
	slices.SortStableFunc(s.VMs, func(a, b VM) int { return cmp.Compare(a.Need.VM, b.Need.VM) })
	s.VMs = slices.CompactFunc(s.VMs, func(a, b VM) bool { return a.Need.VM == b.Need.VM })
	s.Sharing.ExtraLoss = pending.ExtraLoss
	s.addSharing(&whole, now)
	s.addOlderLoads(&h, now)
	return s
}

// listCertainLimits returns channels with their capacities as their limits. The result is never nil.
func listCertainLimits(channels []risk.Channel) []risk.Channel {
	out := make([]risk.Channel, len(channels))
	for i, c := range channels {
		out[i] = risk.Channel{Name: c.Name, Measure: c.Measure, Vias: c.Vias, Limit: c.Capacity}
	}
	return out
}

// newLoad returns the limits of the host with a demand.
func (s *HostReport) newLoad(d risk.Demand) risk.Host {
	return risk.Host{Limits: s.Limits, Channels: planner.Channels{Network: s.Uplinks}.ByResource(), ExtraLoss: s.Sharing.ExtraLoss, Demand: d}
}

// leastCores stands for no cores at all, since a limit of 0 means that there is no limit.
const leastCores = 0.01

// closeIfExhausted lets a host count as full whose own work and reserve leave nothing for VMs.
func (s *HostReport) closeIfExhausted(h *planner.Host) {
	if !h.Complete || s.Limits[units.CPU] >= leastCores && s.Memory > 0 {
		return
	}
	s.Closed = "the host's own processes and its reserve take all its cores"
	if s.Memory <= 0 {
		s.Closed = "the host's own processes and its reserve take all its memory"
	}
	s.Limits[units.CPU] = max(s.Limits[units.CPU], leastCores)
	s.Memory = max(s.Memory, 0)
}

func (s *HostReport) describeVM(vm *planner.VM, d risk.Demand, now time.Time) VM {
	out := VM{Need: RequirementsOf(vm), Stays: whyNoFailover(vm), Assumed: vm.Assumed != "" || vm.Suspended,
		Days: len(d[units.CPU].History) / daySteps, Home: vm.Home.FindDrained(), Devices: DevicesOf(vm), Backup: vm.Backup}
	out.MayStay = vm.Home.MayStay
	out.Resident, out.HasAutoBalloon = vm.Resident, vm.HasAutoBalloon
	out.IsHeldForTerraform = vm.Blockers.Has(blocker.Terraform)
	empty := s.newLoad(risk.Demand{})
	for r := units.Memory; r < units.Resources; r++ {
		if !empty.IsLimited(r) {
			d[r] = risk.Series{}
		}
	}
	d = fillWeek(d)
	for i := range s.Holds {
		if o := &s.Holds[i]; o.Kind == ForVM && o.Need.VM == vm.ID {
			d = o.weekOf(d, now)
		}
	}
	out.Need.Profile = planner.NewProfile(now, d)
	return out
}

// whyNoFailover replaces the remedy for local disks, which is about migrations.
func whyNoFailover(vm *planner.VM) string {
	blockers := vm.FindBlockers(blocker.Failover)
	if len(blockers) > 0 && blockers[0].Code == blocker.LocalDisks && !vm.Blockers.LacksOnlyReplica() {
		return blockers[0].WithRemedy("put it on shared or replicated storage").String()
	}

	return blockers.FormatFirst()
}

// describeArrival describes a VM that has a lease. A drain of this host has to move it on.
func describeArrival(n *planner.Need, now time.Time) VM {
	out := VM{Need: WithoutForecasts(n), Arrives: true, Assumed: true, Home: n.Home.FindDrained(),
		Devices: &Devices{CPUModel: n.CPUModel, Hardware: n.Hardware, Disks: n.Disks}}
	out.Need.Profile = planner.NewProfile(now, n.Scenarios(now))
	return out
}

// NewOfflineVM describes a shut-off guest, for the sheet from which its host plans a drain.
func NewOfflineVM(guest *planner.VM, now time.Time) VM {
	out := VM{Need: RequirementsOf(guest), Home: guest.Home.FindDrained(), Devices: DevicesOf(guest), Backup: guest.Backup}
	out.Devices.CPUModel = ""
	if place := guest.Place; place != nil {
		out.Need.UsualHours, out.Need.UsualMemory = &place.Hours, planner.MiB(place.MemoryMiB)
	}
	out.Need.Profile = planner.NewProfile(now, risk.Demand{units.CPU: constantSeries(0)})
	return out
}

// DevicesOf returns the devices of a VM.
func DevicesOf(vm *planner.VM) *Devices {
	return &Devices{CPUModel: vm.CPUModel, Hardware: vm.Hardware, Disks: vm.Disks}
}

// NeedWithDevices returns the VM's need as a host must know it to compare.
func (vm *VM) NeedWithDevices() planner.Need {
	n := WithoutForecasts(&vm.Need)
	if d := vm.Devices; d != nil {
		n.CPUModel, n.Hardware, n.Disks = d.CPUModel, d.Hardware, d.Disks
	}
	return n
}

// NewDrainHold returns the need and the cores of the hold that a drain asks for. The VM must have a profile.
func (vm *VM) NewDrainHold() Reservation {
	return Reservation{Need: WithoutForecasts(&vm.Need), Cores: soonDemand(vm.Need.Profile.Demand(), units.CPU)}
}

// RequirementsOf returns what a VM needs, without forecasts.
func RequirementsOf(vm *planner.VM) planner.Need {
	unmeasured := planner.VM{
		ID:           vm.ID,
		Name:         vm.Name,
		Alias:        vm.Alias,
		Method:       vm.Method,
		VCPUs:        vm.VCPUs,
		Memory:       vm.Memory,
		MemoryNeed:   vm.NeededMemory(),
		CPUWeight:    vm.CPUWeight,
		UsualHours:   vm.UsualHours,
		Requirements: vm.Requirements,
		Policy:       vm.Policy,
	}

	return WithoutForecasts(new(planner.NeedOf(unmeasured, planner.Host{})))
}

// maxRules is how many rules of one kind count, as in a VM's metadata.
const maxRules = 256

// WithoutForecasts returns the part of a need that says on which hosts a VM can start: its size, devices and rules.
// It leaves out what Devices has, and limits the lists and texts, which may come from another host.
func WithoutForecasts(n *planner.Need) planner.Need {
	out := planner.Need{
		VM:           n.VM,
		Name:         n.Name,
		Alias:        CutText(n.Alias, maxText),
		Method:       n.Method,
		VCPUs:        n.VCPUs,
		Memory:       n.Memory,
		Occupied:     n.Occupied,
		UsualHours:   n.UsualHours,
		CPUWeight:    n.CPUWeight,
		Requirements: n.Requirements,
		Rules:        n.Rules,
	}

	out.CPUModel = ""
	out.Disks = nil
	out.Hardware = planner.Hardware{Platform: n.Hardware.Platform}

	out.Priority = planner.Priority(CutText(string(n.Priority), maxText))
	out.Pools = names.First(n.Pools, maxRules)
	out.Networks = names.First(n.Networks, maxRules)
	out.Hosts = names.First(n.Hosts, maxRules)
	out.RuleLists().Update(func(list []string) []string { return names.First(list, maxRules) })

	return out
}

// AddSlot notes a slot that the host has granted since it made the sheet.
func (s *HostReport) AddSlot(o Reservation) {
	s.Holds = append(s.Holds, o)
	s.allocateMemory(&o.Need)
	s.Demand = planner.NewProfile(o.From, sumDemands(s.Demand.Demand(), &risk.Demand{units.CPU: constantSeries(o.Cores)}))
}

package planner

import (
	"time"

	"headroom/predict/longterm"
)

// Need is what a VM requires of a host. It travels in a probe and is kept in a
// lease.
type Need struct {
	VM      VMID    `json:"vm"`
	Name    string  `json:"name"`
	Alias   string  `json:"alias,omitempty"` // as in VM
	From    HostID  `json:"from"`
	Memory  MiB     `json:"memory_mib"`
	VCPUs   int     `json:"vcpus,omitempty"`
	CPU     Demand  `json:"cpu"`
	Mem     *Demand `json:"mem,omitempty"`
	Disk    *Demand `json:"disk,omitempty"`
	Network *Demand `json:"network,omitempty"`
	Routes  Routes  `json:"routes,omitzero"`
	// Occupied is VM.MemoryNeed, and stands for Mem in a need without forecasts; 0: the VM may occupy all its memory.
	Occupied   MiB             `json:"occupied_mib,omitempty"`
	Overcommit OvercommitScope `json:"overcommit,omitempty"`
	// OperatorRatio is how far the operator has overcommitted the source, or has allowed it; up to 1: not at all.
	OperatorRatio float64 `json:"operator_ratio,omitempty"`
	// RelievesMemory is true if the source runs out of memory.
	RelievesMemory bool `json:"relieves_memory,omitempty"`
	// Method is how the guest migrates. With MethodOffline, Memory and CPU are 0.
	Method Method `json:"method,omitempty"`
	// CoreSpeed is that of the cores in which CPU and Far are, as Host.CoreSpeed.
	CoreSpeed float64 `json:"core_speed,omitempty"`
	// UsualHours is as in VM. OlderLoad is that of its affinity group, and is only set if the migration may be optional.
	UsualHours *longterm.Hours `json:"usual_hours,omitempty"`
	OlderLoad  *longterm.Load  `json:"older_load,omitempty"`
	// StaysFor is how long its drain is expected to last; 0: it is of no drain, or of one without an end.
	StaysFor time.Duration `json:"stays_for_ns,omitempty"`
	// Place is as in VM. The destination must fit it, and keeps it.
	Place *longterm.OffGuest `json:"place,omitempty"`
	// UsualMemory is the size of a guest that is off, which it takes only in UsualHours. Only a packing sets it.
	UsualMemory MiB `json:"-"`
	// Far is the demand of the next day; nil: it is not known.
	Far *FarDemand `json:"far,omitempty"`
	// Profile is the demand in all scenarios.
	Profile *Profile `json:"profile,omitempty"`
	Requirements
	Rules
	// CPULimit and CPUWeight are as in VM.
	CPULimit  Cores   `json:"cpu_limit_cores,omitempty"`
	CPUWeight float64 `json:"cpu_weight,omitempty"`
	// Uncounted is set in a capacity report: the CPU demand of a VM with low priority that Profile leaves out.
	Uncounted *Profile `json:"uncounted,omitempty"`
	// SourceLoad is the highest demand that the source expects in any step, as a
	// share of its usable cores.
	SourceLoad float64 `json:"source_load,omitempty"`
	// SourceDiskLoad and SourceNetworkLoad are the same for its traffic.
	SourceDiskLoad    float64 `json:"source_disk_load,omitempty"`
	SourceNetworkLoad float64 `json:"source_network_load,omitempty"`
	// SourceDiskThreshold is assumed of a destination that has not learned its own.
	SourceDiskThreshold BytesPerSecond `json:"source_disk_threshold,omitempty"`
	// Drain says that the move needs no gain. The destination then fills up to Policy.High.
	Drain bool `json:"drain,omitempty"`
	// Forced says that the VM may run beside those that its anti-affinity excludes, or theirs.
	Forced bool `json:"forced,omitempty"`
	// Home is the one that the VM has after this move.
	Home Home `json:"home,omitzero"`
	// Maintenances are as in MigrationHistory, before this move.
	Maintenances []time.Time `json:"maintenances,omitempty"`
	// Gain is the risk that the source would lose, less the cost of the move. The destination
	// refuses to take on more.
	Gain CoreSeconds `json:"gain_core_s,omitempty"`
	// ReliefConcurrency is among how many concurrent copies a VM may arrive that leaves against contention. It is 0 for
	// other migrations.
	ReliefConcurrency int `json:"relief_concurrency,omitempty"`
	// AwaitedHost is as in State. That host keeps a place in its queue for the source.
	AwaitedHost HostID `json:"awaited_host,omitempty"`
	// Tentative says that the source only asks. No host makes room for the VM.
	Tentative bool `json:"tentative,omitempty"`
	// MakesRoomFor is a VM of the destination that leaves once this VM has left its
	// source, because it then has room there.
	MakesRoomFor VMID `json:"makes_room_for,omitempty"`
	// SwapsWith is the host on which MakesRoomFor ran when it asked for room.
	SwapsWith HostID `json:"swaps_with,omitempty"`
	// IsApproved is true for a step of the cluster's plan. An operator then completes the swap, which that host has not asked for.
	IsApproved bool `json:"approved,omitempty"`
	// Operator says that a person started the migration. A paused host accepts it.
	Operator bool `json:"operator,omitempty"`
	// DiskProblems say why Disks are not the same at the destination. The destination
	// sets them after it looked, before it makes an offer.
	DiskProblems []string `json:"-"`
	// HardwareProblems say what the VM would lack at the destination, likewise.
	HardwareProblems []string `json:"-"`
	// ZoneRefusals are what the other hosts of the destination's zone have against the VM, likewise.
	ZoneRefusals []Refusal `json:"-"`
	// OffZoneRival is the result of FindOffZoneRival on one of these hosts.
	OffZoneRival string `json:"-"`
	// CompareTimedOut says that the destination ran out of time while it looked. Its
	// problems may be gone at the next probe.
	CompareTimedOut bool `json:"-"`
}

// Lease is a slot reserved for one VM and one migration. Host.Leases must not
// contain expired ones.
type Lease struct {
	ID      LeaseID   `json:"id"`
	Attempt Attempt   `json:"attempt"`
	Until   time.Time `json:"until,omitzero"`
	Need    Need      `json:"need"`
}

// Incoming is a VM that is being copied to this host.
type Incoming struct {
	Lease   LeaseID `json:"lease"`
	Attempt Attempt `json:"attempt"`
	Need    Need    `json:"need"`
	// Stranded says that the copy is complete and its source silent. It takes room, and does
	// not keep other VMs from coming in.
	Stranded bool `json:"stranded,omitempty"`
}

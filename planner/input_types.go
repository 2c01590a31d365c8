package planner

import (
	"time"

	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	"headroom/predict"
	"headroom/predict/longterm"
)

// HostID identifies a host: its machine ID.
type HostID string

// VMID identifies a VM: its libvirt UUID.
type VMID string

// Attempt counts the migrations of one VM. It only grows, and travels in the VM's metadata.
// Attempt and LeaseID together are the token of a migration.
type Attempt uint64

// LeaseID identifies one lease at one destination.
type LeaseID string

// Cores is CPU demand or capacity: 1 is one core fully used.
type Cores float64

// MiB is an amount of memory in 2^20 bytes.
type MiB float64

// BytesPerSecond is a rate of dirtying memory or of transfer.
type BytesPerSecond float64

// CoreSeconds is the unit of contention, gain and cost: one second of one core.
type CoreSeconds float64

// Capacity is an amount of CPU and of memory.
type Capacity struct {
	CPU    Cores `json:"cpu_cores"`
	Memory MiB   `json:"memory_mib"`
}

// SlotClass is one size of shadow slot. All hosts of a cluster have the same
// classes. VCPU is the demand that a slot promises to serve; it may be a
// fraction of a core.
type SlotClass struct {
	Name   string `json:"name"`
	VCPU   Cores  `json:"vcpu_cores"`
	Memory MiB    `json:"memory_mib"`
}

// DefaultSlotClasses returns small, medium, large and xlarge, from 1 core and
// 1 GiB to 8 cores and 16 GiB.
func DefaultSlotClasses() []SlotClass {
	return []SlotClass{
		{Name: "small", VCPU: 1, Memory: 1024},
		{Name: "medium", VCPU: 2, Memory: 4096},
		{Name: "large", VCPU: 4, Memory: 8192},
		{Name: "xlarge", VCPU: 8, Memory: 16384},
	}
}

// Demand is a forecast without the forecaster's own state, as hosts exchange it
// and records keep it: a distribution per step and one of the peak. Values are
// cores for CPU, MiB for memory and bytes/s for traffic.
type Demand struct {
	Step  time.Duration       `json:"step_ns"`
	Steps []predict.Quantiles `json:"steps"`
	Peak  predict.Quantiles   `json:"peak"`
}

// VMPolicy holds the rules of the VM's owner. They are kept in the VM's libvirt
// metadata, so they travel with the VM.
type VMPolicy struct {
	// Mode overrides the host's mode for this VM; empty: no override.
	Mode Mode `json:"mode,omitempty"`
	Rules
}

// PinHere as VMPolicy.Pin keeps the VM on the host that it runs on.
const PinHere = "here"

// MigrationHistory lists the latest migrations of one VM. It is kept in the VM's
// libvirt metadata.
type MigrationHistory struct {
	Attempt   Attempt   `json:"attempt,omitempty"`
	LastMoved time.Time `json:"last_moved,omitzero"`
	LastFrom  HostID    `json:"last_from,omitempty"`
	// Migrations are the times of the migrations; those older than 24 h are ignored.
	Migrations []time.Time `json:"migrations,omitempty"`
	// Maintenances are the times at which drains and returns have delivered the VM. Damping does not count these.
	Maintenances []time.Time `json:"maintenances,omitempty"`
}

// VM is one VM as its host knows it.
type VM struct {
	ID    VMID   `json:"id"`
	Name  string `json:"name"`
	VCPUs int    `json:"vcpus"`
	// CPULimit is what the VM's own cgroup lets it use on any host; 0: no limit.
	CPULimit Cores `json:"cpu_limit_cores,omitempty"`
	Memory   MiB   `json:"memory_mib"` // the most that it may allocate
	// CPUWeight is its share of contended CPUs, as the kernel's cpu.weight; 0: not known.
	CPUWeight float64     `json:"cpu_weight,omitempty"`
	counted   *countedCPU // nil: its whole demand counts
	// Resident is the memory in use, which a copy sends first; 0: all of Memory.
	Resident MiB `json:"resident_mib,omitempty"`
	// Swapped is in the swap of its host. A live migration reads it in.
	Swapped MiB `json:"swapped_mib,omitempty"`
	// MemoryNeed is a cautious figure for the memory that it may occupy on any host: see NeededMemory.
	MemoryNeed MiB `json:"memory_need_mib,omitempty"`
	// FullSizeCause is why MemoryNeed does not rest on its history; empty: it does.
	FullSizeCause string `json:"full_size_cause,omitempty"`
	// HasJustArrived is true until its memory is measured on this host.
	HasJustArrived bool `json:"has_just_arrived,omitempty"`
	// HasAutoBalloon is true if its manager may take memory from it.
	HasAutoBalloon bool `json:"has_auto_balloon,omitempty"`
	// GrowsWhenCopied means that a live migration makes all of Memory resident, on both hosts.
	GrowsWhenCopied bool `json:"grows_when_copied,omitempty"`
	// Measured is false while a sample is missing; Why then says which and why.
	Measured bool   `json:"measured"`
	Why      string `json:"why,omitempty"`
	// CopyLimit is the VM's own limit of the speed of its copy; 0: none.
	CopyLimit BytesPerSecond `json:"copy_limit_bytes_per_s,omitempty"`
	// Method is how the guest migrates. Host.VMs has none that is shut off. The Memory of a container is its measured peak.
	Method Method `json:"method,omitempty"`
	// Limits is what an operator allows for its next migration.
	Limits CopyLimits `json:"limits,omitzero"`
	// Suspended says that the VM does not run now, but may be resumed at any time.
	Suspended bool `json:"suspended,omitempty"`
	// Unreserved is the VM as it was before a reservation raised its demand; nil: none has.
	Unreserved *VM `json:"-"`
	// Assumed is set by the planner: why it assumes the VM's demand.
	Assumed string `json:"assumed,omitempty"`
	// CPU forecasts demand in cores, Mem in MiB, Disk and Network in bytes/s. Mem
	// is needed only on hosts that overcommit memory, Disk and Network only where
	// Host.TrafficLimits has a limit. Their zero value is a VM without traffic.
	CPU     predict.Forecast `json:"cpu"`
	Mem     predict.Forecast `json:"mem"`
	Disk    predict.Forecast `json:"disk,omitzero"`
	Network predict.Forecast `json:"network,omitzero"`
	// Far has the forecasts of the next day, in steps of some minutes. One that is not
	// Ready is not known yet.
	Far FarForecasts `json:"far,omitzero"`
	// DiskBypass and NetworkBypass are the shares of those demands that do not load the bottleneck of its present host,
	// because they use another device or direction.
	DiskBypass    float64 `json:"disk_bypass,omitempty"`
	NetworkBypass float64 `json:"network_bypass,omitempty"`
	// Routes say which disks and uplinks it loads, on any host that has Channels.
	Routes     Routes     `json:"routes,omitzero"`
	Directions Directions `json:"directions,omitzero"`
	// EndsIn is when the VM is expected to be shut down, from now; 0: it is not.
	EndsIn time.Duration `json:"ends_in_ns,omitempty"`
	// UsualHours are those in which it is expected to run; nil: all. OlderLoad is its CPU demand of the last months; nil: not known.
	UsualHours *longterm.Hours `json:"usual_hours,omitempty"`
	OlderLoad  *longterm.Load  `json:"older_load,omitempty"`
	// Place is only set for a guest that is shut off, and usually runs at other times.
	Place *longterm.OffGuest `json:"-"`
	// Observed is what was measured: the demand that is likely to last, and that of the last week.
	Observed Observations `json:"-"`
	// NowCPU is the present demand in cores, NowUnserved the part of it that waits for
	// a core.
	NowCPU      Cores `json:"now_cpu_cores"`
	NowUnserved Cores `json:"now_wait_cores"`
	// NonCPULoss is the measured share of its time that it loses to memory, disk and network.
	NonCPULoss float64 `json:"non_cpu_loss,omitempty"`
	// DirtyRate is the last one measured. Without HasDirtyRate one is assumed.
	DirtyRate    BytesPerSecond `json:"dirty_rate_bytes_per_s,omitempty"`
	HasDirtyRate bool           `json:"has_dirty_rate"`

	Policy  VMPolicy         `json:"policy"`
	History MigrationHistory `json:"history"`
	Home    Home             `json:"home,omitzero"`
	// Alias is a further name by which rules name it. Other guests may share it.
	Alias string `json:"alias,omitempty"`
	// IsUnderHA is true if an HA manager carries out its migrations. Of two equal VMs, the other one leaves.
	IsUnderHA bool `json:"under_ha,omitempty"`
	// LacksFailback is true if HA has given it preferred hosts to which it is not to return by itself.
	LacksFailback bool `json:"lacks_failback,omitempty"`
	// OwnMode is the one that its owner has set. Policy.Mode lacks it while the platform restricts the host.
	OwnMode Mode `json:"-"`
	// HasTerraformSign is true if Terraform manages it, and its owner has not consented to migrations.
	HasTerraformSign bool `json:"-"`
	// Backup is nil unless its backups would end on some hosts.
	Backup *guestspec.BackupCoverage `json:"backup,omitempty"`
	// ZoneRival names a VM on another host of this zone because of which this one has to leave the
	// zone; empty: there is none.
	ZoneRival string `json:"zone_rival,omitempty"`
	// Blockers keep the VM on its host: see FindBlockers.
	Blockers blocker.List `json:"-"`
	// IsRequested is true while an operator waits for the VM to migrate. A dirty rate that is only assumed then
	// does not keep it: the copy is tried, and aborted if it makes no progress.
	IsRequested bool `json:"is_requested,omitempty"`
	// MovesDisks says that it may take its local disks along.
	MovesDisks bool `json:"moves_disks,omitempty"`
	// Space is what its local disks take in each storage pool, as far as that is known.
	Space []SpaceUse `json:"space,omitempty"`
	// DeletesSource says that an operator wants the old images deleted afterwards. It is never sent to another host.
	DeletesSource bool `json:"-"`
	Requirements
}

// FarForecasts are the forecasts of a VM for the next day, in the units of those in VM.
// They know its daily and weekly patterns.
type FarForecasts struct {
	CPU     predict.Forecast `json:"cpu"`
	Mem     predict.Forecast `json:"mem,omitzero"`
	Disk    predict.Forecast `json:"disk,omitzero"`
	Network predict.Forecast `json:"network,omitzero"`
}

// FarDemand is the demand of the next day. A resource that is nil is not forecast.
type FarDemand struct {
	CPU     Demand  `json:"cpu"`
	Mem     *Demand `json:"mem,omitempty"`
	Disk    *Demand `json:"disk,omitempty"`
	Network *Demand `json:"network,omitempty"`
}

// ClusterView is what a host knows of the cluster's membership.
type ClusterView struct {
	Stable bool   `json:"stable"`
	Why    string `json:"why,omitempty"` // why not stable
}

// Host is one host as its own agent knows it.
type Host struct {
	ID       HostID   `json:"id"`
	Name     string   `json:"name"`
	Zone     string   `json:"zone,omitempty"`
	Capacity Capacity `json:"capacity"`
	// CoreSpeed compares the cores of hosts: twice as fast ones have twice the value. 0: it
	// is not known, and a core counts as much as any other.
	CoreSpeed float64 `json:"core_speed,omitempty"`
	// CPUs is the number of hardware threads that VMs can run on; 0: as many as Capacity.
	CPUs int `json:"cpus,omitempty"`
	// Reserve is kept free for the host itself and never promised.
	Reserve Capacity `json:"reserve"`
	// TrafficLimits is what the host's disks and networks can carry for its VMs.
	TrafficLimits Traffic    `json:"traffic_limits,omitzero"`
	Thresholds    Thresholds `json:"thresholds,omitzero"`
	Channels      Channels   `json:"channels,omitzero"`
	// ProvenDisk is the highest demand that its disks have lately served without delay.
	ProvenDisk BytesPerSecond `json:"proven_disk_bytes_per_s,omitempty"`
	// CanPace is true if its migrations apply Cost.Pace.
	CanPace bool `json:"can_pace,omitempty"`
	// DiskCopySpeed is what its disks can spare for a migration; 0: it is not known.
	DiskCopySpeed BytesPerSecond `json:"disk_copy_bytes_per_s,omitempty"`
	// Storage has its local storage pools.
	Storage []StorageSpace `json:"storage,omitempty"`
	// YieldingCores are missing from Capacity for temporary work that harms no VM. No VM leaves because of them.
	YieldingCores Cores `json:"yielding_cores,omitempty"`
	// Lookahead is for how long a steady rise of demand is assumed to go on, if that is beyond the near forecast.
	Lookahead time.Duration `json:"lookahead_ns,omitempty"`
	// Horizon is how long promises hold on a host without forecasts, such as an
	// empty one; 0: one minute.
	Horizon time.Duration `json:"horizon_ns,omitempty"`
	// MemoryOvercommit above 1 lets allocations exceed memory by that factor, as
	// long as the guests' needs fit; 0 and 1: no overcommit.
	MemoryOvercommit float64 `json:"memory_overcommit,omitempty"`
	// HasNoCeiling is true if no operator has set MemoryOvercommit. Need.Overcommit then decides.
	HasNoCeiling bool `json:"has_no_ceiling,omitempty"`
	// OperatorMemory is what the operator has allocated on this host, apart from headroom's migrations. InstalledMemory
	// is Capacity.Memory before the host's own use is deducted.
	OperatorMemory  MiB `json:"operator_memory_mib,omitempty"`
	InstalledMemory MiB `json:"installed_memory_mib,omitempty"`
	// BalloonTarget is the guests' use of memory from which the host's manager inflates balloons; 0: it does not.
	BalloonTarget MiB `json:"balloon_target_mib,omitempty"`
	// MergedMemory is what KSM saves. Each VM's demand for memory has its merged pages in full, so
	// the sum of these demands may be that much more than the host has.
	MergedMemory MiB `json:"merged_memory_mib,omitempty"`
	// MemoryPressure says that the kernel reports a lack of memory. Then memory counts as a
	// resource also without overcommit.
	MemoryPressure bool `json:"memory_pressure,omitempty"`
	// RecurringMemory is the part of Capacity that the host's own work has taken within the last day. Load
	// balancing and packing leave it free.
	RecurringMemory MiB `json:"recurring_memory_mib,omitempty"`

	VMs      []VM       `json:"vms"`
	Leases   []Lease    `json:"leases,omitempty"`
	Incoming []Incoming `json:"incoming,omitempty"`
	// Held is room that operators have reserved. It counts like leases, but keeps no VM from coming in.
	// What is Tentative makes no VM leave either.
	Held []Need `json:"held,omitempty"`
	// OffGuests count as allocated in their usual hours.
	OffGuests longterm.OffGuests `json:"off_guests,omitempty"`
	// UnmetNeeds are needs that this host refused lately for lack of memory alone, or for their risk alone.
	UnmetNeeds []UnmetNeed `json:"unmet_needs,omitempty"`
	swapTerms  *swapTerms  // see State.WithSwap; may be nil
	// Outgoing are VMs of this host whose migration has begun.
	Outgoing []VMID `json:"outgoing,omitempty"`

	// Complete is false while any input is missing; Missing says which.
	Complete    bool        `json:"complete"`
	Missing     []string    `json:"missing,omitempty"`
	HealthScore int         `json:"health_score"` // memberlist's; 0 is healthy
	View        ClusterView `json:"view"`
	Draining    bool        `json:"draining"`
	Drain       DrainOrder  `json:"drain,omitzero"`
	// AwaitsDrain says that its planned drain is near. Until that is over no VM of the cluster moves for evenness,
	// which could take the room that the drain was promised.
	AwaitsDrain bool `json:"awaits_drain,omitempty"`
	// Avoided is why the host takes no VM for load balancing or packing, such as a recent crash; empty: it takes them.
	Avoided string `json:"avoided,omitempty"`
	// IsStartingGuests is true shortly after a reboot. The host then takes no VM for relief either.
	IsStartingGuests bool `json:"is_starting_guests,omitempty"`
	// ArrivalsFail is why the host only takes the VMs that an operator sends: it is cordoned, or those of several
	// hosts failed to arrive. Empty: it takes them.
	ArrivalsFail string `json:"arrivals_fail,omitempty"`
	// InMaintenance is true if that reason is the maintenance mode of the host's manager.
	InMaintenance bool `json:"in_maintenance,omitempty"`
	// Paused is why no migration may begin; empty: they may.
	Paused string `json:"paused,omitempty"`

	// Platform is what runs its VMs. None moves to another platform. Empty: it is not known.
	Platform string `json:"platform,omitempty"`
	CPUModel string `json:"cpu_model,omitempty"`
	// MachineTypes are those that the host's QEMU can emulate.
	MachineTypes []string   `json:"machine_types,omitempty"`
	Pools        []string   `json:"pools,omitempty"`
	Networks     []string   `json:"networks,omitempty"`
	NUMANodes    []NUMANode `json:"numa_nodes,omitempty"`
	// HugePages are not part of Capacity.
	HugePages []HugePages `json:"huge_pages,omitempty"`

	// Learned is what earlier migrations from this host taught.
	Learned Learned `json:"learned"`

	sums *keptSums // may be nil
}

// Peer is another host as gossip shows it. This is a hint: only a probe tells
// whether the host can take a VM.
type Peer struct {
	ID       HostID `json:"id"`
	Name     string `json:"name"`
	Zone     string `json:"zone,omitempty"`
	Alive    bool   `json:"alive"`
	Draining bool   `json:"draining"`
	// Free are the free slots per class in its last digest; nil: no digest.
	Free map[string]int `json:"free,omitempty"`
	// Pressure is its HostPressure.
	Pressure float64 `json:"pressure"`
	// Use is how full it is; nil: it lacks data.
	Use       *HostUse      `json:"use,omitempty"`
	Incoming  int           `json:"incoming"`
	DigestAge time.Duration `json:"digest_age_ns"`
	// ValidFor is how long the digest may be used; 0: Policy.MaxDigestAge.
	ValidFor time.Duration `json:"valid_for_ns,omitempty"`
	RTT      time.Duration `json:"rtt_ns"`
	RTTKnown bool          `json:"rtt_known"`
	// CPUModel, Pools and Networks are empty if the peer does not gossip them. The
	// probe checks them in any case.
	CPUModel string   `json:"cpu_model,omitempty"`
	Pools    []string `json:"pools,omitempty"`
	Networks []string `json:"networks,omitempty"`
}

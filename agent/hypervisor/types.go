package hypervisor

import (
	"fmt"
	"time"
)

// State says whether a domain runs.
type State string

// States of a domain, as in libvirt.
const (
	NoState     State = "no state"
	Running     State = "running"
	Blocked     State = "blocked"
	Paused      State = "paused"
	ShutDown    State = "shutting down"
	ShutOff     State = "shut off"
	Crashed     State = "crashed"
	PMSuspended State = "suspended"
)

// Reasons for a domain's state that callers compare with Domain.Reason.
const (
	ReasonMigration = "migration" // of a paused domain that migrates to or from this host
	ReasonMigrated  = "migrated"  // of a shut-off domain that libvirt has moved to another host
	reasonSave      = "save"
	reasonDump      = "dump"
	reasonSnapshot  = "snapshot"
)

// Kinds of jobs that callers compare with JobProgress.Kind.
const (
	JobMigrationOut = "migration out"
	JobMigrationIn  = "migration in"
)

// Live reports whether the domain has a process.
func (s State) Live() bool { return s != NoState && s != ShutOff && s != Crashed }

// Domain describes a VM.
type Domain struct {
	ID, Name string // UUID and name
	State    State
	// Reason is libvirt's reason why the domain is paused or shut off, such as
	// "migration" or "I/O error"; "" if it does not matter.
	Reason string
	// Incoming means that the VM migrates to this host and its memory is not complete.
	Incoming bool
	// PID is that of the QEMU process; 0 if it is not known.
	PID                     int
	VCPUs                   int
	MemoryMiB, MaxMemoryMiB float64
	HugePageKiB             int      // size of the pages that its memory consists of; 0: ordinary ones
	Taps                    []string // the VM's network interfaces on the host
	// Macvtaps are those of Taps that count as the guest does: what they receive, it receives.
	Macvtaps []string
	// CPUModel is the host CPU that the VM needs (host-passthrough); "" for any.
	CPUModel string
	// MachineType is the hardware that the VM was made with, such as "pc-q35-7.2". Older
	// versions of QEMU do not know it.
	MachineType string
	Hardware    Hardware
	Disks       []Disk
	Networks    []string // libvirt networks and bridges that it is connected to
	// MemoryBindings bind the VM's memory to NUMA nodes of the host, and PinnedCPUs are
	// the host's CPUs to which threads of the VM are pinned.
	MemoryBindings []Binding
	PinnedCPUs     []int
	Metadata       Metadata
	// Autostart and Persistent are libvirt's flags.
	Autostart, Persistent bool
	// Job names the running job, such as "backup" or "snapshot"; "" for none.
	Job string
	// Migratable is false if the VM cannot be moved. MigrationBlocker then says why.
	Migratable       bool
	MigrationBlocker string
	// LocalDisks says why the VM can move only with its disks; "" if it can move without them.
	LocalDisks string
	// DisksLocked means that no second process could write to the VM's disks, on any
	// host, when they were last looked at. Otherwise UnlockedReason says why.
	DisksLocked    bool
	UnlockedReason string
}

// StaysPaused reports whether the domain is paused until somebody resumes it. A domain that a job of
// libvirt has paused runs on when the job ends.
func (d *Domain) StaysPaused() bool {
	switch d.Reason {
	case ReasonMigration, reasonSave, reasonDump, reasonSnapshot:
		return false
	}
	return d.State == Paused
}

// Binding is an amount of memory that must come from the given NUMA nodes. If it is 0,
// the nodes only have to exist.
type Binding struct {
	Nodes     []int // ascending
	MemoryMiB float64
}

// Disk is one disk of a VM.
type Disk struct {
	Target string // vda
	Source string // file, device or volume; "" for an empty drive
	Pool   string // storage pool; "" for none
	Cache  string
	// Identity is the same on every host that opens this disk, and differs for any other
	// disk; "" if it is not known.
	Identity string
	// ReadOnly means that the VM does not write to it.
	ReadOnly bool
	// Image is set if only this host has the disk, and it can be copied with the VM.
	Image *Image
}

// Metadata is headroom's part of the VM's libvirt metadata. It moves with the VM. The
// first group of fields is the stamp, which headroom writes. The second group has the
// rules of the VM's owner.
type Metadata struct {
	Attempt          uint64 // counts the VM's migrations
	Lease            string // of the migration under way; "" for none
	From, To         string // host IDs of the last migration
	PreviousHost     string // the host that the VM last came from
	MovedAt          time.Time
	RecentMigrations []time.Time // within the last 24 hours
	// Autostart says that the VM starts with its host. libvirt's own flag is off while the
	// VM migrates, and is switched on again where the VM then is.
	Autostart bool

	Mode                   string // overrides the host's mode
	Pin                    string
	Affinity, AntiAffinity []string
	// The same as preferences and not as requirements.
	PreferredAffinity, PreferredAntiAffinity []string
	Hosts                                    []HostRule
	Partners                                 []string // VMs with much common traffic
	// MovesDisks lets headroom move the VM together with the disks that only its host has.
	MovesDisks bool
	// LeavesPrivateNetworks lets the VM move although it is on a network that ends at its host,
	// such as one with NAT. It then loses its connections there.
	LeavesPrivateNetworks bool

	// RulesXML is the element as the owner wrote it, without the stamp; "" if Encode would write
	// the same. RulesProblem says what in it is not understood. Such a VM does not move.
	RulesXML, RulesProblem string
}

// Withdrawn reports whether the source gave up the last attempt before the VM moved. A
// VM with this stamp must not come in by migration, however late.
func (m Metadata) Withdrawn() bool { return m.Attempt > 0 && m.Lease == "" && m.To == "" }

// HasArrivedAt reports whether the VM still has the stamp with which it migrated to a
// host, because the end of that migration is not recorded yet.
func (m Metadata) HasArrivedAt(host string) bool { return m.Lease != "" && m.To == host }

// HostRule says whether a VM "must", "should", "should-not" or "must-not" run on a host.
type HostRule struct{ Host, Level string }

// MemoryStats is what a guest reports about its memory through the balloon device.
type MemoryStats struct {
	AvailableMiB float64 // all that the guest has
	UsedMiB      float64 // without caches that it could drop
	UnusedMiB    float64 // used for nothing, not even caches; NaN if not reported
	RSSMiB       float64 // resident on the host
}

// HostInfo is what libvirt reports about the host.
type HostInfo struct {
	UUID      string
	CPUModel  string
	CPU       string // what VMs with host-passthrough see, as in Hardware
	CPUs      int
	MemoryMiB float64
	Version   string
	// MachineTypes are those that QEMU can emulate here.
	MachineTypes []string
	Networks     []string // libvirt networks and bridges on this host
	Pools        []string // active storage pools
	Nodes        []Node
	// Processor is vendor, family, model and stepping, such as "Intel-6-85.7"; "" if they are not
	// known. Unlike CPUModel it does not change with libvirt's version.
	Processor string
	// SecurityModels are those with which libvirt confines VMs, such as "apparmor".
	SecurityModels []string
}

// Node is one NUMA node of a host.
type Node struct {
	ID        int
	MemoryMiB float64
	CPUs      []int // online CPUs
}

// MigrateRequest asks for a live peer-to-peer migration.
type MigrateRequest struct {
	ID      string
	DestURI string // by which this host's libvirtd reaches the destination's
	Live    bool
	// Paused leaves the complete copy paused at the destination.
	Paused bool
	// KeepDefinition leaves the domain's definition on this host.
	KeepDefinition bool
	// BandwidthMiBps limits the copy; 0 is libvirt's own limit.
	BandwidthMiBps float64
	// TargetBlackout is the longest blackout that QEMU aims at; 0 is its default.
	TargetBlackout time.Duration
	// TLS encrypts the copied memory. Both hosts need certificates of QEMU.
	TLS bool
	// AutoConverge lets QEMU slow the VM down until the copy can end.
	AutoConverge bool
	// Parallel is the number of connections; 0 is one, without QEMU's multifd.
	Parallel int
	// DataURI is where the destination receives the memory, such as "tcp://10.0.0.2";
	// "" is libvirt's choice.
	DataURI string
	// Tunnelled sends the memory in the connection of DestURI.
	Tunnelled bool
	// Disks are copied too. The destination has empty images for them, and receives them at
	// DisksURI.
	Disks    []CopiedDisk
	DisksURI string
	// VouchedImages lets the VM move although libvirt takes some of its images for local ones. The
	// destination must have proven them: see Domain.HasVouchedImages.
	VouchedImages bool
	// Left, if it is not nil, is called when the VM has migrated and can never run here
	// again. That may be long before Migrate returns.
	Left func()
}

// CopiedDisk is a disk that moves with its VM.
type CopiedDisk struct {
	Target   string // vda
	From, To string // paths of its image on this host and at the destination
}

// MigrateResult is what libvirt measured of a finished migration. 0 means not known.
type MigrateResult struct {
	CopyTime time.Duration // of the whole migration
	Blackout time.Duration // from stopping the VM until the destination was ready
	// BlackoutNet is the part of Blackout in which memory was sent.
	BlackoutNet time.Duration
	Bytes       uint64  // memory and disks that were sent
	DirtyRate   float64 // bytes/s, when last measured
}

// JobProgress describes a domain's job.
type JobProgress struct {
	Active         bool
	Kind           string // "migration out", "backup", ...
	Elapsed        time.Duration
	Total          uint64 // bytes
	Remaining      uint64 // bytes
	BytesPerSecond float64
	DirtyRate      float64 // bytes/s
	Sent           uint64  // bytes of memory and disks
	Pass           uint64  // number of the pass through the memory, from 1; 0: not known
	Throttle       int     // percent of their time that auto-converge takes from the virtual CPUs
}

// Percent returns how much of the job is done, from 0 to 100; ok is false if that is not
// known.
func (p JobProgress) Percent() (percent float64, ok bool) {
	if p.Total == 0 || p.Remaining > p.Total {
		return 0, false
	}
	return 100 * float64(p.Total-p.Remaining) / float64(p.Total), true
}

// EventKind is a kind of event.
type EventKind string

// Kinds of events. After an EventLost the consumer has to list the domains, because
// other events may be missing.
const (
	EventDefined   EventKind = "defined"
	EventUndefined EventKind = "undefined"
	EventStarted   EventKind = "started"
	EventSuspended EventKind = "suspended"
	EventResumed   EventKind = "resumed"
	EventStopped   EventKind = "stopped"
	EventCrashed   EventKind = "crashed"
	EventOther     EventKind = "changed"
	EventConnected EventKind = "connected"
	EventLost      EventKind = "events lost"
)

// Event is a change of a domain or of the connection to libvirtd.
type Event struct {
	At       time.Time
	Kind     EventKind
	ID, Name string
	Detail   string
}

// String describes the event in one line.
func (e Event) String() string {
	if e.Name == "" {
		return string(e.Kind)
	}
	if e.Detail == "" {
		return fmt.Sprintf("%s %s", e.Name, e.Kind)
	}
	return fmt.Sprintf("%s %s (%s)", e.Name, e.Kind, e.Detail)
}

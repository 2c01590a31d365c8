package platform

import (
	"errors"
	"time"

	"headroom/internal/blocker"
	"headroom/internal/guestcmd"
	"headroom/internal/guestspec"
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
	ReasonSave      = "save"
	ReasonDump      = "dump"
	ReasonSnapshot  = "snapshot"
	ReasonUser      = "user"     // of a domain that an operator has paused
	ReasonGuest     = "guest"    // of a domain whose guest has gone to sleep or crashed
	ReasonCrashed   = "crashed"  // of a shut-off domain whose process has died
	ReasonShutdown  = "shutdown" // of a shut-off domain that its guest or an operator has stopped
)

// Live reports whether the domain has a process. A crashed one has: otherwise it would be shut off.
func (s State) Live() bool { return s != NoState && s != ShutOff }

// Domain describes a VM or a container.
type Domain struct {
	ID, Name string // UUID and name
	State    State
	// Reason is libvirt's reason why the domain is paused or shut off, such as
	// "migration" or "I/O error"; "" if it does not matter.
	Reason string
	// Incoming means that the VM migrates to this host and its memory is not complete.
	Incoming bool
	// IsPrelaunch means that the guest has never run in this process, as during the backup of a shut-off VM.
	IsPrelaunch bool
	// ReportsCacheAsUsed means that the history of its memory use includes the page cache, and is only an upper bound.
	ReportsCacheAsUsed bool
	// Container is nil unless the guest is a container that runs. VCPUs and MaxMemoryMiB are then its limits; 0: none.
	Container *Container
	// PID is that of the QEMU process; 0 if it is not known.
	PID                     int
	VCPUs                   int
	MemoryMiB, MaxMemoryMiB float64
	HugePageKiB             int      // size of the pages that its memory consists of; 0: ordinary ones
	Taps                    []string // the VM's network interfaces on the host
	// AllocatesHugePages means that the platform takes its huge pages from ordinary memory when it starts.
	AllocatesHugePages bool
	// HasSharedMemory means that its memory is a file or shared, so that reading an unused page allocates it.
	HasSharedMemory bool
	// HasAutoBalloon is true if its manager may take memory from it: see HostInfo.BalloonTarget.
	HasAutoBalloon bool `json:"-"`
	// Macvtaps are those of Taps that count as the guest does: what they receive, it receives.
	Macvtaps []string
	// CPUModel is the host CPU that the VM needs (host-passthrough); "" for any.
	CPUModel string
	// MachineType is the hardware that the VM was made with, such as "pc-q35-7.2". Older
	// versions of QEMU do not know it.
	MachineType string
	Hardware    Hardware
	Disks       []Disk
	// WrittenDisks are only set for a running VM of libvirt.
	WrittenDisks []WrittenDisk `json:"-"`
	Networks     []string      // libvirt networks and bridges that it is connected to
	// MemoryBindings bind the VM's memory to NUMA nodes of the host, and PinnedCPUs are
	// the host's CPUs to which threads of the VM are pinned.
	MemoryBindings []Binding
	PinnedCPUs     []int
	Metadata       Metadata
	// RuleOrigins says where a manager has each rule, such as in which tag, by the rule's text.
	RuleOrigins map[string]string
	// RuleContradictions describes each pair of its rules that cannot both hold, by the text of one of the two.
	RuleContradictions map[string]string `json:"-"`
	// IgnoredBy is the origin of a rule that forbids all migrations, but not a failover; "": there is none.
	IgnoredBy string
	// Reference is how a manager's API names the VM.
	Reference string
	// Control is zero if the platform has no tool that stops and starts the guest. StopHazard says why no program
	// should stop it, beside a lack of Persistent.
	Control    guestcmd.Guest `json:"-"`
	StopHazard string         `json:"-"`
	// Volumes are only set by a driver that prints the commands for a restart.
	Volumes guestspec.Volumes `json:"-"`
	// Alias is a second name for rules: the configured one if another guest has the same, or else one that no other guest has.
	Alias string
	// IsUnidentified is true for a shut-off guest whose settings could not be read, so that ID may not be its own.
	IsUnidentified bool `json:"-"`
	// Terraform says whether that program would replace the guest after a migration.
	Terraform Terraform `json:"-"`
	// MirrorFault is nil unless a live copy of the local disks could lose writes.
	MirrorFault *MirrorFault `json:"-"`
	// IsUnderHA is true if the manager's HA carries out its migrations.
	IsUnderHA bool
	// LacksFailback is true if HA has given it preferred hosts to which it is not to return by itself.
	LacksFailback bool
	// AppearedAt is when it began to run here without a migration by headroom; zero if that was before the agent's start.
	AppearedAt time.Time `json:"-"`
	// Backup is nil unless the guest's backups would end on some hosts, or skip a run there.
	Backup *guestspec.BackupCoverage
	// NextBackup is when the next job that selects the guest starts, on any host; zero: none is scheduled.
	NextBackup time.Time `json:"-"`
	// Cgroup is the name of the VM's own cgroup, without those above it; "": it has libvirt's, or none.
	Cgroup string
	// Blockers keep the guest on its host, as far as its driver knows.
	Blockers blocker.List
	// CopyLimit is the VM's own limit of the speed of its copy, in bytes/s; 0: none.
	CopyLimit float64
	// Autostart and Persistent are libvirt's flags.
	Autostart, Persistent bool
	// DisksLocked means that no second process could write to the VM's disks, on any
	// host, when they were last looked at. Otherwise UnlockedReason says why.
	DisksLocked    bool
	UnlockedReason string
}

// Container is what only a running container has. The value never changes.
type Container struct {
	// CgroupDir is the directory of its cgroup of version 2.
	CgroupDir string
	// ReportedMiB is the memory in use as its manager reports it; 0: it does not.
	ReportedMiB float64
	// EarlierPeakMiB is a recent peak of its memory that its manager or its last host has measured; 0: none is known.
	EarlierPeakMiB float64
	// FormerID is the ID that agents up to release 0.6.0 give it; "": the same.
	FormerID string
}

// IsContainer reports whether the guest is a container that runs.
func (d *Domain) IsContainer() bool { return d.Container != nil }

// StaysPaused reports whether the domain is paused until somebody resumes it. A domain that a job of
// libvirt has paused runs on when the job ends.
func (d *Domain) StaysPaused() bool {
	switch d.Reason {
	case ReasonMigration, ReasonSave, ReasonDump, ReasonSnapshot:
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

// MemoryStats is what a guest reports about its memory through the balloon device.
type MemoryStats struct {
	AvailableMiB float64 // all that the guest has
	UsedMiB      float64 // without caches that it could drop; NaN if the platform cannot tell them apart
	UnusedMiB    float64 // used for nothing, not even caches; NaN if not reported
	RSSMiB       float64 // resident on the host
	// SwapInBytes is what the guest has read from its own swap since its boot. It is valid if HasSwapCounter is set.
	SwapInBytes    uint64
	HasSwapCounter bool
	// UpdatedAt is when the guest reported these figures. The zero value stands for the time of the call.
	UpdatedAt time.Time
}

// JobMonitorCommand is the job of a domain while QEMU answers a command of libvirt. That
// takes milliseconds, and libvirt lets a migration wait for it.
const JobMonitorCommand = blocker.MonitorText

// ErrNoSuchDomain means that the domain is not on this host.
var ErrNoSuchDomain = errors.New("no such domain")

// ErrChanged ends the migration of a domain that somebody has changed meanwhile. Neither host has failed.
var ErrChanged = errors.New("changed during the copy")

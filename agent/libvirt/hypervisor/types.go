package hypervisor

import (
	"time"
)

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
	// DiskMiBps is the speed to which the caller limits DisksURI; 0: it does not.
	DiskMiBps float64
	// TargetBlackout is the longest blackout that QEMU aims at; 0 is its default.
	TargetBlackout time.Duration
	// MaxDowntime caps TargetBlackout, and replaces it from pass MaxDowntimePass on; 0: TargetBlackout applies.
	MaxDowntime time.Duration
	// Compressor is that of DataURI; nil: the memory is not compressed.
	Compressor Compressor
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
	// Incremental copies only the top image of each of the Disks. The destination has their backing files.
	Incremental bool
	// Relocations are the paths at the destination of all files that migrate with the VM.
	Relocations []Relocation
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
	// SavedBytes is how many of the Bytes have not crossed the link, thanks to compression.
	SavedBytes uint64
	CopyTime   time.Duration // of the whole migration
	Blackout   time.Duration // from stopping the VM until the destination was ready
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
	DiskRemaining  uint64 // the part of Remaining that belongs to disks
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

// Kinds of jobs that callers compare with JobProgress.Kind.
const (
	JobMigrationOut = "migration out"
	JobMigrationIn  = "migration in"
)

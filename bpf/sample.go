package bpf

import "time"

// Target is a VM to sample.
type Target struct {
	// ID identifies the VM among the targets. The caller chooses it.
	ID string
	// PID is the VM's process, in the host's initial PID namespace. 0 means that there
	// is none, and the VM's samples are not valid.
	PID int
	// CgroupPath is the directory of the VM's cgroup (v1 or v2), or empty. Up to 16
	// other processes in it, like virtiofsd, swtpm and vhost threads, count for the VM
	// too. SetTargets looks for them. If several VMs share the cgroup, its processes
	// count for only one of them.
	CgroupPath string
	// VCPUs is the number of the VM's virtual CPUs, or 0. If no thread has the name of one,
	// SetTargets looks for so many threads that have run a guest.
	VCPUs int
}

// Sample contains the counters of one VM. All except RSS and Threads start at 0 at the
// time Since and never fall. If Valid is false, they mean nothing.
type Sample struct {
	ID  string
	PID int
	// At is the time of this sample, on CLOCK_MONOTONIC.
	At time.Duration
	// Since is the time of the first sample of this process, on CLOCK_MONOTONIC.
	// Subtract two samples only if they have the same Since.
	Since time.Duration

	// The CPU time by the role of the threads, which their names tell. Emulator
	// includes all other threads, and what threads used between their last sample and
	// their exit.
	VCPU, Emulator, IOThread, Vhost time.Duration
	// Wait is the run-queue wait of all threads. VCPUWait is that of the virtual CPUs,
	// which the guest sees as steal time. Both include waits that have not ended, if
	// the tier can read them.
	Wait, VCPUWait time.Duration

	VoluntarySwitches, InvoluntarySwitches uint64
	MinorFaults, MajorFaults               uint64
	// ReadBytes and WriteBytes are the storage traffic. A buffered write counts when
	// the process changes the page, not when the kernel writes it.
	ReadBytes, WriteBytes uint64

	// RSS is the resident memory of the VM's process in bytes. It may be off by some batches of
	// pages per CPU of the host, because the kernel counts it per CPU. A batch is twice the CPUs, and at least 32.
	RSS uint64
	// Threads is the number of live threads, including those of helper processes.
	Threads int
	// CPULimit is how many cores the VM may use at most. It is 0 if there is no limit, and
	// if cgroups have it, which the Sampler does not read.
	CPULimit float64
	// CPUWeight is the VM's share of contended CPUs, of which 100 is the default. It is 0 if it is not known,
	// and if cgroups have it.
	CPUWeight float64

	// Valid is false if the process has exited or cannot be read. Reason then tells
	// why.
	Valid  bool
	Reason string
	// OverLimit is set if the sample is not valid because Options.MaxTargets allows too few threads.
	OverLimit bool
	// Absent lists the signals that this sample does not contain. Do not change the
	// slice: samples share it.
	Absent []Absence
}

// CPU returns the CPU time of all threads.
func (s *Sample) CPU() time.Duration { return s.VCPU + s.Emulator + s.IOThread + s.Vhost }

// Has reports whether the sample is valid and contains the signal.
func (s *Sample) Has(signal Signal) bool {
	if !s.Valid {
		return false
	}
	for i := range s.Absent {
		if s.Absent[i].Signal == signal {
			return false
		}
	}
	return true
}

// Signal names some fields of a Sample.
type Signal string

// Signals that may be absent from a Sample.
const (
	SignalRoles       Signal = "roles"        // VCPU, IOThread, Vhost and VCPUWait; without it, all CPU time is in Emulator
	SignalWait        Signal = "wait"         // Wait and VCPUWait
	SignalPendingWait Signal = "pending-wait" // the part of Wait that has not ended
	SignalSwitches    Signal = "switches"     // VoluntarySwitches, InvoluntarySwitches
	SignalFaults      Signal = "faults"       // MinorFaults, MajorFaults
	SignalIO          Signal = "io"           // ReadBytes, WriteBytes
	SignalRSS         Signal = "rss"          // RSS
	SignalHelpers     Signal = "helpers"      // the share of some helper processes in all counters
)

// Absence is a signal that is not available, and the reason.
type Absence struct {
	Signal Signal
	Reason string
}

// Tier is one way to read counters. The best tier that works is used.
type Tier string

// The tiers of a Sampler, best first, and that of Links.
const (
	TierSyscall Tier = "syscall" // a BPF program reads the threads of the targets
	TierIter    Tier = "iter"    // a BPF program is called for every thread of the host
	TierProcfs  Tier = "procfs"  // files in /proc, which stay open
	TierNetlink Tier = "netlink" // only for Links: netlink (RTM_GETSTATS)
)

// Cost is what the samples themselves cost.
type Cost struct {
	Samples uint64
	// The CPU time, and the elapsed time. On a busy host the elapsed time includes the
	// sampler's own run-queue wait.
	LastCPU, MeanCPU   time.Duration
	LastWall, MeanWall time.Duration
}

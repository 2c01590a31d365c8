package history

import "fmt"

// Signal is a measured quantity. Its number is part of the file format: add new signals at the
// end, and do not reuse numbers.
type Signal uint8

// The signals and their units.
const (
	CPUUsed     Signal = 1 + iota // cores used
	CPUWait                       // cores waited for: run-queue wait per second
	Memory                        // MiB used by the guest, as the balloon tells
	RSS                           // MiB resident on the host
	DiskRead                      // bytes per second
	DiskWrite                     // bytes per second
	NetRx                         // bytes per second received by the guest's taps
	NetTx                         // bytes per second sent
	DirtyRate                     // bytes per second of guest memory dirtied
	MajorFaults                   // per second
	Switches                      // context switches per second
	_                             // 12 to 14 were never written
	_
	_
	CPUDemand   // cores that the VM would have used if nothing had held it back
	CPUUnserved // the part of CPUDemand that no core served; only of HostKey
	CPUOverhead // the part of CPUUsed that is not of the virtual CPUs
	SwapIn      // bytes per second that the guest reads from its own swap
	DiskIOPS    // requests per second
	DiskLatency // mean seconds for a request
	DiskDemand  // bytes per second needed of the local disks, with each request as at least 64 KiB
	// The share of its time that a VM has lost to contention for a resource. HostKey has the sum of its VMs.
	LostCPU
	LostMemory
	LostDisk
	LostNetwork
	AtIOLimit // the share of the time in which a disk of the VM is at its own limit
	// The host's own share of the load on its busiest disk and uplink; only of HostKey.
	OwnDiskShare
	OwnNetworkShare
	SharedLoad  // as DiskDemand, what was served by shared storage
	SharedDelay // the share of its time that a VM has waited longer than usual for shared storage, also under its own load
	SharedHung  // 1 while a shared storage of the VM hangs; otherwise there is no value
	SharedFull  // likewise while it is full, and the VM waits
	StorageRx   // bytes per second that the uplinks have received for disks on shared storage
	StorageTx   // bytes per second sent for them

	numSignals = int(StorageTx) + 1
)

// signalInfo has the name, the unit and the resolution of each signal. Values are rounded to
// multiples of the resolution, so that they compress well. It is finer than what can be measured
// in a second.
var signalInfo = [numSignals]struct {
	name, unit string
	perUnit    float64 // 1 / resolution
}{
	CPUUsed:         {"cpu_used", "cores", 1e4},
	CPUWait:         {"cpu_wait", "cores", 1e4},
	Memory:          {"memory", "MiB", 16},
	RSS:             {"rss", "MiB", 16},
	DiskRead:        {"disk_read", "bytes/s", 1},
	DiskWrite:       {"disk_write", "bytes/s", 1},
	NetRx:           {"net_rx", "bytes/s", 1},
	NetTx:           {"net_tx", "bytes/s", 1},
	DirtyRate:       {"dirty_rate", "bytes/s", 1},
	MajorFaults:     {"major_faults", "1/s", 10},
	Switches:        {"switches", "1/s", 10},
	CPUDemand:       {"cpu_demand", "cores", 1e4},
	CPUUnserved:     {"cpu_unserved", "cores", 1e4},
	CPUOverhead:     {"cpu_overhead", "cores", 1e3},
	SwapIn:          {"swap_in", "bytes/s", 1},
	DiskIOPS:        {"disk_iops", "1/s", 10},
	DiskLatency:     {"disk_latency", "s", 1e5},
	DiskDemand:      {"disk_demand", "bytes/s", 1},
	LostCPU:         {"lost_cpu", "ratio", 1e3},
	LostMemory:      {"lost_memory", "ratio", 1e3},
	LostDisk:        {"lost_disk", "ratio", 1e3},
	LostNetwork:     {"lost_network", "ratio", 1e3},
	AtIOLimit:       {"at_io_limit", "ratio", 100},
	OwnDiskShare:    {"own_disk_share", "ratio", 100},
	OwnNetworkShare: {"own_network_share", "ratio", 100},
	SharedLoad:      {"shared_load", "bytes/s", 1},
	SharedDelay:     {"shared_delay", "ratio", 1e3},
	SharedHung:      {"shared_hung", "ratio", 100},
	SharedFull:      {"shared_full", "ratio", 100},
	StorageRx:       {"storage_rx", "bytes/s", 1},
	StorageTx:       {"storage_tx", "bytes/s", 1},
}

// Valid reports whether s is a known signal.
func (s Signal) Valid() bool { return int(s) < numSignals && signalInfo[s].name != "" }

// String returns the name of the signal, such as "cpu_used".
func (s Signal) String() string {
	if !s.Valid() {
		return fmt.Sprintf("signal(%d)", uint8(s))
	}
	return signalInfo[s].name
}

// Unit returns the unit of the signal's values, such as "cores".
func (s Signal) Unit() string {
	if !s.Valid() {
		return ""
	}
	return signalInfo[s].unit
}

// Signals returns all signals in the order of their numbers.
func Signals() []Signal {
	out := make([]Signal, 0, numSignals-1)
	for s := CPUUsed; int(s) < numSignals; s++ {
		if s.Valid() {
			out = append(out, s)
		}
	}
	return out
}

// ParseSignal returns the signal with a name. It is the inverse of String.
func ParseSignal(name string) (Signal, error) {
	for _, s := range Signals() {
		if s.String() == name {
			return s, nil
		}
	}
	return 0, fmt.Errorf("signal %q is not known; use a name such as cpu_used or memory", name)
}

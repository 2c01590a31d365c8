package counters

import "headroom/agent/platform"

// Readings are the counters of some VMs, by UUID.
type Readings struct {
	Memory map[string]platform.MemoryStats
	Disks  map[string][]platform.DiskStats
	// Gaps has the VMs that could not be read. Another VM lacks a figure only if its guest does not report it.
	Gaps map[string]Gap
}

// NewReadings returns empty Readings.
func NewReadings() Readings {
	return Readings{Memory: map[string]platform.MemoryStats{}, Disks: map[string][]platform.DiskStats{}, Gaps: map[string]Gap{}}
}

// Gap is why a VM has no counters.
type Gap uint8

// The causes of a Gap.
const (
	NoGap Gap = iota
	QEMUHangs
	QEMUIsBusy
	// OthersHang means that it was not asked, because one more call that hangs could block libvirtd.
	OthersHang
	PlatformFails
	// Postponed means that the time for one round of readings was up. Its last reading stays valid.
	Postponed
)

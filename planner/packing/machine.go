package packing

// maxThreads is far above any real host.
const maxThreads = 1 << 16

// Machine has a host's own figures, to show them to people. The packing ignores them.
type Machine struct {
	// Cores are physical ones; 0: not known.
	Cores   int `json:"cores,omitempty"`
	Threads int `json:"threads"`
	// VCPUs are those of the VMs that run on it.
	VCPUs     int     `json:"vcpus,omitempty"`
	MemoryMiB float64 `json:"memory_mib"`
	// MemoryUse is the share of MemoryMiB that is in use, also by the host itself.
	MemoryUse float64 `json:"memory_use"`
	// CPUModel and CPUType are as in platform.HostInfo, if that has a type.
	CPUModel string `json:"cpu_model,omitempty"`
	CPUType  string `json:"cpu_type,omitempty"`
}

// IsKnown is false for missing or impossible figures.
func (m Machine) IsKnown() bool {
	hasCPUs := m.Threads > 0 && m.Threads <= maxThreads && m.Cores >= 0 && m.Cores <= m.Threads
	return hasCPUs && m.MemoryMiB > 0 && isAmount(m.MemoryMiB) && m.MemoryUse >= 0 && m.MemoryUse <= 1
}

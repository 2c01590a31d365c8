package platform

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

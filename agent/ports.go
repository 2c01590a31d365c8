package agent

import (
	"context"

	"headroom/agent/host"
	"headroom/agent/migration"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/socket"
	"headroom/agent/vms"
	"headroom/mesh"
)

// The interfaces of this file are what the agent needs of the parts that Open opens.
// Most consist of what single packages need.

// Driver is the hypervisor of a host that hands its VMs over itself: hypervisor.Libvirt, or
// simulated.Driver.
type Driver interface {
	migration.Hypervisor
	socket.Driver
	Domains(ctx context.Context) ([]platform.Domain, error)
	Memory(ctx context.Context) (map[string]platform.MemoryStats, error)
	// DirtyRate measures for about a second. It returns ErrJobActive during a
	// migration.
	DirtyRate(ctx context.Context, id string) (bytesPerSecond float64, err error)
	// CompareDisks returns the problems with the disks of another host's VM: those that
	// are not proven to be the same here.
	CompareDisks(ctx context.Context, disks []platform.Disk) []string
	// CompareHardware returns what another host's VM, of the given machine type, would lack
	// here.
	CompareHardware(ctx context.Context, machine string, h platform.Hardware) []string
	HostInfo(ctx context.Context) (platform.HostInfo, error)
	// DestroyRest destroys what the hypervisor keeps of a VM that did not arrive, if libvirt has
	// lost it.
	DestroyRest(ctx context.Context, id string) error
	Events() <-chan platform.Event
}

// Sampler reads the VMs' counters: bpf.Sampler, or a simulated one.
type Sampler interface {
	vms.Sampler
	socket.Reader
}

// Links reads the counters of network interfaces: bpf.Links.
type Links interface {
	vms.Links
	socket.Reader
}

// Mesh connects this host to its cluster: mesh.Mesh.
type Mesh interface {
	peers.Mesh
	socket.Mesh
	OpenStream(ctx context.Context, to mesh.HostID, kind string, request []byte) (mesh.Stream, error)
	HandleStream(kind string, fn mesh.StreamHandler)
}

// Store is the history: history.Store.
type Store interface {
	vms.Store
	peers.History
	records.Store
	socket.Store
	// Run writes to the disk and removes old data until ctx ends.
	Run(ctx context.Context)
}

// HostReader measures the host as a whole: host.Reader.
type HostReader interface {
	Status() (host.Status, error)
}

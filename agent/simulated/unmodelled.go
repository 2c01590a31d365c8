package simulated

import (
	"context"
	"os"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
)

// These methods ask about things that no simulated host has. libvirt.Simulation says where the driver makes a difference.

// FindManagedSave finds nothing: no simulated VM is ever saved.
func (d *Driver) FindManagedSave(context.Context, string) (string, error) { return "", nil }

// ListNativeDomains finds nothing, as under QEMU.
func (d *Driver) ListNativeDomains() (map[string]int, error) { return nil, nil }

// DropCopy does nothing: a simulated migration ends with its agent.
func (d *Driver) DropCopy(context.Context, string) error { return nil }

// DestroyRest does nothing, for the same reason.
func (d *Driver) DestroyRest(context.Context, string) error { return nil }

// MeasureFile finds no file: the pool only counts bytes.
func (d *Driver) MeasureFile(context.Context, string) (hypervisor.FileSizes, error) {
	return hypervisor.FileSizes{}, os.ErrNotExist
}

// CompareDisks finds nothing: all simulated hosts have the same shared storage.
func (d *Driver) CompareDisks(context.Context, []platform.Disk) []string { return nil }

// IdentifyWrittenDisks finds nothing: no hook asks before a simulated VM starts.
func (d *Driver) IdentifyWrittenDisks(context.Context, string) (platform.Domain, error) {
	return platform.Domain{}, nil
}

// CompareHardware finds nothing: all simulated hosts are the same.
func (d *Driver) CompareHardware(context.Context, string, platform.Hardware) []string { return nil }

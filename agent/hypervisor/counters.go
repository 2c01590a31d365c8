package hypervisor

import (
	"context"
	"slices"

	"libvirt.org/go/libvirt"

	"headroom/agent/platform"
)

// ReadCounters is Memory and DiskStats for some of the listed VMs. It leaves out what cannot be read now. PollDomains then
// finds out whether those VMs hang.
func (d *Libvirt) ReadCounters(ctx context.Context, ids []string) (map[string]MemoryStats, map[string][]platform.DiskStats) {
	if !d.dialect.complete {
		return nil, nil
	}
	isWanted := func(id string) bool { return slices.Contains(ids, id) }

	// The balloons come first. A QEMU that hangs then shows as busy, and does not hold up the disks of the other VMs.
	memory, memoryErr := d.readMemory(ctx, isWanted)
	disks, disksErr := d.readDiskStats(ctx, isWanted)
	if memoryErr != nil || disksErr != nil {
		for _, id := range ids {
			d.changed.NoteChange(id)
		}
	}
	return memory, disks
}

// selectDomains lists the domains in a state, and returns the wanted ones by UUID. Free them with freeDomains.
func selectDomains(c *libvirt.Connect, state libvirt.ConnectListAllDomainsFlags, isWanted func(id string) bool) (map[string]*libvirt.Domain, error) {
	all, err := c.ListAllDomains(state)
	if err != nil {
		return nil, err
	}

	wanted := map[string]*libvirt.Domain{}
	for i := range all {
		id, err := all[i].GetUUIDString()
		if err == nil && isWanted(id) {
			wanted[id] = &all[i]
		} else {
			_ = all[i].Free() // fails only for a domain that is not one
		}
	}
	return wanted, nil
}

func freeDomains(domains map[string]*libvirt.Domain) {
	for _, x := range domains {
		_ = x.Free() // fails only for a domain that is not one
	}
}

func isAnyDomain(string) bool { return true }

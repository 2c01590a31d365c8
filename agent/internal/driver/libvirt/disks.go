package libvirt

import (
	"context"
	"errors"
	"fmt"

	"headroom/agent/hypervisor"
	"headroom/agent/images"
	"headroom/agent/platform"
	"headroom/agent/tunnel"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// CompareDisks returns the problems with the disks of another host's VM: those that are not proven
// to be the same here, and why the others cannot be copied.
func (d *Driver) CompareDisks(ctx context.Context, need planner.Need) []string {
	var shared, copied []platform.Disk
	var problems []string
	for _, disk := range need.Disks {
		own := platform.Disk{Target: disk.Target, Source: disk.Source, Pool: disk.Pool, Identity: disk.Identity, Image: (*platform.Image)(disk.Image)}
		if disk.Image != nil {
			copied = append(copied, own)
			continue
		}
		shared = append(shared, own)
		if d.Images != nil {
			if err := d.Images.CheckLeft(ctx, disk.Source); err != nil {
				problems = append(problems, fmt.Sprintf("disk %s: %v", disk.Target, err))
			}
		}
	}
	problems = append(problems, d.hv.CompareDisks(ctx, shared)...)
	switch {
	case len(copied) == 0:
	case d.Images == nil:
		problems = append(problems, "its disks cannot be copied to this host")
	case d.isStandby(need.VM):
		problems = append(problems, "it is defined here too, with disks that are not its own: remove that definition (virsh undefine) to copy its disks here")
	default:
		problems = append(problems, d.Images.CheckRoom(ctx, need.VM, copied)...)
	}
	return problems
}

// warnOfOldImages raises an alarm for each VM that somebody has started with an image that was left
// behind. Only the goroutine of the inventory calls it.
func (d *Driver) warnOfOldImages(ctx context.Context, domains []platform.Domain) {
	if d.Images == nil {
		return
	}
	old := map[string]bool{}
	for i := range domains {
		dom := &domains[i]
		if !dom.State.Live() {
			continue
		}
		for _, disk := range dom.Disks {
			err := d.Images.CheckLeft(ctx, disk.Source)
			if err == nil {
				continue
			}
			if old[dom.ID] = true; !d.usesOldImage[dom.ID] {
				text := fmt.Sprintf("%s runs here with an old disk, and lacks what was written since: %v", dom.Name, err)
				d.agent.Logger.Error("a VM runs with an old disk", "vm", dom.Name, "alarm", text)
				d.agent.Alarm(dom.ID, text)
			}
			break
		}
	}
	d.usesOldImage = old
}

// prepareDisks lets the destination make empty images for the disks that move with a VM.
func (d *Driver) prepareDisks(ctx context.Context, source *tunnel.Source, e negotiate.StartMigration, dom *platform.Domain) ([]hypervisor.CopiedDisk, error) {
	disks := dom.CopiedDisks()
	if len(disks) == 0 {
		return nil, nil
	}
	if d.Images == nil || e.KeepDefinition {
		return nil, errors.New("its disks cannot move: the destination has a definition of the VM with other disks")
	}
	if err := d.Images.NoteDeparture(ctx, e, dom.Name, disks); err != nil {
		return nil, err
	}
	made, err := source.RequestImages(ctx, e)
	if err != nil {
		return nil, fmt.Errorf("let the destination make images for its disks: %w", err)
	}
	var out []hypervisor.CopiedDisk
	for _, disk := range disks {
		if made[disk.Target] == "" {
			return nil, fmt.Errorf("the destination has made no image for disk %s", disk.Target)
		}
		out = append(out, hypervisor.CopiedDisk{Target: disk.Target, From: disk.Source, To: made[disk.Target]})
	}
	return out, nil
}

// makeImages makes images for the disks that a VM brings along.
func (d *Driver) makeImages(ctx context.Context, from negotiate.HostID, vm negotiate.VMID,
	attempt negotiate.Attempt, lease negotiate.LeaseID) (map[string]string, error) {
	need, ok := d.agent.Cluster.NeedOfArrival(vm, from)
	if !ok || d.Images == nil {
		return nil, tunnel.ErrNoLease
	}
	var disks []platform.Disk
	for _, disk := range need.Disks {
		if disk.Image != nil {
			disks = append(disks, platform.Disk{Target: disk.Target, Source: disk.Source, Image: (*platform.Image)(disk.Image)})
		}
	}
	return d.Images.Make(ctx, images.Arrival{VM: vm, Name: need.Name, Attempt: attempt, Lease: lease, From: from}, disks)
}

// findArrivingDisks returns the disks that a VM may use here. Those that it brings along have the
// images that were made for them, and no other file.
func (d *Driver) findArrivingDisks(vm negotiate.VMID, attempt negotiate.Attempt, lease negotiate.LeaseID, disks []planner.Disk) []platform.Disk {
	var made map[string]string
	if d.Images != nil {
		made = d.Images.Paths(vm, attempt, lease)
	}
	var out []platform.Disk
	for _, disk := range disks {
		own := platform.Disk{Target: disk.Target, Source: disk.Source, Pool: disk.Pool, Image: (*platform.Image)(disk.Image)}
		if disk.Image != nil {
			if own.Source = made[disk.Target]; own.Source == "" {
				continue
			}
		}
		out = append(out, own)
	}
	return out
}

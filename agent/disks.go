package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"headroom/agent/hypervisor"
	"headroom/agent/images"
	"headroom/agent/platform"
	"headroom/agent/tunnel"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// openImages returns what keeps track of the disks that move with their VMs, or nil if this
// hypervisor moves none.
func (a *Agent) openImages() (*images.Keeper, error) {
	if a.opts.Images == nil {
		return nil, nil
	}
	return images.Open(images.Options{Hypervisor: a.opts.Images, Journal: a.opts.Journal, FindLease: a.manager.FindLease, Logger: a.log.With("part", "images"),
		IsLeaving: func(vm negotiate.VMID) bool { return slices.Contains(a.manager.Snapshot().Outgoing, vm) }})
}

// compareDisks returns the problems with the disks of another host's VM: those that are not proven
// to be the same here, and why the others cannot be copied.
func (a *Agent) compareDisks(ctx context.Context, need planner.Need) []string {
	var shared, copied []platform.Disk
	var problems []string
	for _, d := range need.Disks {
		disk := platform.Disk{Target: d.Target, Source: d.Source, Pool: d.Pool, Identity: d.Identity, Image: (*platform.Image)(d.Image)}
		if d.Image != nil {
			copied = append(copied, disk)
			continue
		}
		shared = append(shared, disk)
		if a.images != nil {
			if err := a.images.CheckLeft(ctx, d.Source); err != nil {
				problems = append(problems, fmt.Sprintf("disk %s: %v", d.Target, err))
			}
		}
	}
	problems = append(problems, a.opts.Driver.CompareDisks(ctx, shared)...)
	switch {
	case len(copied) == 0:
	case a.images == nil:
		problems = append(problems, "its disks cannot be copied to this host")
	case a.isStandby(need.VM):
		problems = append(problems, "it is defined here too, with disks that are not its own: remove that definition (virsh undefine) to copy its disks here")
	default:
		problems = append(problems, a.images.CheckRoom(ctx, need.VM, copied)...)
	}
	return problems
}

// warnOfOldImages raises an alarm for each VM that somebody has started with an image that was left
// behind. Only the goroutine of the inventory calls it.
func (a *Agent) warnOfOldImages(ctx context.Context, domains []platform.Domain) {
	if a.images == nil {
		return
	}
	old := map[string]bool{}
	for i := range domains {
		dom := &domains[i]
		if !dom.State.Live() {
			continue
		}
		for _, d := range dom.Disks {
			err := a.images.CheckLeft(ctx, d.Source)
			if err == nil {
				continue
			}
			if old[dom.ID] = true; !a.usesOldImage[dom.ID] {
				text := fmt.Sprintf("%s runs here with an old disk, and lacks what was written since: %v", dom.Name, err)
				a.log.Error("a VM runs with an old disk", "vm", dom.Name, "alarm", text)
				a.totals.AddAlarm()
				a.publish("alarm", dom.ID, text)
			}
			break
		}
	}
	a.usesOldImage = old
}

// withoutGrowth returns the disks without what changes while the VM runs.
func withoutGrowth(disks []planner.Disk) []planner.Disk {
	out := slices.Clone(disks)
	for i := range out {
		if image := out[i].Image; image != nil {
			out[i].Image = &planner.Image{Format: image.Format, Size: image.Size}
		}
	}
	return out
}

// prepareDisks lets the destination make empty images for the disks that move with a VM.
func (a *Agent) prepareDisks(ctx context.Context, source *tunnel.Source, e negotiate.StartMigration, dom *platform.Domain) ([]hypervisor.CopiedDisk, error) {
	disks := dom.CopiedDisks()
	if len(disks) == 0 {
		return nil, nil
	}
	if a.images == nil || e.KeepDefinition {
		return nil, errors.New("its disks cannot move: the destination has a definition of the VM with other disks")
	}
	if err := a.images.NoteDeparture(ctx, e, dom.Name, disks); err != nil {
		return nil, err
	}
	made, err := source.RequestImages(ctx, e)
	if err != nil {
		return nil, fmt.Errorf("let the destination make images for its disks: %w", err)
	}
	var out []hypervisor.CopiedDisk
	for _, d := range disks {
		if made[d.Target] == "" {
			return nil, fmt.Errorf("the destination has made no image for disk %s", d.Target)
		}
		out = append(out, hypervisor.CopiedDisk{Target: d.Target, From: d.Source, To: made[d.Target]})
	}
	return out, nil
}

// makeImages makes images for the disks that a VM brings along.
func (a *Agent) makeImages(ctx context.Context, from negotiate.HostID, vm negotiate.VMID,
	attempt negotiate.Attempt, lease negotiate.LeaseID) (map[string]string, error) {
	need, ok := a.cluster.NeedOfArrival(vm, from)
	if !ok || a.images == nil {
		return nil, tunnel.ErrNoLease
	}
	var disks []platform.Disk
	for _, d := range need.Disks {
		if d.Image != nil {
			disks = append(disks, platform.Disk{Target: d.Target, Source: d.Source, Image: (*platform.Image)(d.Image)})
		}
	}
	return a.images.Make(ctx, images.Arrival{VM: vm, Name: need.Name, Attempt: attempt, Lease: lease, From: from}, disks)
}

// findArrivingDisks returns the disks that a VM may use here. Those that it brings along have the
// images that were made for them, and no other file.
func (a *Agent) findArrivingDisks(vm negotiate.VMID, attempt negotiate.Attempt, lease negotiate.LeaseID, disks []planner.Disk) []platform.Disk {
	var made map[string]string
	if a.images != nil {
		made = a.images.Paths(vm, attempt, lease)
	}
	var out []platform.Disk
	for _, d := range disks {
		disk := platform.Disk{Target: d.Target, Source: d.Source, Pool: d.Pool, Image: (*platform.Image)(d.Image)}
		if d.Image != nil {
			if disk.Source = made[d.Target]; disk.Source == "" {
				continue
			}
		}
		out = append(out, disk)
	}
	return out
}

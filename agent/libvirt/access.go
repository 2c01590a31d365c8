package libvirt

import (
	"context"
	"fmt"
	"slices"

	"headroom/agent/driver"
	"headroom/agent/libvirt/definition"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
	"headroom/planner"
)

// CheckAccess checks the network disks of another host's VM, and warns of those that it has no claim for.
func (d *Driver) CheckAccess(ctx context.Context, need planner.Need, depth safety.Depth) safety.Verdict {
	claims := driver.HardwareOf(&need).Claims
	verdict := d.hv.CheckAccess(ctx, claims, depth)
	hasClaims := slices.ContainsFunc(claims, func(c guestspec.Claim) bool { return c.Kind == safety.KindNetworkDisk })
	for _, disk := range disksOf(&need) {
		switch isRemote, _ := (&platform.Domain{Disks: []platform.Disk{disk}}).HasNetworkDisks(); {
		case isRemote && disk.Pool != "":
			verdict.Add(fmt.Errorf("the identity of volumes in network pools is %w: only the pools' definitions are compared", safety.ErrUnchecked))
		case isRemote && !hasClaims:
			verdict.Add(fmt.Errorf("network disks are %w: upgrade headroom on the VM's host", safety.ErrUnchecked))
		}
	}
	verdict.Add(checkReenlightenment(&need))
	return verdict
}

// checkReenlightenment warns of a VM whose state this host's QEMU may refuse at the very end of the copy.
func checkReenlightenment(need *planner.Need) error {
	isOffered := slices.ContainsFunc(driver.HardwareOf(need).Claims, func(c guestspec.Claim) bool {
		return c.Kind == string(definition.Reenlightenment) && !c.Saved
	})
	if !isOffered || need.Method == planner.MethodOffline {
		return nil
	}

	return fmt.Errorf("the use of reenlightenment by %.60s is %w: if the guest runs Hyper-V, WSL 2 or VBS, its live migration "+
		"fails until you add <timer name='tsc' frequency='HERTZ'/> to its <clock>, and restart it", need.Name, safety.ErrUnchecked)
}

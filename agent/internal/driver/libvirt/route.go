package libvirt

import (
	"context"
	"errors"
	"fmt"

	"headroom/agent/hypervisor"
	"headroom/agent/internal/driver"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/tunnel"
	"headroom/planner/negotiate"
)

// openRoute returns how this host's libvirt reaches that of the destination: through the
// agents' own connection, or by libvirt.migrate_uri if that is set.
func (d *Driver) openRoute(ctx context.Context, e negotiate.StartMigration) (migration.Route, error) {
	if d.agent.Config().Libvirt.MigrateURI != "" {
		address, err := d.agent.Cluster.Address(e.To)
		return migration.Route{DestURI: d.agent.Config().Libvirt.URIOf(address)}, err
	}
	if d.agent.Mesh == nil {
		return migration.Route{}, errors.New(d.agent.Cluster.WhyAlone())
	}
	dom, ok, err := d.hv.Lookup(ctx, string(e.VM))
	if err == nil && !ok {
		err = platform.ErrNoSuchDomain
	}
	if err != nil {
		return migration.Route{}, fmt.Errorf("look up the VM: %w", err)
	}
	transport := hypervisor.TransportOf(d.agent.Config().Libvirt.URI)
	source := tunnel.Source{OpenStream: d.agent.Mesh.OpenStream, DropCopy: d.hv.DropCopy, Folder: tunnel.DefaultFolder, Transport: transport}
	disks, err := d.prepareDisks(ctx, &source, e, &dom)
	if err != nil {
		return migration.Route{}, err
	}
	r, err := source.Open(e, dom.Name, len(disks) > 0)
	if err != nil {
		return migration.Route{}, err
	}
	out := migration.Route{DestURI: r.ControlURI, DataURI: r.DataURI, Tunnelled: transport.Tunnelled, Disks: disks, DisksURI: r.DisksURI, Close: r.Close}
	out.VouchedImages = dom.HasVouchedImages()
	if transport.Tunnelled {
		out.Cancel = r.Cancel
	}
	return out, nil
}

// acceptTunnels lets other hosts send the VMs for which they have a lease.
func (d *Driver) acceptTunnels(ctx context.Context) error {
	dest := d.tunnel
	if d.agent.Mesh == nil || dest == nil {
		return nil
	}
	dest.FindLease, dest.Admit, dest.MakeImages, dest.Logger = d.findArrival, d.admitArrival, d.makeImages, d.agent.Logger.With("part", "tunnel")
	dest.IsAwaited, dest.DestroyRest = d.isAwaited, d.hv.DestroyRest
	if err := dest.CancelArrivals(ctx); err != nil {
		return err
	}
	d.agent.Mesh.HandleStream(tunnel.StreamKind, dest.Accept)
	return nil
}

// isAwaited reports whether libvirt waits for a VM that was coming in.
func (d *Driver) isAwaited(ctx context.Context, vm negotiate.VMID) (bool, error) {
	p, err := d.hv.Progress(ctx, string(vm))
	if errors.Is(err, platform.ErrNoSuchDomain) {
		return false, nil
	}
	return p.Active, err
}

func (d *Driver) admitArrival(ctx context.Context, from negotiate.HostID, vm negotiate.VMID, attempt negotiate.Attempt, lease negotiate.LeaseID) error {
	return d.AdmitArrival(ctx, negotiate.PrepareCheck{VM: vm, Source: from, Attempt: attempt, Lease: lease})
}

// findArrival returns what was agreed for a lease that another host uses now.
func (d *Driver) findArrival(ctx context.Context, from negotiate.HostID, vm negotiate.VMID,
	attempt negotiate.Attempt, lease negotiate.LeaseID) (hypervisor.Arrival, error) {
	r, err := d.FindLease(ctx, vm)
	if err != nil {
		return hypervisor.Arrival{}, err
	}
	switch {
	case r.Source != from || r.Attempt != attempt || r.Lease != lease || lease == "":
		return hypervisor.Arrival{}, tunnel.ErrNoLease
	case r.State != negotiate.DestLeased && r.State != negotiate.DestIncoming:
		return hypervisor.Arrival{}, fmt.Errorf("%w: it has ended (%s)", tunnel.ErrNoLease, r.State)
	case r.Guard != negotiate.GuardPaused:
		return hypervisor.Arrival{}, fmt.Errorf("%w with the guard %q: set migration.guard to \"paused\", or libvirt.migrate_uri", tunnel.ErrNoLease, r.Guard)
	}
	need, ok := d.agent.Cluster.NeedOfArrival(vm, from)
	if !ok {
		return hypervisor.Arrival{}, fmt.Errorf("%w: the agent of this host was restarted after it had checked the VM", tunnel.ErrNoLease)
	}
	out := hypervisor.Arrival{ID: string(vm), Name: need.Name, MemoryMiB: float64(need.Memory), VCPUs: need.VCPUs, Networks: need.Networks,
		SharedPaths: d.agent.Config().Libvirt.SharedPaths, Claims: driver.HardwareOf(&need).Claims}
	out.Disks = d.findArrivingDisks(vm, attempt, lease, need.Disks)
	return out, nil
}

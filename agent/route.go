package agent

import (
	"context"
	"errors"
	"fmt"

	"headroom/agent/hypervisor"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/tunnel"
	"headroom/planner/negotiate"
)

// openRoute returns how this host's libvirt reaches that of the destination: through the
// agents' own connection, or by libvirt.migrate_uri if that is set.
func (a *Agent) openRoute(ctx context.Context, e negotiate.StartMigration) (migration.Route, error) {
	if a.config().Libvirt.MigrateURI != "" {
		address, err := a.cluster.Address(e.To)
		return migration.Route{DestURI: a.config().Libvirt.URIOf(address)}, err
	}
	if a.opts.Mesh == nil {
		return migration.Route{}, errors.New(a.cluster.WhyAlone())
	}
	dom, ok, err := a.opts.Driver.Lookup(ctx, string(e.VM))
	if err == nil && !ok {
		err = platform.ErrNoSuchDomain
	}
	if err != nil {
		return migration.Route{}, fmt.Errorf("look up the VM: %w", err)
	}
	transport := hypervisor.TransportOf(a.config().Libvirt.URI)
	source := tunnel.Source{OpenStream: a.opts.Mesh.OpenStream, DropCopy: a.opts.Driver.DropCopy, Folder: tunnel.DefaultFolder, Transport: transport}
	disks, err := a.prepareDisks(ctx, &source, e, &dom)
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
func (a *Agent) acceptTunnels(ctx context.Context) error {
	d := a.opts.Tunnel
	if a.opts.Mesh == nil || d == nil {
		return nil
	}
	d.FindLease, d.Admit, d.MakeImages, d.Logger = a.findArrival, a.admitArrival, a.makeImages, a.log.With("part", "tunnel")
	d.IsAwaited, d.DestroyRest = a.isAwaited, a.opts.Driver.DestroyRest
	if err := d.CancelArrivals(ctx); err != nil {
		return err
	}
	a.opts.Mesh.HandleStream(tunnel.StreamKind, d.Accept)
	return nil
}

// isAwaited reports whether libvirt waits for a VM that was coming in.
func (a *Agent) isAwaited(ctx context.Context, vm negotiate.VMID) (bool, error) {
	p, err := a.opts.Driver.Progress(ctx, string(vm))
	if errors.Is(err, platform.ErrNoSuchDomain) {
		return false, nil
	}
	return p.Active, err
}

func (a *Agent) admitArrival(ctx context.Context, from negotiate.HostID, vm negotiate.VMID, attempt negotiate.Attempt, lease negotiate.LeaseID) error {
	return a.manager.AdmitArrival(ctx, negotiate.PrepareCheck{VM: vm, Source: from, Attempt: attempt, Lease: lease})
}

// findArrival returns what was agreed for a lease that another host uses now.
func (a *Agent) findArrival(ctx context.Context, from negotiate.HostID, vm negotiate.VMID,
	attempt negotiate.Attempt, lease negotiate.LeaseID) (hypervisor.Arrival, error) {
	r, err := a.manager.FindLease(ctx, vm)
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
	need, ok := a.cluster.NeedOfArrival(vm, from)
	if !ok {
		return hypervisor.Arrival{}, fmt.Errorf("%w: the agent of this host was restarted after it had checked the VM", tunnel.ErrNoLease)
	}
	out := hypervisor.Arrival{ID: string(vm), Name: need.Name, MemoryMiB: float64(need.Memory), VCPUs: need.VCPUs, Networks: need.Networks,
		SharedPaths: a.config().Libvirt.SharedPaths, Claims: hardwareOf(&need).Claims}
	out.Disks = a.findArrivingDisks(vm, attempt, lease, need.Disks)
	return out, nil
}

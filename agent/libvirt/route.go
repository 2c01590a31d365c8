package libvirt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"headroom/agent/driver"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/libvirt/images"
	"headroom/agent/libvirt/mover"
	"headroom/agent/libvirt/tunnel"
	"headroom/agent/platform"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// openRoute returns how this host's libvirt reaches that of the destination: through the
// agents' own connection, or by libvirt.migrate_uri if that is set.
func (d *Driver) openRoute(ctx context.Context, e negotiate.StartMigration) (mover.Route, error) {
	if d.agent.Config().Libvirt.MigrateURI != "" {
		address, err := d.agent.Cluster.Address(e.To)
		return mover.Route{DestURI: d.agent.Config().Libvirt.URIOf(address)}, err
	}
	dom, err := d.beginDeparture(ctx, e)
	if err != nil {
		return mover.Route{}, err
	}
	transport := hypervisor.TransportOf(d.agent.Config().Libvirt.URI)
	source := tunnel.Source{OpenStream: d.agent.Mesh.OpenStream, DropCopy: d.hv.DropCopy, Folder: tunnel.DefaultFolder, Transport: transport}
	files, err := d.sendFiles(ctx, e, &dom)
	out := mover.Route{Tunnelled: transport.Tunnelled, Relocations: files.Relocations, VouchedImages: dom.HasVouchedImages()}
	out.BytesSent = func() uint64 { return files.Bytes }
	if err == nil && len(files.Relocations) > 0 {
		err = d.checkSameDevices(ctx, &dom)
	}
	if err == nil {
		err = addMirroredDisks(&out, &dom)
	}
	if err != nil {
		return out, err
	}
	source.IsReachable = d.agent.Cluster.IsReachable
	session := d.compression.Begin(ctx, e.To)
	source.Compression = session
	r, err := source.Open(e, dom.Name, len(out.Disks) > 0)
	if err != nil {
		session.Close()
		return out, err
	}
	out.DestURI, out.DataURI, out.DisksURI = r.ControlURI, r.DataURI, r.DisksURI
	out.Close = func() error {
		defer session.Close()
		return r.Close()
	}
	if session != nil {
		out.Compressor = session
		out.BytesSaved = func() uint64 { return files.SavedBytes + session.Saved() }
	}
	out.BytesSent = func() uint64 { return files.Bytes + r.BytesSent() }
	out.CloseData, out.HasSentMemory = r.CloseData, r.HasSentMemory
	out.DiscardMemory = r.DiscardMemory
	out.CloseControl = r.CloseControl
	out.IsPrepared = r.IsPrepared
	out.AwaitsDestination = r.AwaitsDestination
	if len(out.Disks) > 0 && d.transfers != nil {
		out.Explain = func(ctx context.Context) error { return d.transfers.Explain(ctx, e) }
	}
	if transport.Tunnelled {
		out.Cancel, out.BytesSent, out.HasSentMemory = r.Cancel, nil, nil
	}
	return out, nil
}

// checkSameDevices returns an error if a VM has changed while its files were sent. They were recorded by their paths, and
// the lease is for the devices that it had.
func (d *Driver) checkSameDevices(ctx context.Context, before *platform.Domain) error {
	now, err := d.lookupMigratable(ctx, planner.VMID(before.ID))
	if err != nil && now.ID != "" && now.State != before.State {
		return fmt.Errorf("its state has %w: %w", platform.ErrChanged, err)
	}
	if err != nil {
		return err
	}
	isNew := func(disk platform.Disk) bool {
		return !slices.ContainsFunc(before.Disks, func(old platform.Disk) bool { return old.Path() == disk.Path() })
	}
	// The files of its snapshots are no longer listed, so only the disks that QEMU mirrors must still be there.
	isDetached := func(old platform.Disk) bool {
		return !old.ReadOnly && !slices.ContainsFunc(now.Disks, func(disk platform.Disk) bool { return old.Path() == disk.Path() && !disk.ReadOnly })
	}
	if slices.ContainsFunc(now.Disks, isNew) || slices.ContainsFunc(before.CopiedDisks(), isDetached) ||
		!slices.Equal(now.Networks, before.Networks) || now.VCPUs != before.VCPUs || now.MaxMemoryMiB != before.MaxMemoryMiB {
		return fmt.Errorf("its devices have %w: try again", platform.ErrChanged)
	}
	return nil
}

// acceptTunnels lets other hosts send the VMs for which they have a lease.
func (d *Driver) acceptTunnels(ctx context.Context) error {
	dest := d.tunnel
	if d.agent.Mesh == nil || dest == nil {
		return nil
	}
	dest.FindLease, dest.Admit, dest.Logger = d.findArrival, d.admitArrival, d.agent.Logger.With("part", "tunnel")
	dest.IsAwaited, dest.DestroyRest = d.isAwaited, d.hv.DestroyRest
	dest.Compression, dest.NoteCompression = d.compression, d.agent.NoteCompression
	if err := dest.CancelArrivals(ctx); err != nil {
		return err
	}
	if d.transfers != nil {
		dest.GuardSpace = d.transfers.GuardSpace
		d.agent.Mesh.HandleStream(images.StreamKind, d.transfers.Accept)
	}
	d.agent.Mesh.HandleStream(tunnel.StreamKind, dest.Accept)
	return nil
}

// isAwaited reports whether libvirt waits for a VM that was coming in.
func (d *Driver) isAwaited(ctx context.Context, vm planner.VMID) (bool, error) {
	p, err := d.hv.Progress(ctx, string(vm))
	if errors.Is(err, platform.ErrNoSuchDomain) {
		return false, nil
	}
	return p.Active, err
}

func (d *Driver) admitArrival(ctx context.Context, from planner.HostID, vm planner.VMID, attempt planner.Attempt, lease planner.LeaseID) error {
	return d.AdmitArrival(ctx, negotiate.PrepareCheck{VM: vm, Source: from, Attempt: attempt, Lease: lease})
}

// findArrival returns what was agreed for a lease that another host uses now.
func (d *Driver) findArrival(ctx context.Context, from planner.HostID, vm planner.VMID,
	attempt planner.Attempt, lease planner.LeaseID) (hypervisor.Arrival, error) {
	terms, err := d.findLeaseTerms(ctx, from, images.Token{VM: vm, Attempt: attempt, Lease: lease})
	if err != nil {
		return hypervisor.Arrival{}, err
	}
	if terms.IsOffline {
		return hypervisor.Arrival{}, fmt.Errorf("%w: it is for a VM that is shut off", tunnel.ErrNoLease)
	}
	d.permitDisks(&terms)
	return terms.Arrival, nil
}

// findLeaseTerms is findArrival with the disks as the source has described them.
func (d *Driver) findLeaseTerms(ctx context.Context, from planner.HostID, token images.Token) (images.Lease, error) {
	r, err := d.FindLease(ctx, token.VM)
	if err != nil {
		return images.Lease{}, err
	}
	switch {
	case r.Source != from || r.Attempt != token.Attempt || r.Lease != token.Lease || token.Lease == "":
		return images.Lease{}, tunnel.ErrNoLease
	case r.State != negotiate.DestLeased && r.State != negotiate.DestIncoming:
		return images.Lease{}, fmt.Errorf("%w: it has ended (%s)", tunnel.ErrNoLease, r.State)
	case r.Guard != negotiate.GuardPaused:
		return images.Lease{}, fmt.Errorf("%w with the guard %q: set migration.guard to \"paused\", or libvirt.migrate_uri", tunnel.ErrNoLease, r.Guard)
	}
	need, ok := d.agent.Cluster.NeedOfArrival(token.VM, from)
	if !ok {
		return images.Lease{}, fmt.Errorf("%w: the agent of this host was restarted after it had checked the VM", tunnel.ErrNoLease)
	}
	if r.Need.Offline != (need.Method == planner.MethodOffline) {
		return images.Lease{}, fmt.Errorf("%w: the VM was checked for another method", tunnel.ErrNoLease)
	}
	arrival := hypervisor.Arrival{ID: string(token.VM), Name: need.Name, MemoryMiB: float64(need.Memory), VCPUs: need.VCPUs, Networks: need.Networks,
		SharedPaths: d.agent.Config().Libvirt.SharedPaths, Claims: driver.HardwareOf(&need).Claims, CheckFinding: d.agent.Accepted.NewCheck(&need)}
	return images.Lease{Token: token, From: from, Arrival: arrival, Disks: disksOf(&need), IsOffline: r.Need.Offline}, nil
}

package libvirt

import (
	"context"
	"slices"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// ListOffline describes the VMs that are shut off.
func (d *Driver) ListOffline(ctx context.Context, nameOrID string) ([]platform.Domain, error) {
	all, err := d.hv.Domains(ctx)
	if err != nil {
		return nil, err
	}
	var out []platform.Domain
	for i := range all {
		listed := &all[i]
		isAsked := nameOrID == "" || nameOrID == listed.Name || nameOrID == listed.ID
		isLeaving := listed.State == platform.ShutOff && slices.Contains(d.Snapshot().Outgoing, planner.VMID(listed.ID))
		if !isAsked || !isShutOffHere(listed, string(d.agent.ID)) && !(isLeaving && listed.Reason != platform.ReasonMigrated) {
			continue
		}
		dom, ok, err := d.Lookup(ctx, listed.ID)
		if err != nil {
			return nil, err
		}
		if ok && !dom.State.Live() {
			out = append(out, dom)
		}
	}
	return out, nil
}

// migrateOffline is mover.Options.MigrateOffline.
func (d *Driver) migrateOffline(ctx context.Context, e negotiate.StartMigration) (hypervisor.MigrateResult, error) {
	if d.isSimulated() {
		return d.simulateOffline(ctx, e)
	}

	dom, err := d.beginDeparture(ctx, e)
	if err != nil {
		return hypervisor.MigrateResult{}, err
	}
	sent, err := d.transfers.Send(ctx, e, &dom)
	return hypervisor.MigrateResult{Bytes: sent.Bytes}, err
}

package libvirt

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/planner"
)

// platformName is HostInfo.Platform.
const platformName = "libvirt"

// Connected reports whether libvirtd answers.
func (d *Driver) Connected() (bool, error) { return d.hv.Connected() }

// Lookup returns one domain.
func (d *Driver) Lookup(ctx context.Context, id string) (platform.Domain, bool, error) {
	dom, ok, err := d.hv.Lookup(ctx, id)
	dom.Hardware.Platform = platformName
	if ok {
		d.blockSharedWriter(ctx, &dom)
		checkTunnel := d.newTunnelCheck()
		checkTunnel(&dom)
	}
	return dom, ok, err
}

// HostInfo describes the host.
func (d *Driver) HostInfo(ctx context.Context) (platform.HostInfo, error) {
	info, err := d.hv.HostInfo(ctx)
	if info.Platform = platformName; err == nil {
		info.OtherGuests, err = d.listOtherGuests()
	}
	return info, err
}

// ReadCounters reads the counters that are due.
func (d *Driver) ReadCounters(ctx context.Context, domains []platform.Domain) platform.Readings {
	return d.counters.Poll(ctx, d.hv, domains)
}

// ForgetDomains implements driver.CachingLister.
func (d *Driver) ForgetDomains() { d.hv.ForgetDomains() }

// DirtyRate measures for about a second.
func (d *Driver) DirtyRate(ctx context.Context, id string) (float64, error) {
	return d.hv.DirtyRate(ctx, id)
}

// Domains lists the domains, and does what has to be done with each list.
func (d *Driver) Domains(ctx context.Context) ([]platform.Domain, error) {
	if ok, err := d.hv.Connected(); !ok {
		return nil, fmt.Errorf("the hypervisor does not answer: %w", err)
	}
	askedAt := time.Now()
	domains, err := d.hv.PollDomains(ctx)
	if err != nil {
		return nil, err
	}
	d.deaths.noteDomains(domains, askedAt, !d.isSimulated())
	checkTunnel := d.newTunnelCheck()
	for i := range domains {
		domains[i].Hardware.Platform = platformName
		checkTunnel(&domains[i])
	}
	d.blockSharedWriters(ctx, domains)
	d.updateProgress(ctx)
	d.RestoreAutostart(domains)
	d.warnOfOldImages(ctx, domains)
	d.definitions.Store(findDefinitions(domains, string(d.agent.ID)))
	d.listed.Store(new(slices.Clone(domains)))
	return domains, nil
}

// blockSharedWriters calls blockSharedWriter for the running VMs that write to a file which another definition names.
// That check reads every definition, which is too slow for each VM of each list.
func (d *Driver) blockSharedWriters(ctx context.Context, domains []platform.Domain) {
	writers := map[string]int{}
	for i := range domains {
		for _, disk := range domains[i].Disks {
			if !disk.ReadOnly {
				writers[disk.Path()]++
			}
		}
	}
	isShared := func(disk platform.Disk) bool { return writers[disk.Path()] > 1 }
	for i := range domains {
		if dom := &domains[i]; dom.State.Live() && slices.ContainsFunc(dom.CopiedDisks(), isShared) {
			d.blockSharedWriter(ctx, dom)
		}
	}
}

func (d *Driver) blockSharedWriter(ctx context.Context, dom *platform.Domain) {
	if err := d.checkSoleWriter(ctx, dom); err != nil {
		dom.Block(err.Error())
	}
}

// handleEvents passes on what libvirt says about domains, until ctx ends.
func (d *Driver) handleEvents(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case ev := <-d.hv.Events():
			d.trackShutdowns(ev)
			d.HandleEvent(ev)
			d.deaths.noteEvent(ev)
			if ev.Kind == platform.EventStopped && ev.Detail == platform.ReasonMigrated && d.agent.NoteMigratedAway != nil {
				d.agent.NoteMigratedAway(planner.VMID(ev.ID))
			}
			if ev.Kind == platform.EventResumed && ev.Detail == platform.ReasonMigrated && d.agent.NoteMigratedHere != nil {
				d.agent.NoteMigratedHere(planner.VMID(ev.ID))
			}
			if ev.Kind == platform.EventStarted && d.transfers != nil {
				d.transfers.NoteStart(planner.VMID(ev.ID))
			}
			d.agent.Publish(api.Event{Kind: "domain", VM: ev.ID, Text: ev.String()})
			// A VM changes several times while it migrates, and must not wait while libvirt
			// describes all domains. The end of a migration asks for an inventory.
			if !slices.Contains(d.Snapshot().MovingVMs(), ev.ID) {
				d.agent.RequestInventory()
			}
		}
	}
}

// definitions are the VMs that this host's hypervisor has defined, running or not.
type definitions struct {
	// standby has the VMs that run elsewhere, if at all. A VM that has left this host may have
	// left its definition too; that one still has its token.
	standby map[string]bool
	ids     map[string]string // by name
	// running and shutOff are names. shutOff has those of standby.
	running, shutOff []string
	// unreadable has the names of the VMs whose state libvirt has not told since the agent started. They may be running.
	unreadable []string
	// withToken has the names of the other VMs that are shut off. They are migrating, or left over from a migration.
	withToken     []string
	hasLocalDisks map[string]bool   // by name
	reasons       map[string]string // by name
}

func findDefinitions(domains []platform.Domain, self string) *definitions {
	out := &definitions{standby: map[string]bool{}, ids: map[string]string{}, hasLocalDisks: map[string]bool{}, reasons: map[string]string{}}
	for i := range domains {
		dom := &domains[i]
		out.ids[dom.Name] = dom.ID
		out.reasons[dom.Name] = dom.Reason
		out.hasLocalDisks[dom.Name] = dom.Blockers.Has(blocker.LocalDisks)

		switch {
		case isShutOffHere(dom, self):
			out.standby[dom.ID], out.shutOff = true, append(out.shutOff, dom.Name)
		case dom.State.Live():
			out.running = append(out.running, dom.Name)
		case dom.State == platform.NoState:
			out.unreadable = append(out.unreadable, dom.Name)
		default:
			out.withToken = append(out.withToken, dom.Name)
		}
	}
	slices.Sort(out.shutOff)
	slices.Sort(out.withToken)
	return out
}

// isShutOffHere reports whether a domain is shut off, and not what a VM has left behind.
func isShutOffHere(dom *platform.Domain, self string) bool {
	return dom.State == platform.ShutOff && dom.Persistent && !(dom.Metadata.Lease != "" && dom.Metadata.From == self)
}

// isStandby reports whether this host has a definition of a VM of another host.
func (d *Driver) isStandby(vm planner.VMID) bool {
	known := d.definitions.Load()
	return known != nil && known.standby[string(vm)]
}

// isNameTaken reports whether this host has another VM with the name of a VM of another host.
func (d *Driver) isNameTaken(vm planner.VMID, name string) bool {
	known := d.definitions.Load()
	return known != nil && known.ids[name] != "" && known.ids[name] != string(vm)
}

// updateProgress notes how far the migrations from this host are.
func (d *Driver) updateProgress(ctx context.Context) {
	for _, id := range d.Snapshot().Outgoing {
		p, err := d.hv.Progress(ctx, string(id))
		if err != nil || !p.Active { // a copy that has just ended has no progress
			continue
		}
		if percent, ok := p.Percent(); ok {
			d.agent.NoteProgress(string(id), percent, 0)
		}
	}
}

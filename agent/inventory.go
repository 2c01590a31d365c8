package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/planner"
)

// inventory is what the hypervisor and the host said at one time.
type inventory struct {
	at      time.Time
	domains []platform.Domain
	memory  map[string]platform.MemoryStats
	info    platform.HostInfo
	host    host.Status
	// err says why the domains are not known, and hostErr why the host's capacity is
	// not.
	err, hostErr error
}

const (
	// inventoryInterval is how often domains are listed if nothing asks for it.
	inventoryInterval = 5 * time.Second
	// inventoryPause is the least time between two inventories: libvirt must have time for others.
	inventoryPause = time.Second
	// maxInventoryAge is how old an inventory may be for planning. A hypervisor that
	// hangs gives no new one.
	maxInventoryAge = 6 * inventoryInterval
)

// takeInventories lists domains every few seconds, and soon when one has changed, until ctx
// ends. An inventory that the loop has not taken yet is replaced by the next one.
func (a *Agent) takeInventories(ctx context.Context) error {
	tick := time.NewTicker(inventoryInterval)
	defer tick.Stop()
	for {
		inv := a.readInventory(ctx)
		select {
		case <-a.inventories:
		default:
		}
		select {
		case a.inventories <- inv:
		case <-ctx.Done():
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(inventoryPause):
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-a.inventoryRequests:
		}
	}
}

// requestInventory asks for an inventory soon.
func (a *Agent) requestInventory() {
	select {
	case a.inventoryRequests <- struct{}{}:
	default: // somebody has asked already
	}
}

// handleDomainEvents passes on what libvirt says about domains, until ctx ends.
func (a *Agent) handleDomainEvents(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case ev := <-a.opts.Driver.Events():
			a.manager.HandleEvent(ev)
			a.events.Publish(api.Event{Kind: "domain", VM: ev.ID, Text: ev.String()})
			// A VM changes several times while it migrates, and must not wait while libvirt
			// describes all domains. The end of a migration asks for an inventory.
			if !slices.Contains(a.migratingVMs(), ev.ID) {
				a.requestInventory()
			}
		}
	}
}

func (a *Agent) readInventory(ctx context.Context) inventory {
	inv := inventory{at: time.Now()}
	inv.host, inv.hostErr = a.opts.Host.Status()
	if ok, err := a.opts.Driver.Connected(); !ok {
		inv.err = fmt.Errorf("the hypervisor does not answer: %w", err)
		return inv
	}
	if inv.domains, inv.err = a.opts.Driver.Domains(ctx); inv.err != nil {
		return inv
	}
	if inv.info, inv.err = a.opts.Driver.HostInfo(ctx); inv.err != nil {
		return inv
	}
	// The guests' memory statistics are optional: a domain that hangs must not stop
	// planning.
	inv.memory, _ = a.opts.Driver.Memory(ctx)
	a.updateProgress(ctx)
	a.manager.RestoreAutostart(inv.domains)
	a.warnOfOldImages(ctx, inv.domains)
	known := findDefinitions(inv.domains, string(a.opts.ID))
	known.processor = inv.info.Processor
	a.definitions.Store(known)
	return inv
}

// definitions are the VMs that this host's hypervisor has defined, running or not.
type definitions struct {
	// standby has the VMs that run elsewhere, if at all. A VM that has left this host may have
	// left its definition too; that one still has its token.
	standby   map[string]bool
	ids       map[string]string // by name
	processor string            // of the host on which they are defined
}

func findDefinitions(domains []platform.Domain, self string) *definitions {
	out := &definitions{standby: map[string]bool{}, ids: map[string]string{}}
	for i := range domains {
		dom := &domains[i]
		out.ids[dom.Name] = dom.ID
		off := dom.State == platform.ShutOff || dom.State == platform.Crashed
		if meta := &dom.Metadata; off && dom.Persistent && !(meta.Lease != "" && meta.From == self) {
			out.standby[dom.ID] = true
		}
	}
	return out
}

// isStandby reports whether this host has a definition of a VM of another host.
func (a *Agent) isStandby(vm planner.VMID) bool {
	known := a.definitions.Load()
	return known != nil && known.standby[string(vm)]
}

// isNameTaken reports whether this host has another VM with the name of a VM of another host.
func (a *Agent) isNameTaken(vm planner.VMID, name string) bool {
	known := a.definitions.Load()
	return known != nil && known.ids[name] != "" && known.ids[name] != string(vm)
}

// updateProgress notes how far the migrations from this host are.
func (a *Agent) updateProgress(ctx context.Context) {
	for _, id := range a.manager.Snapshot().Outgoing {
		p, err := a.opts.Driver.Progress(ctx, string(id))
		if err != nil || !p.Active { // a copy that has just ended has no progress
			continue
		}
		if percent, ok := p.Percent(); ok {
			a.migrations.SetProgress(string(id), percent)
		}
	}
}

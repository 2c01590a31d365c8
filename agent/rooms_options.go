package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/driver"
	"headroom/agent/internal/rooms"
	"headroom/agent/internal/rules"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/vms"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

func (a *Agent) roomOptions() rooms.Options {
	return rooms.Options{
		ID: a.opts.ID, Name: a.opts.Name, Zone: a.config().Mesh.Zone, Mesh: a.opts.Mesh, Cluster: a.cluster, Book: a.holds, Orders: a.orders,
		Migrations: a.migrations, Audit: records.Audit{Store: a.opts.Store}, Events: a.events, Logger: a.log, Policy: a.policy,
		Round: a.config().Planner.Round.Duration, ReadDefinition: a.readDefinition, Sleepers: a.newSleepers(),
		Host:        func() planner.Host { return a.addMigrationsAndOrders(a.view.Load().Host, a.driver.Snapshot()) },
		AwaitLeases: a.driver.AwaitLeases, Journal: a.opts.Journal, Alarm: a.raiseAlarm, AsDrained: a.asDrained,
		OtherGuests: func() []platform.OtherGuest { return a.view.Load().OtherGuests },
		State: func() planner.State {
			state := a.view.Load().Planner
			state.Answers = a.orders.Answers(time.Now())
			return state
		},
		CompareDefinition: func(ctx context.Context, need planner.Need) (problems, missingDisks []string) {
			if d, ok := a.driver.(driver.DefinitionComparer); ok {
				return d.CompareDefinition(ctx, need)
			}
			return nil, nil
		},
		WasRevoked: func(id planner.HostID) bool {
			m, ok := a.opts.Mesh.(*mesh.Mesh)
			return ok && m.WasRevoked(mesh.HostID(id))
		},
		StartMigration: func(ctx context.Context, vm planner.VM, to planner.HostID) error {
			return a.startMigration(ctx, vm, []planner.HostID{to}, a.predictMove(&vm, to), "")
		},
	}
}

// asDrained returns a host with the restraints that its VMs have in a drain: see addRestraints.
func (a *Agent) asDrained(host planner.Host) planner.Host {
	host.VMs = slices.Clone(host.VMs)
	list := a.view.Load().VMs
	for k := range list {
		dom := &list[k].Domain
		if dom.Held+dom.AdviseOnly == "" {
			continue
		}
		for i := range host.VMs {
			if vm := &host.VMs[i]; string(vm.ID) == dom.ID {
				vm.Unmovable, vm.Busy = cmp.Or(vm.Unmovable, dom.AdviseOnly), strings.TrimPrefix(vm.Busy, dom.Held)
			}
		}
	}
	return host
}

// addPresentState adds to a host what changes between two rounds of the loop.
func (a *Agent) addPresentState(host planner.Host, now migration.Snapshot) planner.Host {
	return room.WithHolds(a.addMigrationsAndOrders(host, now), a.rooms.ListHolds(), time.Now())
}

// readDefinition returns a VM that does not run yet, by its XML and more rules. Both may be empty.
func (a *Agent) readDefinition(xml string, more []api.Rule) (planner.VM, error) {
	var dom platform.Domain
	var err error
	if xml != "" {
		if dom, err = parseDefinition(xml); err != nil {
			return planner.VM{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
	}
	if problem := dom.Metadata.RulesProblem; problem != "" {
		return planner.VM{}, fmt.Errorf("%w: the rules in the XML are not understood: %s", api.ErrInvalid, problem)
	}
	if err := rules.Change(&dom.Metadata, api.RuleChange{Add: more}); err != nil {
		return planner.VM{}, err
	}
	if !strings.Contains(dom.MachineType, "-") { // "q35" stands for the newest that a host has
		dom.MachineType = ""
	}
	return a.newPlannerVM(&vms.VM{Domain: dom}), nil
}

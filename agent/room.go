package agent

import (
	"context"
	"fmt"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/rooms"
	"headroom/agent/internal/rules"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/vms"
	"headroom/planner"
	"headroom/planner/room"
)

func (a *Agent) roomOptions() rooms.Options {
	return rooms.Options{
		ID: a.opts.ID, Name: a.opts.Name, Zone: a.config().Mesh.Zone, Mesh: a.opts.Mesh, Cluster: a.cluster, Book: a.holds, Orders: a.orders,
		Migrations: a.migrations, Audit: records.Audit{Store: a.opts.Store}, Events: a.events, Logger: a.log, Policy: a.policy,
		Round: a.config().Planner.Round.Duration, ReadDefinition: a.readDefinition,
		Host:        func() planner.Host { return a.addMigrationsAndOrders(a.view.Load().Host, a.driver.Snapshot()) },
		AwaitLeases: a.driver.AwaitLeases,
		StartMigration: func(ctx context.Context, vm planner.VM, to planner.HostID) error {
			return a.startMigration(ctx, vm, []planner.HostID{to}, a.predictMove(&vm, to), "")
		},
	}
}

// addPresentState adds to a host what changes between two rounds of the loop.
func (a *Agent) addPresentState(host planner.Host, now migration.Snapshot) planner.Host {
	return room.WithHolds(a.addMigrationsAndOrders(host, now), a.holds.List(), time.Now())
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

package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/driver"
	"headroom/agent/internal/rules"
	"headroom/agent/internal/thishost/node"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/vms"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

func (a *Agent) newNode() *node.Node {
	return &node.Node{
		ID: a.opts.ID, Name: a.opts.Name, Zone: a.config().Mesh.Zone, Mesh: a.opts.Mesh, Cluster: a.cluster, Hosts: a.hosts, Orders: a.orders,
		Migrations: a.migrations, Audit: records.Audit{Store: a.opts.Store}, Events: a.events, Logger: a.log, Policy: a.policy,
		Round: a.config().Planner.Round.Duration, ReadDefinition: a.readDefinition,
		Host:        func() planner.Host { return a.addMigrationsAndOrders(a.view.Load().Host, a.driver.Snapshot()) },
		AwaitLeases: a.driver.AwaitLeases, Journal: a.opts.Journal, Alarm: a.raiseAlarm,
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
		StartMigration: func(ctx context.Context, vm planner.VM, to planner.HostID, cause planner.Cause) error {
			return a.startMigration(ctx, vm, []planner.HostID{to}, a.predictMove(&vm, to, cause), "")
		},
		ListOffline: func(ctx context.Context, id planner.VMID) ([]planner.VM, error) {
			guests, err := a.offline.List(ctx, string(id))
			return a.rooms.AddHomes(guests), err
		},
		PoolSpace:     a.findPoolSpace,
		RequestRound:  a.requestRound,
		DescribePower: func() *room.Power { return a.power.DescribeForSheet() },
		WakeHost:      func(ctx context.Context, id planner.HostID) error { return a.power.WakeForPlace(ctx, id) },
	}
}

func (a *Agent) wasRevoked(id planner.HostID) bool {
	m, ok := a.opts.Mesh.(*mesh.Mesh)
	return ok && m.WasRevoked(mesh.HostID(id))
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

// findPoolSpace returns what the disks of another host's VM would take here, if the platform can tell.
func (a *Agent) findPoolSpace(ctx context.Context, need planner.Need) (pools []room.PoolSpace, err error) {
	reporter, ok := a.driver.(driver.SpaceReporter)
	if !ok || !slices.ContainsFunc(need.Disks, func(d planner.Disk) bool { return d.Image != nil || d.File != nil }) {
		return nil, nil
	}
	reported, err := reporter.PoolSpace(ctx, need)
	for _, pool := range reported {
		pools = append(pools, room.PoolSpace(pool))
	}
	return pools, err
}

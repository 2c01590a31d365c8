package socket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/vms"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// orphanAfter is how long a migration may wait before it is listed as an orphan.
const orphanAfter = 5 * time.Second

// Migrations returns the migrations that q asks for, of those that this host took part in.
func (s *Source) Migrations(q api.Query) (api.List[api.Migration], error) {
	list, err := s.opts.Migrations.List(q)
	list.Items = s.addEffects(list.Items)
	return list, err
}

// addEffects adds to migrations why they were decided, and what was measured afterwards.
func (s *Source) addEffects(list []api.Migration) []api.Migration {
	for i := range list {
		m := &list[i]
		if m.DecisionID == "" {
			continue
		}
		if d, ok := s.opts.Decisions.Find(m.DecisionID); ok {
			m.Why, m.Effect = d.Decision.Reason, newOutcome(d.Outcome)
			m.Purpose = api.Purpose(d.Decision.MigrationCause())
		}
	}
	return list
}

// Migrate starts a migration that an operator wants. The destinations are probed and
// requirements hold, but not the cool-down and the minimum gain.
func (s *Source) Migrate(ctx context.Context, name string, r api.MigrateRequest) (api.MigrateReply, error) {
	host := s.opts.View().Host.WithAssumedDemand()
	vm, ok := findPlannerVM(&host, s.resolveVM(name))
	if !ok {
		return api.MigrateReply{}, s.errNoVM(name)
	}
	vm.MovesDisks = vm.MovesDisks || r.WithDisks
	candidates, err := s.findDestinations(r.To)
	if err != nil {
		return api.MigrateReply{}, err
	}
	dom, found, err := s.opts.Driver.Lookup(ctx, string(vm.ID))
	if err != nil || !found {
		return api.MigrateReply{}, fmt.Errorf("VM %s: %w: the hypervisor does not list it now: %v", vm.Name, api.ErrConflict, err)
	}
	if err := checkMovable(vm, dom); err != nil {
		return api.MigrateReply{}, err
	}
	need := planner.NeedOf(vm, host)
	need.Drain, need.Operator = true, true // the destination may fill up to its HIGH, and a pause does not count
	// Where an operator puts a VM, it is at home.
	if !host.Draining && !slices.Equal(candidates, []planner.HostID{vm.Home.Host}) {
		need.Home = planner.Home{}
	}
	if host.Draining && host.Drain.Forced {
		need.SourceLoad, need.SourceDiskLoad, need.SourceNetworkLoad = 1, 1, 1
	}
	offers := s.opts.Cluster.Probe(ctx, need, candidates)
	accepted := planner.RankOffers(vm, host, offers, s.opts.Policy())
	if len(accepted) == 0 {
		var refusals []string
		for _, o := range offers {
			refusals = append(refusals, s.hostName(o.Host)+": "+records.JoinRefusals(o.Refusals))
		}
		return api.MigrateReply{}, fmt.Errorf("VM %s: %w: no host accepts it: %s", vm.Name, api.ErrConflict, strings.Join(refusals, "; "))
	}
	if err := s.opts.StartMigration(ctx, vm, accepted); err != nil {
		return api.MigrateReply{}, fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	m, _ := s.opts.Migrations.LatestOutgoing(string(vm.ID))
	forecast := planner.PredictCopy(vm, host.Learned, accepted[0], s.opts.Policy())
	return api.MigrateReply{VM: string(vm.ID), Attempt: m.Attempt, To: s.hostName(accepted[0]),
		Bytes: forecast.Bytes, CopyS: api.Seconds(forecast.CopyTime)}, nil
}

// findDestinations returns the host of the given name or ID, or some live peers if to
// is empty.
func (s *Source) findDestinations(to string) ([]planner.HostID, error) {
	var out []planner.HostID
	for _, p := range s.opts.Cluster.List() {
		if !p.Alive || (to != "" && p.Name != to && string(p.ID) != to) {
			continue
		}
		if out = append(out, p.ID); len(out) == maxCheckedHosts {
			break
		}
	}
	switch {
	case s.opts.Mesh == nil:
		return nil, fmt.Errorf("%w: %s", api.ErrConflict, s.opts.Cluster.WhyAlone())
	case len(out) == 0 && to == "":
		return nil, fmt.Errorf("%w: no other host of the cluster is alive", api.ErrConflict)
	case len(out) == 0 && s.explainSleep(to) != "":
		return nil, fmt.Errorf("%w: %s", api.ErrConflict, s.explainSleep(to))
	case len(out) == 0:
		return nil, fmt.Errorf("host %q: %w among the live members; `headroom members` lists them", to, api.ErrNotFound)
	}
	return out, nil
}

// checkMovable returns an error if not even an operator can move the VM now. An arrival
// that is not in the VM's metadata yet (vm.Busy) is no such reason: the planner needs
// it for the cool-down, which operators may ignore.
func checkMovable(vm planner.VM, dom platform.Domain) error {
	if dom.Job == platform.JobMonitorCommand {
		dom.Job = ""
	}
	why := cmp.Or(vm.Unmovable, dom.AdviseOnly)
	if why == "" && !vm.MovesDisks {
		why = vm.LocalDisks
	}
	if why == "" && dom.Job == "" {
		return nil
	}
	return fmt.Errorf("VM %s: %w: %s", vm.Name, api.ErrConflict, strings.Trim(why+" "+dom.Job, " "))
}

// Incoming answers libvirt's hook: may this VM come to this host?
func (s *Source) Incoming(ctx context.Context, r api.IncomingRequest) (api.IncomingReply, error) {
	if r.VM == "" {
		return api.IncomingReply{}, fmt.Errorf("%w: the request names no VM", api.ErrInvalid)
	}
	err := s.opts.Mover.CheckIncoming(ctx, negotiate.PrepareCheck{VM: planner.VMID(r.VM), Source: planner.HostID(r.From),
		Attempt: planner.Attempt(r.Attempt), Lease: planner.LeaseID(r.Lease)})
	switch {
	case err == nil:
		return api.IncomingReply{Allow: true}, nil
	case errors.Is(err, migration.ErrRefused):
		s.publish("incoming-refused", r.Name, err.Error())
		return api.IncomingReply{Reason: err.Error()}, nil
	}
	return api.IncomingReply{}, fmt.Errorf("%w: %w", api.ErrConflict, err)
}

// publish publishes an event of this host.
func (s *Source) publish(kind, vm, text string) {
	s.opts.Events.Publish(api.Event{Kind: kind, Host: s.opts.Name, VM: vm, Text: text})
}

// Orphans returns the migrations that this host cannot end alone, and paused VMs whose
// stamp belongs to no migration that this host knows. Nothing is done about them: they
// wait for the other host or for an operator.
func (s *Source) Orphans() []api.Orphan {
	list := s.opts.View().VMs
	known := map[string]bool{}
	var out []api.Orphan
	for _, m := range s.opts.Mover.Snapshot().Open {
		known[string(m.VM)] = true
		if m.Waiting < orphanAfter {
			continue
		}
		o := api.Orphan{VM: string(m.VM), Role: string(m.Role), Peer: s.hostName(m.Peer),
			Attempt: uint64(m.Attempt), State: m.State, LocalState: m.VMState, WaitsS: m.Waiting.Seconds(), Advice: m.Advice}
		if i := slices.IndexFunc(list, func(v vms.VM) bool { return v.Domain.ID == o.VM }); i >= 0 {
			o.Name = list[i].Domain.Name
		}
		out = append(out, o)
	}
	for i := range list {
		dom := &list[i].Domain
		stamp := &dom.Metadata
		if known[dom.ID] || dom.State != platform.Paused || dom.Incoming || stamp.Lease == "" {
			continue
		}
		out = append(out, api.Orphan{VM: dom.ID, Name: dom.Name, Role: "unknown", Peer: s.hostName(planner.HostID(stamp.From)),
			Attempt: stamp.Attempt, State: "no record", LocalState: string(dom.State),
			Advice: "this host has no record of the migration: find out whether the VM runs at its source, then run virsh resume or virsh destroy here"})
	}
	slices.SortFunc(out, func(a, b api.Orphan) int { return strings.Compare(a.Name+a.VM, b.Name+b.VM) })
	return out
}

// Override ends a migration because an operator says so. At the destination resume runs
// the copy, and at the source it keeps the VM; destroy does the opposite. close gives
// up on a host that will never come back.
func (s *Source) Override(ctx context.Context, name string, r api.OverrideRequest) error {
	if r.By == "" || r.Evidence == "" {
		return fmt.Errorf("%w: an override needs a name and the evidence that the other host does not run the VM", api.ErrInvalid)
	}
	id := s.findOrphan(name)
	err := s.opts.Mover.Override(ctx, negotiate.VMID(id), migration.Action(r.Action), r.By, r.Evidence)
	switch {
	case err == nil:
		s.publish("override", id, fmt.Sprintf("%s forced %s of %s: %s", r.By, r.Action, name, r.Evidence))
		return nil
	case errors.Is(err, migration.ErrNothingOpen):
		return fmt.Errorf("VM %q: %w: %w; `headroom orphans` lists what waits", name, api.ErrNotFound, err)
	case errors.Is(err, migration.ErrNoAction):
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return fmt.Errorf("VM %s: %w: %w", name, api.ErrConflict, err)
}

// findOrphan returns the UUID of a VM, given by name or UUID: an orphan first, then any
// VM of this host. A name that is not known is returned as it is.
func (s *Source) findOrphan(name string) string {
	for _, o := range s.Orphans() {
		if o.Name == name || o.VM == name {
			return o.VM
		}
	}
	return s.resolveVM(name)
}

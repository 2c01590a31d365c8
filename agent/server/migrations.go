package server

import (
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
			m.Summary = records.DescribeCause(&d.Decision)
			m.Purpose = api.Purpose(d.Decision.MigrationCause())
		}
	}
	return list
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
		} else {
			o.Name = s.opts.Migrations.FindVMName(o.VM)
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
	err := s.opts.Mover.Override(ctx, planner.VMID(id), migration.Action(r.Action), r.By, r.Evidence)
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

// findOrphan returns the UUID of a VM, given by name or UUID: one whose migration is open first, then any
// VM of this host. A name that is not known is returned as it is.
func (s *Source) findOrphan(name string) string {
	for _, open := range s.opts.Mover.Snapshot().Open {
		if s.opts.Migrations.FindVMName(string(open.VM)) == name {
			return string(open.VM)
		}
	}
	return s.resolveVM(name)
}

// CheckStart answers libvirt's hook: does a VM on another host write to a disk of this VM?
func (s *Source) CheckStart(ctx context.Context, r api.StartRequest) (api.StartReply, error) {
	if s.opts.Features.Starts == nil {
		return api.StartReply{}, nil
	}

	writer, err := s.opts.Features.Starts.FindDiskWriter(ctx, r.Definition)

	return api.StartReply{Writer: writer}, err
}

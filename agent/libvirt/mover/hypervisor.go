package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// callHypervisor performs an effect that needs libvirt. It returns at once, and the
// answer comes back as an event.
func (m *Manager) callHypervisor(ctx context.Context, vm planner.VMID, e negotiate.Effect) {
	switch e := e.(type) {
	case negotiate.Stamp:
		m.runCall(ctx, func(ctx context.Context) {
			suspended, err := m.writeStamp(ctx, e)
			m.submit(task{vm: e.VM, source: negotiate.Stamped{VM: e.VM, Attempt: e.Attempt, Lease: e.Lease, Err: errorText(err), Suspended: suspended}})
		})
	case negotiate.StartMigration:
		m.startCopy(ctx, e)
	case negotiate.AbortMigration:
		m.noteEnding(e.VM)
		m.runCall(ctx, func(ctx context.Context) { m.abortCopy(ctx, e.VM) })
	case negotiate.QueryLocal:
		m.runCall(ctx, func(ctx context.Context) { m.submit(m.queryLocal(ctx, e.VM, e.Query)) })
	case negotiate.ResumeLocal:
		m.runCall(ctx, func(ctx context.Context) { m.resumeLocal(ctx, e) })
	case negotiate.DestroyLocal:
		standby := m.sources[e.VM].Record.Standby
		m.runCall(ctx, func(ctx context.Context) { m.destroyLocal(ctx, e, standby) })
	case negotiate.QueryCopy, negotiate.ResumeCopy, negotiate.DestroyCopy, negotiate.StampArrival:
		m.callForCopy(ctx, vm, e)
	case negotiate.AllowPrepare, negotiate.RefusePrepare, negotiate.ReleaseLease:
		// CheckIncoming reads the first two from the step's effects, and Snapshot
		// shows the leases.
	default:
		m.opts.Logger.Error("unknown effect of a migration", "effect", fmt.Sprintf("%T", e))
	}
}

// errorText returns one line. libvirt quotes the output of QEMU and of hooks, which would break the tables of previews.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), "\n", " ")
}

// updateMetadata reads the VM's metadata, changes it and writes it back.
func (m *Manager) updateMetadata(ctx context.Context, vm planner.VMID, change func(*platform.Domain) bool) error {
	unlock, err := m.lockMetadata(ctx, vm)
	if err != nil {
		return fmt.Errorf("wait for the metadata of %s: %w", vm, err)
	}
	defer unlock()
	dom, ok, err := m.opts.Hypervisor.LookupState(ctx, string(vm))
	if err != nil {
		return fmt.Errorf("look up %s: %w", vm, err)
	}
	if !ok {
		return fmt.Errorf("look up %s: %w", vm, platform.ErrNoSuchDomain)
	}
	if !change(&dom) {
		return nil
	}
	dom.Metadata.TrimMigrations()
	if err := m.opts.Hypervisor.SetMetadata(ctx, string(vm), dom.Metadata); err != nil {
		return fmt.Errorf("write metadata of %s: %w", vm, err)
	}
	return nil
}

// writeStamp writes the token, or withdraws it. It reports whether somebody has paused the VM.
func (m *Manager) writeStamp(ctx context.Context, e negotiate.Stamp) (suspended bool, err error) {
	var before platform.Domain
	err = m.updateMetadata(ctx, e.VM, func(dom *platform.Domain) bool {
		before = *dom
		meta := &dom.Metadata
		meta.Attempt, meta.Lease = max(meta.Attempt, uint64(e.Attempt)), string(e.Lease)
		meta.From, meta.To = string(e.From), string(e.To)
		return true
	})
	return before.StaysPaused(), err
}

// stampArrival replaces the token by a note of the finished migration, unless that was
// done before.
func (m *Manager) stampArrival(ctx context.Context, e negotiate.StampArrival) {
	now := m.opts.Now().UTC()
	err := m.updateMetadata(ctx, e.VM, func(dom *platform.Domain) bool {
		meta := &dom.Metadata
		if meta.PreviousHost == string(e.From) && meta.Lease == "" {
			return false
		}
		meta.PreviousHost, meta.MovedAt, meta.Lease = string(e.From), now, ""
		if meta.Autostart { // after a failure, RestoreAutostart tries again
			meta.Autostart = m.opts.Hypervisor.SetAutostart(ctx, string(e.VM), true) != nil
		}
		recent := meta.RecentMigrations[:0:0]
		for _, at := range meta.RecentMigrations {
			if now.Sub(at) < 24*time.Hour {
				recent = append(recent, at)
			}
		}
		meta.RecentMigrations = append(recent, now)
		return true
	})
	if err != nil {
		m.opts.Logger.Warn("the VM's arrival is not written to its metadata; until that works, the VM stays on this host", "vm", e.VM, "err", err)
		return
	}
	m.submit(m.queryCopy(ctx, e.VM, 0)) // confirms StampArrival
}

// startCopy migrates the VM. The transfer of its files ends with ctx. libvirt's migration does not: that would
// abort it.
func (m *Manager) startCopy(ctx context.Context, e negotiate.StartMigration) {
	ctx, cancel := context.WithCancelCause(ctx)
	m.cancels.Store(e.VM, func(context.Context) { cancel(errAborted) })
	taken := m.tryRun(func() {
		defer cancel(nil)
		m.copies.Add(1)
		defer m.copies.Add(-1)
		migrate := m.migrateLive
		if e.Offline {
			migrate = m.migrateOffline
		}
		r, err := migrate(ctx, e)
		m.cancels.Delete(e.VM)
		done := negotiate.MigrationDone{VM: e.VM, Err: errorText(err), ByChange: errors.Is(err, platform.ErrChanged)}
		m.submit(task{vm: e.VM, source: done, result: &r})
	})
	if !taken {
		cancel(nil)
		m.cancels.Delete(e.VM)
		m.reportNotStarted(e.VM, "too many libvirt calls are under way on this host")
		return
	}
	m.copying[e.VM] = nil
}

func (m *Manager) migrateLive(ctx context.Context, e negotiate.StartMigration) (r hypervisor.MigrateResult, err error) {
	route, err := m.opts.OpenRoute(ctx, e)
	if err == nil {
		m.cancels.Store(e.VM, func(ctx context.Context) { m.abortRoute(ctx, e.VM, &route) })
		m.routes.Store(e.VM, &route)
		defer m.routes.Delete(e.VM)
		if err = cmp.Or(m.holdAutostart(ctx, e.VM), m.checkRunState(ctx, e.VM), context.Cause(ctx)); err == nil {
			r, err = m.copyVM(context.WithoutCancel(ctx), e, route)
		}
		err = route.finish(ctx, err)
	}
	if route.BytesSent != nil {
		r.Bytes = route.BytesSent()
	}
	if route.BytesSaved != nil {
		r.SavedBytes = min(r.Bytes, route.BytesSaved())
	}
	return r, err
}

// finish closes a route, and adds what it knows to the error of its migration.
func (r *Route) finish(ctx context.Context, err error) error {
	if r.Close != nil {
		if why := r.Close(); err != nil && why != nil {
			err = fmt.Errorf("%w (%w)", err, why)
		}
	}
	if err != nil && r.Explain != nil {
		return cmp.Or(r.Explain(ctx), err)
	}
	return err
}

// endCopy notes that libvirt has returned from a copy, and takes the answer to Commit that may
// have waited for it.
func (m *Manager) endCopy(ctx context.Context, vm planner.VMID, r hypervisor.MigrateResult) error {
	m.trackResult(vm, r)
	if m.sources[vm].Phase == negotiate.PhaseDeciding {
		m.noteEnding(vm)
	}
	ack := m.copying[vm]
	delete(m.copying, vm)
	if ack == nil {
		return nil
	}
	return m.stepSource(ctx, vm, *ack)
}

// awaitsCopy keeps an answer to Commit that comes before libvirt has returned from the copy.
// The VM runs at its destination by then, and libvirt still clears up here: only then may the
// VM come back.
func (m *Manager) awaitsCopy(vm planner.VMID, ev negotiate.SourceEvent) bool {
	r, ok := ev.(negotiate.Received)
	_, copying := m.copying[vm]
	s := m.sources[vm]
	if !ok || !copying || s.Phase != negotiate.PhaseCommitting || r.Message.Kind != negotiate.Ack || r.Message.Lease != s.Record.Lease {
		return false
	}
	m.trackMessage(vm, r.Message)
	m.copying[vm] = &r
	return true
}

// copyVM calls libvirt and watches the copy.
func (m *Manager) copyVM(ctx context.Context, e negotiate.StartMigration, route Route) (hypervisor.MigrateResult, error) {
	end := m.watchCopy(ctx, e.VM, &route)
	defer end()
	if route.HasSentMemory != nil {
		m.memorySent.Store(e.VM, route.HasSentMemory)
		defer m.memorySent.Delete(e.VM)
	}
	bandwidth := m.opts.BandwidthMiBs
	if paced := math.Ceil(e.Tuning.LinkSpeed / (1 << 20)); paced > 0 {
		bandwidth = min(paced, cmp.Or(bandwidth, paced))
	}
	return m.opts.Hypervisor.Migrate(ctx, hypervisor.MigrateRequest{
		ID: string(e.VM), DestURI: route.DestURI, DataURI: route.DataURI, Tunnelled: route.Tunnelled, Compressor: route.Compressor,
		Live: true, Paused: e.Paused, KeepDefinition: e.KeepDefinition,
		Disks: route.Disks, DisksURI: route.DisksURI, DiskMiBps: e.Tuning.DiskSpeed / (1 << 20), VouchedImages: route.VouchedImages,
		Incremental: route.Incremental, Relocations: route.Relocations,
		BandwidthMiBps: bandwidth, TargetBlackout: m.opts.TargetBlackout, MaxDowntime: e.Tuning.MaxDowntime,
		TLS: m.opts.TLS, AutoConverge: m.opts.AutoConverge || e.Tuning.AllowThrottling, Parallel: m.opts.Parallel,
		Left: func() { m.submit(task{vm: e.VM, source: negotiate.MigrationDone{VM: e.VM}}) },
	})
}

// reportNotStarted answers a StartMigration that did not reach libvirt. The source sets
// no timer for that answer, so it must come. It is submitted on a goroutine, because the
// one of Run must not wait for its own inbox.
func (m *Manager) reportNotStarted(vm planner.VMID, why string) {
	m.wg.Go(func() { m.submit(task{vm: vm, source: negotiate.MigrationDone{VM: vm, Err: why}}) })
}

// queryLocal asks libvirt for the state of a VM that this host moves away.
func (m *Manager) queryLocal(ctx context.Context, vm planner.VMID, query uint64) task {
	state := func(s negotiate.RunState) task {
		return task{vm: vm, source: negotiate.LocalState{VM: vm, Query: query, State: s}}
	}
	dom, ok, err := m.opts.Hypervisor.LookupState(ctx, string(vm))
	_, isOffline := m.findOffline(sourceSide, vm)
	switch {
	case err != nil:
		m.opts.Logger.Warn("the VM's state is not known", "vm", vm, "err", err)
		return state(negotiate.LocalUnknown)
	case ok && isOffline:
		return state(negotiate.LocalRunning)
	case !ok && !isOffline && m.opts.WasShutDown != nil && m.opts.WasShutDown(vm): // deleted during the copy, so not lost
		return task{vm: vm, source: negotiate.LocalState{VM: vm, Query: query, State: negotiate.LocalMigrated, IsShutDown: true}}
	case !ok, !dom.State.Live() && dom.Reason == platform.ReasonMigrated:
		return state(negotiate.LocalMigrated)
	case !dom.State.Live():
		isShutDown := dom.Reason == platform.ReasonShutdown
		return task{vm: vm, source: negotiate.LocalState{VM: vm, Query: query, State: negotiate.LocalGone, IsShutDown: isShutDown}}
	}
	p, err := m.opts.Hypervisor.Progress(ctx, string(vm))
	switch {
	case err != nil: // the VM may just have left; the source asks again
		return state(negotiate.LocalUnknown)
	case p.Active:
		m.submit(task{vm: vm, progress: &p}) // after a restart, nobody else watches the copy
		return task{vm: vm, source: negotiate.MigrationStillRunning{VM: vm, Query: query}}
	case dom.State == platform.Running:
		return state(negotiate.LocalRunning)
	case mustStayHalted(&dom):
		m.submitPause(vm, planner.Attempt(dom.Metadata.Attempt), true)
	}
	return state(negotiate.LocalPaused)
}

func (m *Manager) resumeLocal(ctx context.Context, e negotiate.ResumeLocal) {
	if err := m.opts.Hypervisor.Resume(ctx, string(e.VM)); err != nil {
		m.opts.Logger.Warn("the paused VM cannot be resumed; will retry", "vm", e.VM, "err", err)
	}
	m.submit(m.queryLocal(ctx, e.VM, e.Query))
}

// destroyLocal destroys the VM only if it is paused.
func (m *Manager) destroyLocal(ctx context.Context, e negotiate.DestroyLocal, standby bool) {
	now := m.queryLocal(ctx, e.VM, e.Query)
	if s, ok := now.source.(negotiate.LocalState); !ok || s.State != negotiate.LocalPaused {
		m.submit(now)
		return
	}
	if err := m.endVM(ctx, e.VM, standby); err != nil {
		m.opts.Logger.Warn("the paused VM cannot be destroyed in favour of its copy; will retry", "vm", e.VM, "err", err)
	}
	m.submit(m.queryLocal(ctx, e.VM, e.Query))
}

// endVM kills a VM's process here. Its definition goes too, unless the site defines the VM on
// several hosts.
func (m *Manager) endVM(ctx context.Context, vm planner.VMID, standby bool) error {
	if standby {
		return m.opts.Hypervisor.Stop(ctx, string(vm))
	}
	return m.opts.Hypervisor.Destroy(ctx, string(vm))
}

// queryCopy asks libvirt for the state of a VM that comes in.
func (m *Manager) queryCopy(ctx context.Context, vm planner.VMID, query uint64) task {
	dom, ok, err := m.lookupCopy(ctx, vm)
	switch {
	case err != nil:
		return task{vm: vm, destination: negotiate.CopyStateUnknown{VM: vm, Query: query}}
	case !ok || !dom.State.Live():
		return task{vm: vm, destination: negotiate.CopyGone{VM: vm, Query: query}}
	}
	c := negotiate.CopyAppeared{VM: vm, Query: query, Attempt: planner.Attempt(dom.Metadata.Attempt),
		Lease: planner.LeaseID(dom.Metadata.Lease), StampedBy: planner.HostID(dom.Metadata.From), State: negotiate.CopyPaused}
	switch {
	case dom.Incoming:
		c.State = negotiate.CopyIncoming
	case dom.State == platform.Running:
		c.State = negotiate.CopyRunning
	}
	return task{vm: vm, destination: c}
}

// stateWithToken returns the state of a copy that queryCopy has found, or CopyNone if it
// does not carry the token. Only a copy with the token may be resumed or destroyed.
func stateWithToken(found task, attempt planner.Attempt, lease planner.LeaseID) negotiate.CopyState {
	if c, ok := found.destination.(negotiate.CopyAppeared); ok && c.Attempt == attempt && c.Lease == lease {
		return c.State
	}
	return negotiate.CopyNone
}

// resumeCopy resumes the copy if it is paused. It looks at the copy before, unless somebody has just
// found it paused.
func (m *Manager) resumeCopy(ctx context.Context, e negotiate.ResumeCopy, found task) {
	if stateWithToken(found, e.Attempt, e.Lease) != negotiate.CopyPaused {
		found = m.queryCopy(ctx, e.VM, e.Query)
	}
	if stateWithToken(found, e.Attempt, e.Lease) != negotiate.CopyPaused {
		m.submit(found)
		return
	}
	if err := m.activateCopy(ctx, e.VM); err != nil {
		m.submit(task{vm: e.VM, destination: negotiate.ActionFailed{VM: e.VM, Err: err.Error()}})
		return
	}
	m.submit(m.queryCopy(ctx, e.VM, e.Query))
}

// destroyCopy destroys the copy unless it runs.
func (m *Manager) destroyCopy(ctx context.Context, e negotiate.DestroyCopy, standby bool) {
	now := m.queryCopy(ctx, e.VM, e.Query)
	if s := stateWithToken(now, e.Attempt, e.Lease); s == negotiate.CopyNone || s == negotiate.CopyRunning {
		m.submit(now)
		return
	}
	if err := m.removeCopy(ctx, e.VM, standby); err != nil && !errors.Is(err, platform.ErrNoSuchDomain) { // libvirt may be faster
		m.submit(task{vm: e.VM, destination: negotiate.ActionFailed{VM: e.VM, Err: err.Error()}})
		return
	}
	m.submit(m.queryCopy(ctx, e.VM, e.Query))
}

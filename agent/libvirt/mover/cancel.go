package mover

import (
	"context"
	"errors"
	"time"

	"headroom/agent/migration"
	"headroom/planner"
	"headroom/planner/negotiate"
)

var errCopyEnded = errors.New("the copy has already ended; if the migration stays open, see `headroom orphans`")

// Cancel asks to stop the outgoing migration of a VM, and does not wait for its end. A migration
// that is already switching over still succeeds.
func (m *Manager) Cancel(ctx context.Context, vm planner.VMID, operator string) error {
	cancel := negotiate.Cancel{VM: vm, Reason: "cancelled by " + operator, ByOperator: true}
	return m.submitAndWait(ctx, task{vm: vm, cancel: &cancel})
}

func (m *Manager) applyCancel(ctx context.Context, cancel negotiate.Cancel) error {
	switch m.sources[cancel.VM].Phase {
	case negotiate.PhaseIdle:
		return migration.ErrNothingOpen
	case negotiate.PhaseDeciding, negotiate.PhaseCommitting, negotiate.PhaseAborting:
		return errCopyEnded
	}
	return m.stepSource(ctx, cancel.VM, cancel)
}

// An orderly abort needs the cooperation of the destination, its storage and both QEMUs. Without it, an abort
// escalates after these times.
const (
	// discardMemoryAfter does not depend on QEMU, which answers nothing while it sends its last pages.
	discardMemoryAfter = 100 * time.Millisecond
	closeDataAfter     = 1500 * time.Millisecond
	// closeControlAfter ends libvirt's wait for a destination that hangs while it opens or closes a disk.
	closeControlAfter = 3 * time.Second
	// stalledAfter is when the migration is listed in Snapshot.Stalled.
	stalledAfter = 4 * time.Second
)

// noteEnding records when an attempt was first aborted, or has failed.
func (m *Manager) noteEnding(vm planner.VMID) {
	if _, isNoted := m.endingSince[vm]; !isNoted {
		m.endingSince[vm] = m.opts.Since()
	}
}

// abortCopy ends the migration of a VM, if it is not too late.
func (m *Manager) abortCopy(ctx context.Context, vm planner.VMID) {
	if cancel, ok := m.cancels.Load(vm); ok {
		cancel.(func(context.Context))(ctx)
		return
	}
	m.abortRoute(ctx, vm, &Route{}) // an earlier agent has started it
}

func (m *Manager) abortRoute(ctx context.Context, vm planner.VMID, route *Route) {
	if route.Cancel != nil {
		route.Cancel()
		return
	}
	if route.DiscardMemory != nil {
		time.AfterFunc(discardMemoryAfter, route.DiscardMemory)
	}
	if !m.awaitFlush(ctx, vm, route) {
		return
	}
	if route.CloseData != nil {
		time.AfterFunc(closeDataAfter, route.CloseData) // does nothing to a closed route
	}
	if route.CloseControl != nil {
		time.AfterFunc(closeControlAfter, route.CloseControl)
	}
	if err := m.opts.Hypervisor.AbortJob(ctx, string(vm)); err != nil {
		m.opts.Logger.Warn("migration not aborted", "vm", vm, "err", err)
	}
}

// awaitFlush waits while QEMU neither answers nor sends, as when the switchover flushes disks on hung storage. It
// reports whether the migration still runs.
//
// Nothing can interrupt that flush. An abort, or a closed connection, would make libvirt queue migrate_cancel. QEMU
// would handle that just before it enters the state pre-switchover, and could then keep the VM paused for ever.
func (m *Manager) awaitFlush(ctx context.Context, vm planner.VMID, route *Route) (isRunning bool) {
	for m.isFlushing(ctx, vm, route) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(progressInterval):
		}
		if _, isRunning := m.cancels.Load(vm); !isRunning {
			return false
		}
	}
	return true
}

// IsAnyFlushing reports whether an outgoing migration is in the state for which awaitFlush waits.
func (m *Manager) IsAnyFlushing(ctx context.Context) bool {
	for vm, route := range m.routes.Range {
		if m.isFlushing(ctx, vm.(planner.VMID), route.(*Route)) {
			return true
		}
	}

	return false
}

func (m *Manager) isFlushing(ctx context.Context, vm planner.VMID, route *Route) bool {
	const answerTime, maxControlBytes = 500 * time.Millisecond, 64 << 10
	if route.AwaitsDestination == nil || route.HasSentMemory == nil || route.BytesSent == nil || !route.HasSentMemory() {
		return false
	}
	if route.AwaitsDestination() { // asking QEMU would only delay the abort
		return false
	}
	sent := route.BytesSent()
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if _, err := m.opts.Hypervisor.Progress(ctx, string(vm)); err == nil {
		return false
	}
	<-ctx.Done()
	return route.BytesSent()-sent < maxControlBytes && !route.AwaitsDestination()
}

package migration

import (
	"context"
	"errors"
	"time"

	"headroom/planner/negotiate"
)

var errCopyEnded = errors.New("the copy has already ended; if the migration stays open, see `headroom orphans`")

// Cancel asks to stop the outgoing migration of a VM, and does not wait for its end. A migration
// that is already switching over still succeeds.
func (m *Manager) Cancel(ctx context.Context, vm negotiate.VMID, operator string) error {
	cancel := negotiate.Cancel{VM: vm, Reason: "cancelled by " + operator, ByOperator: true}
	return m.submitAndWait(ctx, task{vm: vm, cancel: &cancel})
}

func (m *Manager) applyCancel(ctx context.Context, cancel negotiate.Cancel) error {
	switch m.sources[cancel.VM].Phase {
	case negotiate.PhaseIdle:
		return ErrNothingOpen
	case negotiate.PhaseDeciding, negotiate.PhaseCommitting, negotiate.PhaseAborting:
		return errCopyEnded
	}
	return m.stepSource(ctx, cancel.VM, cancel)
}

// abortGrace is how long libvirt may take for an orderly abort, which needs the destination's cooperation.
const abortGrace = 1500 * time.Millisecond

// abortCopy ends the migration of a VM, if it is not too late.
func (m *Manager) abortCopy(ctx context.Context, vm negotiate.VMID) {
	if cancel, ok := m.cancels.Load(vm); ok {
		cancel.(func(context.Context))(ctx)
		return
	}
	m.abortRoute(ctx, vm, &Route{}) // an earlier agent has started it
}

func (m *Manager) abortRoute(ctx context.Context, vm negotiate.VMID, route *Route) {
	if route.Cancel != nil {
		route.Cancel()
		return
	}
	if route.CloseData != nil {
		time.AfterFunc(abortGrace, route.CloseData) // does nothing to a closed route
	}
	if err := m.opts.Hypervisor.AbortJob(ctx, string(vm)); err != nil {
		m.opts.Logger.Warn("migration not aborted", "vm", vm, "err", err)
	}
}

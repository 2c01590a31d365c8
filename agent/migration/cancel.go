package migration

import (
	"context"
	"errors"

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

package migration

import (
	"context"
	"fmt"

	"headroom/planner/negotiate"
)

// Cancel asks to stop the outgoing migration of a VM, and does not wait for its end. A migration
// that is already switching over still succeeds. The error wraps ErrNothingOpen or ErrNotNow.
func (m *Manager) Cancel(ctx context.Context, vm negotiate.VMID, operator string) error {
	cancel := negotiate.Cancel{VM: vm, Reason: "cancelled by " + operator, ByOperator: true}
	return m.submitAndWait(ctx, task{vm: vm, cancel: &cancel})
}

func (m *Manager) applyCancel(ctx context.Context, cancel negotiate.Cancel) error {
	switch m.sources[cancel.VM].Phase {
	case negotiate.PhaseIdle:
		return ErrNothingOpen
	case negotiate.PhaseDeciding, negotiate.PhaseCommitting, negotiate.PhaseAborting:
		return fmt.Errorf("%w: the copy has already ended; if the migration stays open, see `headroom orphans`", ErrNotNow)
	}
	return m.stepSource(ctx, cancel.VM, cancel)
}

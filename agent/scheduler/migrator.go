package scheduler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"headroom/agent/admission"
	"headroom/agent/analysis"
	"headroom/agent/driver"
	"headroom/agent/health"
	"headroom/agent/host"
	"headroom/agent/maintenance"
	"headroom/agent/peers"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// MigratorOptions are the parts that a Migrator works with.
type MigratorOptions struct {
	peers.Self
	State       *state.Host
	Driver      driver.Driver
	Describer   *Describer
	Inbox       *Inbox
	Announcer   *health.Announcer
	Records     *records.Set
	Admission   *admission.Service
	Maintenance *maintenance.Service
	Habits      *analysis.Habits
	// ReadStatus measures the host as a whole.
	ReadStatus func() (host.Status, error)
}

// Migrator starts every migration of this host, whoever has decided it, and tells the other parts what the driver
// reports. The driver and several services are built with its methods, so it begins as the zero value.
// After Connect, it is safe for concurrent use.
type Migrator struct {
	opts MigratorOptions

	handovers  handovers
	linkShares linkShares
	stopping   atomic.Bool // no migration begins any more

	isStopExtended atomic.Bool
}

// Connect completes the Migrator. Call it once, before the driver runs.
func (m *Migrator) Connect(o MigratorOptions) { m.opts = o }

// operatorName stands in the journal for a migration that came over the local socket.
const operatorName = "operator on the local socket"

// StartForOperator starts a migration that an operator wants.
func (m *Migrator) StartForOperator(ctx context.Context, vm planner.VM, to []planner.HostID) error {
	if advice, ok := m.findStandingAdvice(&vm, to[0]); ok {
		return m.ApplyAdvice(ctx, vm, planner.Conclusion{Decision: advice, Destinations: to})
	}

	err := m.startMigration(ctx, vm, to, m.predictMigration(&vm, to[0], planner.CauseManual), operatorName)
	isReturn := to[0] == vm.Home.Host
	if err == nil && !isReturn && vm.Method != planner.MethodOffline {
		m.opts.Admission.Gate.NoteManualDeparture()
	}

	return err
}

// StartProbed starts a migration that no planning round has chosen, to a host that has just been probed.
func (m *Migrator) StartProbed(ctx context.Context, vm planner.VM, to planner.HostID, cause planner.Cause) error {
	return m.startMigration(ctx, vm, []planner.HostID{to}, m.predictMigration(&vm, to, cause), "")
}

// predictMigration stands for the decision of a move that no planning round has chosen.
func (m *Migrator) predictMigration(vm *planner.VM, to planner.HostID, cause planner.Cause) planner.Decision {
	forecast := planner.Evaluation{
		VM:           vm.ID,
		ContentionAt: -1,
		Cost:         planner.PredictCopy(*vm, m.opts.State.Published().Host.Learned, to, m.opts.State.Policy()),
	}
	return planner.Decision{Cause: cause, ContentionAt: -1, Evaluation: &forecast}
}

// errStopping is the reason against new migrations while the agent stops.
var errStopping = errors.New("the agent of this host is stopping")

// startMigration starts a migration to the first of the hosts that grants a lease. vm is what
// they were asked about. operator is empty if the planner decided it.
func (m *Migrator) startMigration(
	ctx context.Context,
	vm planner.VM,
	to []planner.HostID,
	d planner.Decision,
	operator string,
) error {
	if m.stopping.Load() {
		return errStopping
	}

	vm.MovesDisks = vm.MovesDisks || d.CopiesDisks
	dom, ok, err := m.lookupGuest(ctx, &vm)
	switch {
	case err != nil:
		return fmt.Errorf("inspect %s before its migration: %w", vm.Name, err)
	case !ok:
		return fmt.Errorf("%s is not on this host any more, or has been started or stopped", vm.Name)
	}

	if err := m.recheckGuest(&vm, &dom, to, d.Cause, operator); err != nil {
		m.opts.Inbox.RequestInventory()
		if vm.Method == planner.MethodOffline {
			m.opts.Maintenance.Drainer.RelistOfflineGuests()
		}

		return err
	}

	if err := m.reserveCopyGrowth(&vm); err != nil {
		return err
	}

	migration := driver.Migration{
		Domain:   dom,
		To:       to,
		Need:     negotiate.Need{MemoryMiB: float64(vm.Memory)},
		Operator: operator,
		Bytes:    vm.BytesToMove(),
	}
	migration.Method, migration.Limits = vm.Method, vm.Limits
	drain, isDraining := m.opts.Commands.Draining()
	migration.DeletesSource = vm.DeletesSource || isDraining && drain.DeleteSource
	migration.TimeLimit = m.chooseTimeLimit(&migration)
	if d.Evaluation != nil {
		migration.Pace = d.Evaluation.Cost.Pace
	}

	if vm.Method == planner.MethodOffline {
		migration.Need = negotiate.Need{}
	} else if vm.CPU.Peak.Known() {
		migration.Need.Cores = vm.CPU.Peak[2] // the 90th percentile
	}

	cause := records.CausePlanner
	if operator != "" {
		cause = records.CauseOperator
	}

	if err := m.opts.Admission.Ledger.NoteDeparture(&vm); err != nil {
		return fmt.Errorf("start the migration of %s: %w", vm.Name, err)
	}

	m.opts.Migrations.Expect(vm, d, cause)
	if err := m.opts.Driver.Start(ctx, migration); err != nil {
		m.opts.Migrations.CancelExpected(vm.ID)
		return fmt.Errorf("start the migration of %s: %w", vm.Name, err)
	}

	return nil
}

// reserveCopyGrowth checks the host's present memory, because nothing frees what a copy has made resident.
func (m *Migrator) reserveCopyGrowth(vm *planner.VM) error {
	if !vm.GrowsWhenCopied {
		return nil
	}

	status, err := m.opts.ReadStatus()
	if err != nil {
		return fmt.Errorf("read the free memory before the migration of %s: %w", vm.Name, err)
	}

	host := m.opts.State.Current().Host
	if err := m.opts.Admission.CopyGuard.Reserve(vm, &host, &status.Memory); err != nil {
		return fmt.Errorf("%s %w: %w", vm.Name, maintenance.ErrBusy, err)
	}

	return nil
}

// chooseTimeLimit returns how long a copy that makes progress may take; 0: any time. Disks take as long as they
// are large, and an operator waits for the result. A drain is only limited if planner.max_copy_time is set.
func (m *Migrator) chooseTimeLimit(migration *driver.Migration) time.Duration {
	policy := m.opts.State.Policy()
	limit := policy.MaxCopyTime
	isSet := limit != planner.DefaultPolicy().MaxCopyTime || slices.Contains(policy.Binding, planner.LimitMaxCopyTime)
	_, isDraining := m.opts.Commands.Draining()
	if migration.Domain.Blockers.Has(blocker.LocalDisks) || migration.Operator != "" || isDraining && !isSet {
		return 0
	}

	return limit
}

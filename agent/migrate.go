package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"

	"headroom/agent/config"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/vms"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// operatorName stands in the journal for a migration that came over the local socket.
const operatorName = "operator on the local socket"

// startOperatorMigration starts a migration that an operator wants.
func (a *Agent) startOperatorMigration(ctx context.Context, vm planner.VM, to []planner.HostID) error {
	return a.startMigration(ctx, vm, to, a.predictMove(&vm, to[0]), operatorName)
}

// predictMove stands for the decision of a move that no planning round has chosen.
func (a *Agent) predictMove(vm *planner.VM, to planner.HostID) planner.Decision {
	forecast := planner.Evaluation{VM: vm.ID, ContentionAt: -1, Cost: planner.PredictCopy(*vm, a.view.Load().Host.Learned, to, a.policy())}
	return planner.Decision{ContentionAt: -1, Evaluation: &forecast}
}

// errStopping is the reason against new migrations while the agent stops.
var errStopping = errors.New("the agent of this host is stopping")

// startMigration starts a migration to the first of the hosts that grants a lease. vm is what
// they were asked about. operator is empty if the planner decided it.
func (a *Agent) startMigration(ctx context.Context, vm planner.VM, to []planner.HostID, d planner.Decision, operator string) error {
	if a.stopping.Load() {
		return errStopping
	}
	dom, ok, err := a.opts.Driver.Lookup(ctx, string(vm.ID))
	switch {
	case err != nil:
		return fmt.Errorf("look at %s before its migration: %w", vm.Name, err)
	case !ok:
		return fmt.Errorf("%s is not on this host any more", vm.Name)
	}
	if err := a.checkUnchanged(&vm, &dom); err != nil {
		a.requestInventory()
		return err
	}
	s := negotiate.Start{
		VM: vm.ID, LastAttempt: negotiate.Attempt(dom.Metadata.Attempt),
		Need: negotiate.Need{MemoryMiB: float64(vm.Memory)}, Operator: operator, CopyLimit: a.policy().MaxCopyTime,
	}
	if vm.LocalDisks != "" || operator != "" {
		s.CopyLimit = 0 // disks take as long as they are large, and an operator can wait; the copy must only make progress
	}
	if vm.CPU.Peak.Known() {
		s.Need.Cores = vm.CPU.Peak[2] // the 90th percentile
	}
	for _, id := range to {
		s.Candidates = append(s.Candidates, negotiate.Candidate{Host: id, Guard: a.guardOfMigration(&dom, operator)})
	}
	cause := records.CausePlanner
	if operator != "" {
		cause = records.CauseOperator
	}
	a.migrations.Expect(vm, d, cause)
	if err := a.manager.Start(ctx, s); err != nil {
		a.migrations.CancelExpected(vm.ID)
		return fmt.Errorf("start the migration of %s: %w", vm.Name, err)
	}
	return nil
}

// checkUnchanged returns an error if the VM may not move any more, or needs something else of
// a destination than the hosts were asked about. Somebody may have attached a disk a moment ago.
func (a *Agent) checkUnchanged(asked *planner.VM, dom *platform.Domain) error {
	now := a.newPlannerVM(&vms.VM{Domain: *dom})
	if now.Unmovable != "" {
		return fmt.Errorf("%s cannot be migrated: %s", asked.Name, now.Unmovable)
	}
	if now.LocalDisks != "" && !asked.MovesDisks {
		return fmt.Errorf("%s cannot be migrated: %s", asked.Name, now.LocalDisks)
	}
	needs := func(vm *planner.VM) []any {
		return []any{vm.Memory, vm.HugePageKiB, vm.CPUModel, vm.MachineType, vm.Hardware,
			withoutGrowth(vm.Disks), vm.Pools, vm.Networks, vm.Placement, vm.Policy}
	}
	if !reflect.DeepEqual(needs(asked), needs(&now)) {
		return fmt.Errorf("the devices or rules of %s have changed since the other hosts were asked whether they could take it: try again", asked.Name)
	}
	return nil
}

// noGuard is shown for a VM that nothing would keep from running on two hosts.
const noGuard negotiate.Guard = "none"

// guardOf returns what keeps a VM from running on two hosts in a migration, and, if
// there is none, why. Without a guard the planner does not move the VM.
func (a *Agent) guardOf(dom *platform.Domain) (negotiate.Guard, string) {
	switch g := negotiate.Guard(a.config().Migration.Guard); {
	case g == negotiate.GuardPlain:
		return noGuard, "migration.guard is \"plain\""
	case g == negotiate.GuardLock && !dom.DisksLocked:
		return noGuard, "no disk lock is proven: " + dom.UnlockedReason
	default:
		return g, ""
	}
}

// guardOfMigration returns the guard of a migration that starts now. If an operator
// moves a VM whose disk lock is not proven, the guard is the one that needs no lock.
func (a *Agent) guardOfMigration(dom *platform.Domain, operator string) negotiate.Guard {
	g, _ := a.guardOf(dom)
	switch {
	case g != noGuard:
		return g
	case operator != "" && a.config().Migration.Guard == string(negotiate.GuardLock):
		return negotiate.GuardPaused
	}
	return negotiate.GuardPlain
}

// useMemoryTLS reports whether copied memory is encrypted: as configured, or, with
// "auto", if this host has the certificates that QEMU needs.
func useMemoryTLS(c config.Migration) bool {
	if c.TLS != "auto" {
		return c.TLS == "on"
	}
	for _, file := range []string{"ca-cert.pem", "server-cert.pem", "client-cert.pem"} {
		if _, err := os.Stat(filepath.Join(c.TLSDir, file)); err != nil {
			return false
		}
	}
	return true
}

// migratingVMs returns the UUIDs of the VMs that are leaving this host or coming to it.
func (a *Agent) migratingVMs() []string {
	now := a.manager.Snapshot()
	ids := toStrings(now.Outgoing)
	for _, l := range now.Leases {
		ids = append(ids, string(l.VM))
	}
	return ids
}

func toStrings[T ~string](list []T) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}

// handleMigrationUpdate records a change of a migration and tells it to everyone
// concerned. The manager calls it and must not wait.
func (a *Agent) handleMigrationUpdate(u migration.Update) {
	if u.Alarm != "" {
		a.totals.AddAlarm()
		a.publish("alarm", string(u.VM), u.Alarm)
		return
	}
	names := records.Names{Self: a.opts.Name, Peer: a.cluster.HostName(u.Peer), VM: a.vmName(string(u.VM))}
	if names.VM == "" {
		names.VM = a.cluster.ProbedName(u.VM, u.Peer)
	}
	m := a.migrations.Update(u, names)
	a.publish("migration", m.VM, fmt.Sprintf("%s: attempt %d %s -> %s: %s as %s %s", m.VMName, m.Attempt, m.From, m.To, u.State, u.Role, u.Reason))
	a.logMigration(u, &m)
	if u.Closed {
		a.requestInventory()
	}
	if u.Role != migration.RoleSource {
		if u.Closed {
			a.endArrival(u)
		}
		return
	}
	if u.Done != nil {
		a.totals.AddMigration(m)
	}
	a.cluster.AnnounceMigration(u, m.Migration)
	select {
	case a.migrationUpdates <- u:
	default:
		a.log.Warn("the loop is too slow, and the planner does not learn from a migration", "vm", m.VMName)
	}
}

// endArrival notes how a lease ended. If so many VMs have failed to arrive that this host takes no
// more, it raises an alarm.
func (a *Agent) endArrival(u migration.Update) {
	arrived := u.State == string(negotiate.DestOwned)
	if alarm := a.cluster.NoteArrival(u.Peer, u.VM, u.Attempt, arrived); alarm != "" {
		a.totals.AddAlarm()
		a.log.Error("arrivals fail", "detail", alarm)
		a.publish("alarm", string(u.VM), alarm)
	}
}

// logMigration logs the start of a copy at its source, and the end of a migration on both hosts.
func (a *Agent) logMigration(u migration.Update, m *records.Migration) {
	about := []any{"vm", m.VMName, "from", m.From, "to", m.To, "attempt", m.Attempt}
	switch {
	case u.Closed:
		a.log.Info("migration ended", append(about, "outcome", m.Outcome, "reason", m.Reason)...)
	case u.State == string(negotiate.SourceMigrating):
		a.log.Info("migration started", append(about, "cause", m.Cause)...)
	}
}

// vmName returns the name of a VM of this host, or "".
func (a *Agent) vmName(id string) string {
	for _, v := range a.view.Load().VMs {
		if v.Domain.ID == id {
			return v.Domain.Name
		}
	}
	return ""
}

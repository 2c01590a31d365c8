package scheduler

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/migration"
	"headroom/agent/records"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// HandleUpdate records a change of a migration and tells it to everyone
// concerned. The manager calls it and must not wait.
func (m *Migrator) HandleUpdate(u migration.Update) {
	if u.Alarm != "" {
		m.opts.Announcer.AddAlarm(negotiate.Alarm{VM: u.VM, Text: u.Alarm, Until: u.AlarmUntil})
		return
	}

	names := records.Names{
		Self: m.opts.Name,
		Peer: m.opts.Cluster.HostName(u.Peer),
		VM:   m.opts.State.VMName(string(u.VM)),
	}
	if names.VM == "" {
		names.VM = m.opts.Cluster.ProbedName(u.VM, u.Peer)
	}

	record := m.opts.Migrations.Update(m.withHostNames(u), names)
	m.opts.Announcer.Publish(
		"migration",
		record.VM,
		fmt.Sprintf(
			"%s: attempt %d %s -> %s: %s as %s %s",
			record.VMName,
			record.Attempt,
			record.From,
			record.To,
			u.State,
			u.Role,
			u.Reason,
		),
	)
	m.logMigration(u, &record)
	if u.Closed {
		m.opts.Announcer.EndMigrationAlarms(u)
		m.opts.Inbox.RequestInventory()
	}

	if u.Role != migration.RoleSource {
		if u.Closed {
			m.endArrival(u)
		} else if err := m.opts.Admission.Ledger.NoteArrival(u.VM); err != nil {
			m.opts.Logger.Warn("after a restart, an arriving guest may count as the operator's",
				"vm", record.VMName, "err", err)
		}

		return
	}

	u = m.linkShares.track(u, time.Now())
	if u.Done != nil {
		m.opts.Records.Totals.AddMigration(record)
	}

	if u.Done != nil && u.Done.Outcome == negotiate.OutcomeMoved && !u.Done.MovedBack {
		m.handovers.add(u.VM, nil)
		m.opts.Maintenance.Returner.NoteDeparture(u.VM)
		m.opts.Admission.Ledger.NoteLeft(u.VM)
	}

	m.opts.Cluster.AnnounceMigration(u, record.Migration)
	select {
	case m.opts.Inbox.migrationUpdates <- u:
	default:
		m.opts.Logger.Warn("the loop is too slow, and the planner does not learn from a migration", "vm", record.VMName)
	}
}

// withHostNames returns an update whose refusals have the names of their hosts in place of the IDs.
func (m *Migrator) withHostNames(u migration.Update) migration.Update {
	if u.Done != nil {
		u.Done = new(*u.Done)
		u.Done.Refused = slices.Clone(u.Done.Refused)
		for i, r := range u.Done.Refused {
			u.Done.Refused[i].Host = planner.HostID(m.opts.Cluster.HostName(r.Host))
		}
	}

	return u
}

// NoteProgress records how much of a VM is copied, and how fast.
func (m *Migrator) NoteProgress(vm string, percent, bytesPerSecond float64) {
	m.opts.Migrations.SetProgress(vm, percent)
	m.opts.Migrations.SetSpeed(vm, bytesPerSecond)
}

// endArrival notes how a lease ended. If so many VMs have failed to arrive that this host takes no
// more, it raises an alarm.
func (m *Migrator) endArrival(u migration.Update) {
	arrived := u.State == string(negotiate.DestOwned)
	if need, ok := m.opts.Cluster.NeedOfArrival(u.VM, u.Peer); ok && arrived {
		m.opts.Maintenance.Returner.NoteArrival(&need)
		if need.Method != planner.MethodOffline {
			m.handovers.add(u.VM, &need)
		} else if need.Place != nil {
			m.opts.Habits.ReceivePlace(*need.Place, need.CoreSpeed)
		}
	}

	if !arrived {
		m.handovers.addDropped(u.VM)
	}

	if alarm := m.opts.Cluster.NoteArrival(u.Peer, u.VM, u.Attempt, arrived); alarm != "" {
		m.opts.Logger.Error("arrivals fail", "detail", alarm)
		m.opts.Announcer.Alarm(string(u.VM), alarm)
	}
}

// ReceiveMessage passes a message of the migration protocol to the driver. Without the journal
// any reply would be a guess, so the peer is left to wait as for an unreachable host.
func (m *Migrator) ReceiveMessage(from planner.HostID, body []byte) error {
	if err := m.opts.State.CheckJournal(); err != nil {
		return err
	}

	return m.opts.Driver.Receive(from, body)
}

// SendKnowledge lets the loop send the history and the forecasters of a VM that has left to its new host.
func (m *Migrator) SendKnowledge(to planner.HostID, vm planner.VMID) {
	select {
	case m.opts.Inbox.departed <- departedVM{vm, to}:
	default:
		m.opts.Logger.Warn("the loop is too slow to send a VM's forecast model; its new host will train a new one",
			"vm", vm)
	}
}

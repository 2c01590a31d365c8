package mover

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"headroom/planner"
	"headroom/planner/negotiate"
)

// After the switchover, a guest stays paused until both hosts have written to their journals. Two things keep a full
// disk from prolonging that. A migration that has begun writes into the journal's reserve. And since not every file
// system can keep a reserve, a copy is aborted as soon as either journal lacks space: the guest runs on without a record.

// spaceInterval is how often the journal's space is checked during a copy.
const spaceInterval = time.Second

// putSourceRecord denies the reserve only to a new attempt, which nothing waits for.
func (m *Manager) putSourceRecord(r negotiate.SourceRecord, encoded []byte) error {
	key := sourcePrefix + string(r.VM)

	isNewAttempt := r.State == negotiate.SourceReserving && !m.sources[r.VM].Busy()
	if isNewAttempt {
		return m.opts.Journal.Put(key, encoded)
	}
	return m.opts.Journal.PutUrgent(key, encoded)
}

// putDestinationRecord denies the reserve only to a new lease.
func (m *Manager) putDestinationRecord(r negotiate.DestRecord, encoded []byte) error {
	key := destinationPrefix + string(r.VM)

	if r.State == negotiate.DestLeased {
		return m.opts.Journal.Put(key, encoded)
	}
	return m.opts.Journal.PutUrgent(key, encoded)
}

// watchSpace schedules the next check of the journal's space while a VM is copied from or to this host.
func (m *Manager) watchSpace(ctx context.Context) {
	if m.spaceTimer != nil || len(m.listOutgoingCopies())+len(m.listIncomingCopies()) == 0 {
		return
	}

	m.spaceTimer = time.AfterFunc(spaceInterval, func() {
		m.submit(task{access: func() {
			m.spaceTimer = nil
			m.checkSpace(ctx)
		}})
	})
}

func (m *Manager) listOutgoingCopies() (vms []planner.VMID) {
	for vm, source := range m.sources {
		if source.Phase == negotiate.PhaseMigrating && !source.Cancelled {
			vms = append(vms, vm)
		}
	}
	return vms
}

// listIncomingCopies includes the leases whose files arrive before libvirt begins.
func (m *Manager) listIncomingCopies() (leases []negotiate.Lease) {
	for _, lease := range m.destination.Leases() {
		isUndecided := lease.State == negotiate.DestLeased || lease.State == negotiate.DestIncoming
		isComplete := lease.Copy == negotiate.CopyPaused || lease.Copy == negotiate.CopyRunning
		if isUndecided && !isComplete {
			leases = append(leases, lease)
		}
	}
	return leases
}

// checkSpace aborts this host's copies if its journal lacks space, and asks the sources of the others to do so.
func (m *Manager) checkSpace(ctx context.Context) {
	shortage := m.opts.Journal.CheckSpace()
	if !errors.Is(shortage, syscall.ENOSPC) {
		return
	}

	for _, vm := range m.listOutgoingCopies() {
		abort := negotiate.Cancel{VM: vm, Reason: "the source's journal cannot be written: " + shortage.Error()}
		if err := m.stepSource(ctx, vm, abort); err != nil {
			m.opts.Logger.Warn("migration not aborted", "vm", vm, "err", err)
		}
	}

	for _, lease := range m.listIncomingCopies() {
		message := negotiate.Message{
			Kind:    negotiate.DiskFull,
			VM:      lease.VM,
			Attempt: lease.Attempt,
			Lease:   lease.Lease,
		}
		m.sendMessage(ctx, negotiate.Send{To: lease.Source, Message: message})
	}
}

// applyDiskFull takes the message only from the destination of the present copy.
func (m *Manager) applyDiskFull(ctx context.Context, received negotiate.Received) error {
	message := received.Message
	source := m.sources[message.VM]

	record := source.Record
	hasToken := received.From == record.To && message.Attempt == record.Attempt && message.Lease == record.Lease
	if !hasToken || source.Phase != negotiate.PhaseMigrating || source.Cancelled {
		return nil
	}

	reason := fmt.Sprintf("the destination's journal cannot be written: its disk is full, and `headroom health` says what to free on %s", m.nameHost(record.To))
	return m.stepSource(ctx, message.VM, negotiate.Cancel{VM: message.VM, Reason: reason})
}

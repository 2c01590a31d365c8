package mover

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"headroom/agent/migration"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// beginSlowCopy returns while the VM is copied from a to b. The copy ends only after endSlowCopy.
func (b *cluster) beginSlowCopy() {
	b.t.Helper()
	b.world.SetDirtyRate(vmID, 1e12)

	if err := b.move("a", "b"); err != nil {
		b.t.Fatal(err)
	}
	time.Sleep(500 * time.Millisecond) // virtual
}

func (b *cluster) endSlowCopy() {
	time.Sleep(2 * spaceInterval) // virtual
	b.world.SetDirtyRate(vmID, 0)
}

func (b *cluster) wantOutcome(want negotiate.Outcome, runner planner.HostID) {
	b.t.Helper()
	if got := b.settle(time.Minute).Outcome; got != want {
		b.t.Errorf("the outcome is %s, want %s", got, want)
	}
	b.wantRunner(runner)

	for _, update := range b.updates {
		if update.Alarm != "" {
			b.t.Errorf("alarm: %s", update.Alarm)
		}
	}
}

func TestAFullDiskAbortsTheCopy(t *testing.T) {
	for _, full := range []planner.HostID{"a", "b"} {
		scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
			b.beginSlowCopy()
			b.nodes[full].journal.fillDisk()
			b.endSlowCopy()

			b.wantOutcome(negotiate.OutcomeAborted, "a")
		})
	}
}

// The message may be lost, or come during the switchover.
func TestACopyFinishesIfItsSourceIgnoresTheFullDisk(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		b.drop = func(_, _ planner.HostID, m negotiate.Message) bool { return m.Kind == negotiate.DiskFull }
		b.beginSlowCopy()
		b.nodes["b"].journal.fillDisk()
		b.endSlowCopy()

		b.wantOutcome(negotiate.OutcomeMoved, "b")
	})
}

func TestOnlyItsDestinationCanAbortACopy(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b", "c"}, func(b *cluster) {
		b.beginSlowCopy()
		lease := b.nodes["b"].manager.Snapshot().Leases[0]

		for sender, leaseID := range map[planner.HostID]planner.LeaseID{"c": lease.Lease, "b": "earlier"} {
			body, err := negotiate.Message{Kind: negotiate.DiskFull, VM: vmID, Attempt: lease.Attempt, Lease: leaseID}.Encode()
			if err := errors.Join(err, b.post(sender, "a", body)); err != nil {
				t.Fatal(err)
			}
		}
		b.endSlowCopy()

		b.wantOutcome(negotiate.OutcomeMoved, "b")
	})
}

func TestNoMigrationBeginsInTheReserve(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		b.nodes["a"].journal.fillDisk()
		_ = b.move("a", "b") // the outcome tells

		if got := b.settle(time.Minute).Outcome; got != negotiate.OutcomeRefused {
			t.Errorf("with a full source, the outcome is %s", got)
		}
	})
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		b.nodes["b"].journal.fillDisk()
		if err := b.move("a", "b"); err != nil {
			t.Fatal(err)
		}

		if got := b.settle(time.Minute).Outcome; got != negotiate.OutcomeRefused {
			t.Errorf("with a full destination, the outcome is %s", got)
		}
	})
}

// The source's journal fails for another cause than space, so the VM leaves and the source cannot record that.
func TestTheOnlyCopyIsNeverGivenUp(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		b.beginSlowCopy()
		b.nodes["a"].journal.fail(syscall.EIO)
		b.endSlowCopy()
		time.Sleep(time.Minute) // virtual

		source := b.nodes["a"].manager
		open := source.Snapshot().Open
		if len(open) != 1 || strings.Contains(open[0].Advice, "resume") || !strings.Contains(open[0].Advice, "only copy") {
			t.Errorf("open at the source: %+v", open)
		}
		if b.hasAlarm("has failed") {
			t.Errorf("the VM has left, and the alarms are %+v", b.updates)
		}

		b.nodes["a"].journal.fail(nil)
		if err := source.Override(b.t.Context(), vmID, migration.ActionResume, "me", "b is off"); !errors.Is(err, migration.ErrNotNow) {
			t.Errorf("resume at a source that no longer has the VM: %v", err)
		}
		if err := source.Override(b.t.Context(), vmID, migration.ActionDestroy, "me", "it has left"); err != nil {
			t.Error(err)
		}
		b.wantRunner("b")
	})
}

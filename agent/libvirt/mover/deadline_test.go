package mover

import (
	"context"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/agent/simulated"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// hangingDriver ignores an abort. Its migration fails when released is closed.
type hangingDriver struct {
	*simulated.Driver
	released    chan struct{}
	progressErr error
	t           *testing.T
}

func (d hangingDriver) AbortJob(context.Context, string) error {
	if d.progressErr != nil {
		d.t.Error("an abort is queued behind a QEMU that hangs")
	}
	return nil
}

func (d hangingDriver) Migrate(context.Context, hypervisor.MigrateRequest) (hypervisor.MigrateResult, error) {
	<-d.released
	return hypervisor.MigrateResult{}, io.EOF
}

func (d hangingDriver) Progress(ctx context.Context, id string) (hypervisor.JobProgress, error) {
	select {
	case <-d.released:
		return d.Driver.Progress(ctx, id)
	default:
		return hypervisor.JobProgress{Active: true, Kind: hypervisor.JobMigrationOut}, d.progressErr
	}
}

// startHanging starts a migration that hangs. One that waits for its destination ends with the control connection.
func (b *cluster) startHanging(cause waitCause) (release func()) {
	driver := hangingDriver{Driver: b.drivers["a"], released: make(chan struct{}), t: b.t}
	release = sync.OnceFunc(func() { close(driver.released) })
	if cause == waitsForDestination {
		b.route.CloseControl = release
	} else {
		fail := func() { b.t.Error("a connection is closed, so libvirt queues an abort behind a QEMU that hangs") }
		b.route = Route{DiscardMemory: b.route.DiscardMemory, CloseData: fail, CloseControl: fail, BytesSent: func() uint64 { return 1 },
			HasSentMemory: func() bool { return true }, AwaitsDestination: func() bool { return false }}
		driver.progressErr = hypervisor.ErrTimeout
	}
	b.kill("a")
	b.wrap = func(*simulated.Driver) Hypervisor { return driver }
	b.start("a")
	if err := b.move("a", "b"); err != nil {
		b.t.Fatal(err)
	}
	return release
}

func TestHangingPreparationIsCancelled(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		b.noProgress = 0
		b.startHanging(waitsForDestination)
		time.Sleep(10 * time.Second)
		if b.nodes["a"].manager.IsAnyFlushing(b.t.Context()) {
			t.Error("a migration that waits for its destination would delay the agent's stop")
		}
		if err := b.nodes["a"].manager.Cancel(b.t.Context(), vmID, "root"); err != nil {
			b.t.Fatal(err)
		}
		b.settle(5 * time.Second)
		b.wantRunner("a")
	})
}

func TestHangingPreparationHasADeadline(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		b.startHanging(waitsForDestination)
		b.settle(b.noProgress + 5*time.Second)
		if !b.hasAlarm("has not prepared the VM within 5s") {
			t.Errorf("no reason among %+v", b.updates)
		}
		b.wantRunner("a")
	})
}

func TestHangingQEMUStallsWithoutADecision(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		release := b.startHanging(waitsForQEMU)
		source := b.nodes["a"].manager
		time.Sleep(b.noProgress)
		if now := source.Snapshot(); len(now.Stalled) > 0 {
			t.Errorf("stalled before its abort: %+v", now)
		}
		time.Sleep(5 * time.Second)
		if now := source.Snapshot(); len(now.Stalled) != 1 || len(now.Outgoing) != 1 || !b.hasAlarm("has not answered") {
			t.Errorf("want an open, stalled migration with an alarm, got %+v", now)
		}
		if !source.IsAnyFlushing(b.t.Context()) {
			t.Error("the agent may stop during the flush")
		}
		release()
		b.settle(5 * time.Second)
		b.wantRunner("a")
		if source.IsAnyFlushing(b.t.Context()) {
			t.Error("the agent may not stop after the migration")
		}
	})
}

// QEMU sends its last pages or has sent them, so libvirt's abort has no effect. The link would deliver them within a second.
func TestAbortDiscardsMemoryInTransit(t *testing.T) {
	for _, cause := range []waitCause{waitsForDestination, waitsForQEMU} {
		scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
			discarded := make(chan struct{})
			b.route.DiscardMemory = sync.OnceFunc(func() { close(discarded) })
			release := b.startHanging(cause)
			time.Sleep(time.Second)
			b.nodes["a"].manager.HandleEvent(platform.Event{Kind: platform.EventDefined, ID: string(vmID)})
			select {
			case <-discarded:
			case <-time.After(400 * time.Millisecond):
				t.Errorf("cause %v: the memory is still on its way", cause)
			}
			release()
			b.settle(5 * time.Second)
			b.wantRunner("a")
		})
	}
}

// exitingDriver has a guest that has powered off, and a QEMU that does not answer.
type exitingDriver struct{ hangingDriver }

func (d exitingDriver) AbortJob(context.Context, string) error { return nil }

func (d exitingDriver) LookupState(ctx context.Context, id string) (platform.Domain, bool, error) {
	dom, isDefined, err := d.Driver.LookupState(ctx, id)
	select {
	case <-d.released:
	default:
		dom.State = platform.ShutDown
	}
	return dom, isDefined, err
}

func TestAPowerOffDuringAMirrorRaisesNoAlarm(t *testing.T) {
	scenario(t, []planner.HostID{"a", "b"}, func(b *cluster) {
		driver := exitingDriver{hangingDriver{Driver: b.drivers["a"], released: make(chan struct{}), progressErr: hypervisor.ErrTimeout}}
		b.kill("a")
		b.wrap = func(*simulated.Driver) Hypervisor { return driver }
		b.start("a")

		if err := b.move("a", "b"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * b.noProgress) // virtual
		close(driver.released)

		b.wantOutcome(negotiate.OutcomeAborted, "a")
		if !slices.ContainsFunc(b.updates, func(u migration.Update) bool { return u.Interrupted }) {
			t.Errorf("it counts as a failure: %+v", b.updates)
		}
	})
}

package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"headroom/agent/platform"
)

const (
	// abortTimeout is how long a migration may go on after it was cancelled. The driver
	// tries to abort it every abortInterval, because libvirt refuses that before the copy
	// begins and while it ends.
	abortTimeout  = 30 * time.Second
	abortInterval = 250 * time.Millisecond
	// statsTimeout is how long to wait for the measurements of a finished migration.
	statsTimeout = time.Second
)

// Migrate moves a domain to another host. It may take hours; to abort it, cancel ctx.
// Migrate then returns an error that wraps that of ctx, or nil if the domain had moved
// already. If the process ends meanwhile, the two libvirtd finish the migration. After an
// error that wraps ErrUnknownOutcome the domain may be on either host.
func (d *Libvirt) Migrate(ctx context.Context, r MigrateRequest) (_ MigrateResult, err error) {
	stats, forget := d.completed.waitFor(r.ID)
	defer forget()
	if r.Left != nil && d.dialect.processes {
		endWatch := d.watchDeparture(ctx, r.ID, r.Left)
		defer func() { endWatch(err) }()
	}
	putBack, err := d.prepareDeparture(ctx, &r)
	if err != nil {
		return MigrateResult{}, fmt.Errorf("migrate domain %s: %w", r.ID, err)
	}
	defer func() { putBack(err) }() // after the next one has ended
	if r.TargetBlackout > 0 && d.dialect.tunable {
		defer d.lengthenDowntime(ctx, r)()
	}
	ch := make(chan migrationEnd, 1)
	if err := d.startMigration(r, ch); err != nil {
		return MigrateResult{}, fmt.Errorf("migrate domain %s: %w", r.ID, err)
	}
	stoppedFor := d.watchStop(r.ID, r.Left)
	a, err := d.awaitMigration(ctx, r.ID, ch)
	downtime := stoppedFor()
	if err != nil {
		return MigrateResult{}, fmt.Errorf("migrate domain %s: %w", r.ID, err)
	}
	out := MigrateResult{CopyTime: a, Blackout: downtime}
	if !d.dialect.complete {
		return out, nil // libvirt has measured nothing, and the VM waits
	}
	limit := time.NewTimer(statsTimeout)
	defer limit.Stop()
	select {
	case j := <-stats:
		out.setStats(&j)
	case <-limit.C: // the migration is complete all the same
	}
	return out, nil
}

// prepareDeparture takes care of what libvirt keeps beside a VM's definition. The caller must call
// putBack with the result of the migration.
func (d *Libvirt) prepareDeparture(ctx context.Context, r *MigrateRequest) (putBack func(error), err error) {
	if !d.dialect.complete {
		return func(error) {}, nil
	}
	type state struct {
		maxDowntime    uint64 // 0: not known
		hasCheckpoints bool
	}
	before, err := callOnDomain(ctx, d, d.domainPool, r.ID, "note the checkpoints of", func(dom *libvirt.Domain) (s state, err error) {
		if p, err := readProgress(dom); err == nil && p.Active { // libvirt would let the next calls wait for its end
			return s, fmt.Errorf("%w: %s", ErrJobActive, p.Kind)
		}
		if r.TargetBlackout > 0 {
			s.maxDowntime, _ = dom.MigrateGetMaxDowntime(0) // if libvirt does not tell it, it does not set it either
		}
		s.hasCheckpoints, err = noteCheckpoints(dom)
		return s, err
	})
	return func(failure error) {
		if errors.Is(failure, ErrUnknownOutcome) || failure == nil && !before.hasCheckpoints {
			return // the migration may go on, or has left nothing
		}
		err := d.changeDomain(context.WithoutCancel(ctx), r.ID, "put back the settings of", func(dom *libvirt.Domain) (err error) {
			if failure != nil && before.maxDowntime > 0 {
				err = dom.MigrateSetMaxDowntime(before.maxDowntime, 0)
			}
			if before.hasCheckpoints {
				err = errors.Join(err, clearCheckpoints(dom, failure == nil))
			}
			return err
		})
		if err != nil && !errors.Is(err, platform.ErrNoSuchDomain) {
			d.o.Logger.Warn("the VM's maximum downtime or its checkpoints are not as before the migration", "vm", r.ID, "err", err)
		}
	}, err
}

// stopInterval is how often the hypervisor is asked whether a VM has stopped for its last pages.
const stopInterval = 100 * time.Millisecond

// watchStop finds out when a VM stops, where the hypervisor itself has to be asked. It calls left
// as soon as the VM can never run here again: libvirt takes seconds to clear up. The caller must
// call stoppedFor once, which returns how long ago the VM stopped; 0 if it is not known.
func (d *Libvirt) watchStop(id string, left func()) (stoppedFor func() time.Duration) {
	if d.o.Facts == nil {
		return func() time.Duration { return 0 }
	}
	end, stopped := make(chan struct{}), make(chan time.Time, 1)
	go func() {
		var at time.Time
		defer func() { stopped <- at }()
		tick := time.NewTicker(stopInterval)
		defer tick.Stop()
		for ran := false; ; {
			select {
			case <-tick.C:
			case <-end:
				return
			}
			if !at.IsZero() {
				if gone, err := d.o.Facts.HasLeft(id); err == nil && gone {
					left()
					return
				}
				continue
			}
			halted, err := d.o.Facts.IsHalted(id)
			if halted && ran {
				at = time.Now()
				if left == nil {
					return
				}
			}
			ran = ran || err == nil && !halted
		}
	}()
	return func() time.Duration {
		close(end)
		if at := <-stopped; !at.IsZero() {
			return time.Since(at)
		}
		return 0
	}
}

// migrationEnd is what libvirt's call returns.
type migrationEnd struct {
	took time.Duration
	err  error
}

// startMigration calls libvirt on a goroutine of its own, which sends the result to ch.
func (d *Libvirt) startMigration(r MigrateRequest, ch chan<- migrationEnd) error {
	if err := d.eventLink.checkConnected(); err != nil {
		return err
	}
	hasBegun := d.migratePool.Go(func() {
		took, err := withConnection(d.migratePool, func(c *libvirt.Connect) (time.Duration, error) { return d.dialect.migrate(c, r) })
		switch {
		case err == nil, isUnreachable(err):
		case isConnectionError(err):
			err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
		default:
			err = classifyError(err)
		}
		ch <- migrationEnd{took, err}
	})
	if !hasBegun {
		return fmt.Errorf("%w: %d migrations", errOverloaded, maxMigrateCalls)
	}
	return nil
}

// awaitMigration waits for the call, and aborts the job when ctx ends.
func (d *Libvirt) awaitMigration(ctx context.Context, id string, ch <-chan migrationEnd) (time.Duration, error) {
	select {
	case a := <-ch:
		return a.took, a.err
	case <-ctx.Done():
	}
	abortCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	again := time.NewTicker(abortInterval)
	defer again.Stop()
	for {
		abortErr := d.AbortJob(abortCtx, id)
		select {
		case a := <-ch:
			if a.err != nil {
				return 0, fmt.Errorf("%w: %w", ctx.Err(), a.err)
			}
			return a.took, nil
		case <-again.C:
		case <-abortCtx.Done():
			return 0, errors.Join(fmt.Errorf("%w: not aborted within %v: %w", ErrUnknownOutcome, abortTimeout, ctx.Err()), abortErr)
		}
	}
}

// migrate calls libvirt and returns how long that took.
func (d *dialect) migrate(c *libvirt.Connect, r MigrateRequest) (time.Duration, error) {
	dom, err := c.LookupDomainByUUIDString(r.ID)
	if err != nil {
		return 0, err
	}
	defer func() { _ = dom.Free() }() // fails only for a domain that is not one
	if !d.tunable {
		r.AutoConverge, r.Parallel, r.BandwidthMiBps, r.TargetBlackout = false, 0, 0, 0
	}
	params := &libvirt.DomainMigrateParameters{URISet: r.DataURI != "", URI: r.DataURI,
		ParallelConnectionsSet: r.Parallel > 0, ParallelConnections: r.Parallel}
	if err := addDisks(dom, params, &r); err != nil {
		return 0, err
	}
	if r.BandwidthMiBps > 0 {
		params.BandwidthSet, params.Bandwidth = true, max(1, uint64(r.BandwidthMiBps))
	}
	if r.TargetBlackout > 0 {
		// Older versions of libvirt refuse it before the migration; then their default holds.
		_ = setDowntime(dom, r.downtimeInPass(1))
	}
	begun := time.Now()
	err = dom.MigrateToURI3(r.DestURI, params, d.migrateFlags(r))
	return time.Since(begun), err
}

// migrateFlags never asks for synchronous writes to mirrored disks. When such a mirror is aborted, QEMU frees a bitmap
// that the guest's pending writes still use, and may crash (mirror_run in block/mirror.c).
func (d *dialect) migrateFlags(r MigrateRequest) libvirt.DomainMigrateFlags {
	flags := d.flags | libvirt.MIGRATE_PEER2PEER | libvirt.MIGRATE_PERSIST_DEST
	for flag, on := range map[libvirt.DomainMigrateFlags]bool{
		libvirt.MIGRATE_UNDEFINE_SOURCE: !r.KeepDefinition, libvirt.MIGRATE_LIVE: r.Live, libvirt.MIGRATE_PAUSED: r.Paused,
		libvirt.MIGRATE_TUNNELLED: r.Tunnelled, libvirt.MIGRATE_TLS: r.TLS, libvirt.MIGRATE_AUTO_CONVERGE: r.AutoConverge && d.tunable,
		libvirt.MIGRATE_PARALLEL: r.Parallel > 0 && d.tunable, libvirt.MIGRATE_NON_SHARED_DISK: len(r.Disks) > 0 && !r.Incremental,
		libvirt.MIGRATE_UNSAFE: r.VouchedImages, libvirt.MIGRATE_NON_SHARED_INC: len(r.Disks) > 0 && r.Incremental,
	} {
		if on {
			flags |= flag
		}
	}
	return flags
}

// mailbox passes events of libvirt to the migration that waits for them.
type mailbox[T any] struct {
	mu      sync.Mutex
	waiting map[string]chan T // by domain; guarded by mu
}

func (m *mailbox[T]) waitFor(id string) (<-chan T, func()) {
	ch := make(chan T, 1)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.waiting == nil {
		m.waiting = map[string]chan T{}
	}
	m.waiting[id] = ch
	return ch, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.waiting[id] == ch {
			delete(m.waiting, id)
		}
	}
}

// isAwaited reports whether a migration of the domain is under way.
func (m *mailbox[T]) isAwaited(id string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.waiting[id] != nil
}

// deliver passes an event to the migration that waits for it, if any. It never blocks.
func (m *mailbox[T]) deliver(id string, event T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case m.waiting[id] <- event:
	default:
	}
}

// onJobCompleted runs in libvirt's event loop and must not block.
func (d *Libvirt) onJobCompleted(_ *libvirt.Connect, dom *libvirt.Domain, ev *libvirt.DomainEventJobCompleted) {
	if id, err := dom.GetUUIDString(); err == nil {
		d.completed.deliver(id, ev.Info)
	}
}

// setStats copies libvirt's measurements.
func (r *MigrateResult) setStats(j *libvirt.DomainJobInfo) {
	if j.TimeElapsedSet {
		r.CopyTime = time.Duration(j.TimeElapsed) * time.Millisecond
	}
	if j.DowntimeSet {
		r.Blackout = time.Duration(j.Downtime) * time.Millisecond
	}
	if j.DowntimeNetSet {
		r.BlackoutNet = time.Duration(j.DowntimeNet) * time.Millisecond
	}
	if j.MemProcessedSet {
		r.Bytes = j.MemProcessed + j.DiskProcessed
	}
	if j.MemDirtyRateSet && j.MemPageSizeSet {
		r.DirtyRate = float64(j.MemDirtyRate) * float64(j.MemPageSize)
	}
}

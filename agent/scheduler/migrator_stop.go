package scheduler

import (
	"context"
	"time"

	"headroom/agent/migration"
	"headroom/planner/negotiate"
)

const (
	// stopPatience is how long a stop waits for the migrations that are under way. The systemd unit allows a little more.
	stopPatience = 2 * time.Minute
	// switchoverPatience is how long it waits again whenever it finds a switchover stalled.
	switchoverPatience = 10 * time.Second
)

// FinishMigrations lets no new migration begin, and returns when those that are under way have ended, or after
// stopPatience. Their copies go through this agent, so they are given up when it ends. That must not happen to a
// stalled switchover, however long it takes.
func (m *Migrator) FinishMigrations(ctx context.Context) {
	m.stopping.Store(true)

	if n := countUnderWay(m.opts.Driver.Snapshot()); n > 0 {
		m.opts.Logger.Info(
			"waiting for running migrations before the agent stops",
			"migrations",
			n,
			"limit",
			stopPatience,
		)
	}

	left := m.awaitMigrations(ctx, stopPatience)
	for left > 0 && m.isSwitchoverStalled(ctx) {
		if !m.isStopExtended.Swap(true) {
			m.opts.Logger.Warn("the agent does not stop while a migration waits for its disks, " +
				"because an abort could leave the VM paused; repair the storage")
		}

		left = m.awaitMigrations(ctx, switchoverPatience)
	}

	m.isStopExtended.Store(false)

	if left > 0 {
		m.opts.Logger.Warn(
			"aborting migrations because the agent is stopping; their VMs keep running",
			"migrations",
			left,
		)
	}
}

// IsStopExtended reports whether FinishMigrations waits for longer than usual.
func (m *Migrator) IsStopExtended() bool { return m.isStopExtended.Load() }

// awaitMigrations returns how many are still under way.
func (m *Migrator) awaitMigrations(ctx context.Context, patience time.Duration) int {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for {
		left := countUnderWay(m.opts.Driver.Snapshot())
		if left == 0 || ctx.Err() != nil {
			return left
		}

		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

func (m *Migrator) isSwitchoverStalled(ctx context.Context) bool {
	watcher := m.opts.Driver.Features().Switchovers

	return ctx.Err() == nil && watcher != nil && watcher.IsSwitchoverStalled(ctx)
}

// countUnderWay returns how many VMs leave this host or come to it. A VM that has come still
// counts until it runs: nobody else resumes it. A lease alone does not count.
func countUnderWay(now migration.Snapshot) int {
	n := len(now.Outgoing)
	for _, l := range now.Leases {
		if l.State != negotiate.DestLeased {
			n++
		}
	}

	return n
}

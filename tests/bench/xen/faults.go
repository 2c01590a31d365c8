package main

import (
	"context"
	"time"

	"headroom/tests/bench/report"
	"headroom/tests/machines"
)

// migrationTime is about how long a migration takes.
const migrationTime = 70 * time.Second

// measureFaults lets something fail in each migration.
func (r *pair) measureFaults(ctx context.Context) error {
	return machines.BreakMigrations(ctx, guestName, &r.fault, r.faults, migrationTime, r.from, r.to, func(b machines.BrokenMigration) error {
		return report.AppendResult(r.out, result{Part: "faults", Fault: b.Fault, DelayS: b.Delay.Seconds(), Outcome: b.Outcome,
			Seconds: b.Seconds, Double: b.Double, Lost: b.Lost, Leaked: b.Leaked})
	})
}

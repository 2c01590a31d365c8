package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"headroom/tests/lab/wire"
	"headroom/tests/machines"
)

// reportInterval is short against the downtimes that it measures. A report costs the
// guest 50 ms, and the guest shares the emulated processors with what migrates it.
const reportInterval = 250 * time.Millisecond

// The tools that migrate. virsh does not encrypt by itself, and does through SSH.
const (
	byHeadroom = "headroom"
	byVirsh    = "virsh"
	byVirshSSH = "virsh, encrypted by SSH"
)

var tools = []string{byHeadroom, byVirsh, byVirshSSH}

// compareEvery is how many migrations with headroom there are for one with another tool.
var compareEvery = map[string]int{byHeadroom: 1, byVirsh: 2, byVirshSSH: 10}

// xenMigrationTime is about how long a migration takes.
const xenMigrationTime = 70 * time.Second

// measureXen ends at the first error, which may have left the guests anywhere.
func (r *pair) measureXen(ctx context.Context) error {
	if r.IsChosen("steal") {
		if err := measureXenSteal(ctx, r.options, r.from); err != nil {
			return fmt.Errorf("steal: %w", err)
		}
	}
	if !r.IsChosen("migrations", "faults") {
		return nil
	}
	if err := r.from.StartGuest(ctx, machines.Guest{Name: guestName, Demand: "constant:0.05", MemoryMiB: 80, Interval: reportInterval}); err != nil {
		return err
	}
	if r.IsChosen("migrations") {
		if err := r.measureXenMigrations(ctx); err != nil {
			return err
		}
	}
	if r.IsChosen("faults") {
		return r.measureFaults(ctx)
	}
	return nil
}

// measureFaults lets something fail in each migration.
func (r *pair) measureFaults(ctx context.Context) error {
	return machines.BreakMigrations(ctx, guestName, &r.fault, r.faults, xenMigrationTime, r.from, r.to, func(b machines.BrokenMigration) error {
		found := map[string]float64{"attempts": 1, "moved": countTrue(b.Outcome == "moved"), "s": b.Seconds, "delay_s": b.Delay.Seconds(),
			"double": countTrue(b.Double), "lost": countTrue(b.Lost), "leaked": float64(b.Leaked)}
		return r.addResult(result{Part: "faults", Release: r.release, Variant: b.Fault, Figures: found})
	})
}

// measureXenMigrations moves the guest with headroom, and now and then with the other tools.
func (r *pair) measureXenMigrations(ctx context.Context) error {
	for i := range r.migrations {
		for _, tool := range tools {
			if i%compareEvery[tool] != 0 {
				continue
			}
			migrate := func(ctx context.Context) (migration, error) { return r.migrateXen(ctx, tool) }
			if err := r.moveGuest(ctx, tool, migrate); err != nil {
				return fmt.Errorf("migration %d with %s: %w", i+1, tool, err)
			}
		}
	}
	return nil
}

func (r *pair) migrateXen(ctx context.Context, tool string) (migration, error) {
	begun := time.Now()
	downtime, err := r.watchDowntime(ctx, func() error { return r.migrateWith(ctx, tool) })
	if errors.Is(err, errNoReport) {
		downtime, err = arrivalLimit, nil // at least; moveGuest finds out whether the guest is lost
	}
	return migration{hasMoved: err == nil, seconds: time.Since(begun).Seconds(), downtimeMS: new(float64(downtime.Milliseconds()))}, err
}

func (r *pair) migrateWith(ctx context.Context, tool string) error {
	const migrate = "virsh migrate --live --p2p --persistent --undefinesource " + guestName
	switch tool {
	case byVirsh:
		return r.from.RunQuietly(ctx, migrate+" xen+tcp://"+r.to.Address()+"/system")
	case byVirshSSH:
		return r.from.RunQuietly(ctx, migrate+" --tunnelled 'xen+ssh://root@"+r.to.Address()+"/system?no_verify=1'")
	}
	m, err := r.from.Migrate(ctx, guestName, r.to, "--wait") // to ask again and again would cost much CPU
	if err == nil && m.Outcome != "moved" {
		err = fmt.Errorf("it ended with: %s %s", m.Outcome, m.Reason)
	}
	return err
}

// watchDowntime returns the time between the guest's last report at the source and its first at
// the destination, while it migrates.
func (r *pair) watchDowntime(ctx context.Context, migrate func() error) (time.Duration, error) {
	ctx, stop := context.WithCancel(ctx)
	var last, first time.Time
	arrived := make(chan struct{})
	var arrive sync.Once
	var watches sync.WaitGroup
	errs := make(chan error, 2)
	watches.Go(func() {
		errs <- r.from.WatchGuest(ctx, guestName, func(wire.Report) { last = time.Now() })
	})
	watches.Go(func() {
		errs <- r.to.WatchGuest(ctx, guestName, func(wire.Report) {
			arrive.Do(func() { first = time.Now(); close(arrived) })
		})
	})
	err := migrate()
	if err == nil {
		select {
		case <-arrived:
		case err = <-errs:
		case <-time.After(arrivalLimit):
			err = errNoReport
		}
	}
	stop()
	watches.Wait()
	return first.Sub(last), err
}

var errNoReport = errors.New("the guest does not report from its destination")

// arrivalLimit is how long a guest may take to work on after its migration.
const arrivalLimit = 2 * time.Minute

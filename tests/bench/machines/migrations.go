package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"headroom/tests/bench/report"
	"headroom/tests/machines"
)

// guestName is the VM that moves to and fro.
const guestName = "web"

// measureMigrations moves a guest to and fro between two hosts of the same release.
func measureMigrations(ctx context.Context, o options) (err error) {
	release := cmp.Or(o.release, machines.Bookworm)
	g, err := machines.Up(ctx, release, release)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Down()) }()
	if err := g.Install(ctx, o.deb); err != nil {
		return err
	}
	if err := g.JoinAgents(ctx); err != nil {
		return err
	}
	from, to := g.Machine(1), g.Machine(2)
	if err := from.StartGuest(ctx, machines.Guest{Name: guestName, Demand: "constant:0.02"}); err != nil {
		return err
	}
	for moved := 0; moved < o.migrations; {
		r, err := moveGuest(ctx, from, to)
		if err != nil {
			return fmt.Errorf("after %d migrations: %w", moved, err)
		}
		if err := report.AppendResult(o.out, r); err != nil {
			return err
		}
		if r.Figures["lost"] > 0 {
			return fmt.Errorf("after %d migrations: the VM works on no host", moved)
		}
		if r.Figures["moved"] > 0 {
			from, to = to, from
			moved++
		}
	}
	return nil
}

// moveGuest migrates the guest once and looks for all that may have gone wrong.
func moveGuest(ctx context.Context, from, to *machines.Machine) (result, error) {
	r := result{Part: "migrations", Release: from.Release, Figures: map[string]float64{"moved": 0, "double": 0, "lost": 0}}
	harm, err := machines.CheckMigration(ctx, guestName, from, to, func(last uint64) error {
		ended, err := from.Migrate(ctx, guestName, to)
		if err != nil {
			return err
		}
		r.Figures["s"] = ended.Ended.Sub(ended.Started).Seconds()
		home := from
		if ended.Outcome == "moved" {
			home, r.Figures["moved"] = to, 1
		}
		if ended.BlackoutMS != nil {
			r.Figures["blackout_ms"] = *ended.BlackoutMS
		}
		if home.WaitGuestReport(ctx, guestName, last+1) != nil {
			r.Figures["lost"] = 1
		}
		return nil
	})
	if harm.Double {
		r.Figures["double"] = 1
	}
	r.Figures["alarms"] = float64(harm.Alarms)
	return r, err
}

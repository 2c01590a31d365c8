package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"headroom/tests/machines"
)

// guestName is the VM that migrates back and forth.
const guestName = "web"

// pair is a cluster of two hosts of the same release. The guest is on from.
type pair struct {
	options
	from, to *machines.Machine
}

// measurePair runs the parts that need a pair.
func measurePair(ctx context.Context, o options) (err error) {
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
	r := &pair{options: o, from: g.Machine(1), to: g.Machine(2)}
	if o.hasXen() {
		return r.measureXen(ctx)
	}
	return r.measureKVMMigrations(ctx)
}

func (r *pair) measureKVMMigrations(ctx context.Context) error {
	if err := r.from.StartGuest(ctx, machines.Guest{Name: guestName, Demand: "constant:0.02"}); err != nil {
		return err
	}
	for i := range r.migrations {
		source := r.from
		if err := r.moveGuest(ctx, byHeadroom, r.migrateKVM); err != nil {
			return fmt.Errorf("migration %d: %w", i+1, err)
		}
		if r.from == source {
			return fmt.Errorf("migration %d: the guest has stayed", i+1)
		}
	}
	return nil
}

// migration is how an attempt has ended.
type migration struct {
	hasMoved   bool
	seconds    float64
	downtimeMS *float64
}

func (r *pair) migrateKVM(ctx context.Context) (migration, error) {
	ended, err := r.from.Migrate(ctx, guestName, r.to)
	if err != nil {
		return migration{}, err
	}
	return migration{hasMoved: ended.Outcome == "moved", seconds: ended.Ended.Sub(ended.Started).Seconds(), downtimeMS: ended.BlackoutMS}, nil
}

// moveGuest migrates the guest once, and looks for all that may have gone wrong.
func (r *pair) moveGuest(ctx context.Context, tool string, migrate func(context.Context) (migration, error)) error {
	var m migration
	var errLost error
	harm, err := machines.CheckMigration(ctx, guestName, r.from, r.to, func(last uint64) (err error) {
		if m, err = migrate(ctx); err != nil {
			return err
		}
		if m.hasMoved {
			r.from, r.to = r.to, r.from
		}
		errLost = r.from.WaitGuestReport(ctx, guestName, last+1)
		return nil
	})
	if err != nil {
		return err
	}
	found := map[string]float64{"attempts": 1, "moved": countTrue(m.hasMoved), "s": m.seconds,
		"alarms": float64(harm.Alarms), "double": countTrue(harm.Double), "lost": countTrue(errLost != nil)}
	if m.downtimeMS != nil {
		found["downtime_ms"] = *m.downtimeMS
	}
	return errors.Join(errLost, r.addResult(result{Part: "migrations", Release: r.from.Release, Variant: tool, Figures: found}))
}

func countTrue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

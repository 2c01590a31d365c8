package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headroom/tests/machines"
)

// measureHosts measures one host of each release, one after the other.
func measureHosts(ctx context.Context, o options) (err error) {
	g, err := machines.Up(ctx, machines.Bookworm, machines.Trixie) // as in the tests, so that no other machines must be saved
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Down()) }()
	var errs error
	for _, m := range g.Machines() {
		if o.release == "" || o.release == m.Release {
			if err := measureHost(ctx, o, m); err != nil {
				errs = errors.Join(errs, fmt.Errorf("%s: %w", m.Release, err))
			}
		}
	}
	return errs
}

func measureHost(ctx context.Context, o options, m *machines.Machine) error {
	if o.IsChosen("install", "steal") {
		if err := installPackage(ctx, o, m); err != nil {
			return fmt.Errorf("install: %w", err)
		}
	}
	if o.IsChosen("steal") {
		if err := measureKVMSteal(ctx, o, m); err != nil {
			return fmt.Errorf("steal: %w", err)
		}
	}
	return nil
}

func installPackage(ctx context.Context, o options, m *machines.Machine) error {
	if err := m.CopyTo(ctx, o.deb, "/root/headroom.deb"); err != nil {
		return err
	}
	begin := time.Now()
	if _, err := m.Run(ctx, "apt-get install -y ./headroom.deb && headroom status"); err != nil {
		return err
	}
	if !o.IsChosen("install") {
		return nil
	}
	return o.addResult(result{Part: "install", Release: m.Release, Figures: map[string]float64{"s": time.Since(begin).Seconds()}})
}

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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
	if o.IsChosen("sampler") { // before the agent runs
		if err := measureSampler(ctx, o, m); err != nil {
			return fmt.Errorf("sampler: %w", err)
		}
	}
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

var usedTier = regexp.MustCompile(`headroom, tier (\w+)`)

// measureSampler runs tests/bench/sampler on the machine. Like the agent, it uses the best tier
// that works there.
func measureSampler(ctx context.Context, o options, m *machines.Machine) error {
	dir, err := os.MkdirTemp("", "headroom-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "bench-sampler")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", program, "./tests/bench/sampler").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	if err := m.CopyTo(ctx, program, "/root/bench-sampler"); err != nil {
		return err
	}
	out, err := m.Run(ctx, "chmod +x bench-sampler && ./bench-sampler -only sampling -vms 100")
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	var figures struct {
		Hot   *float64 `json:"pass_hot_us_per_vm"`
		Times *float64 `json:"kept_open_ratio"` // that /proc takes longer
	}
	err = json.Unmarshal([]byte(lines[len(lines)-1]), &figures)
	tier := usedTier.FindStringSubmatch(out)
	if err != nil || figures.Hot == nil || figures.Times == nil || tier == nil {
		return errors.Join(errors.New("no figures: "+out), err)
	}
	return o.addResult(result{Part: "sampler", Release: m.Release, Variant: tier[1],
		Figures: map[string]float64{"us_per_vm": *figures.Hot, "ratio": 1 / *figures.Times}})
}

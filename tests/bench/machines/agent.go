package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/hypervisor/simulated"
	"headroom/tests/bench/report"
	"headroom/tests/simcluster"
)

const agentVMs = 100

// measureAgent measures a whole agent with forecasts, three weeks of history and a second
// host in its cluster. Only the hypervisor and the counters of the VMs are simulated. Their
// simulation is part of the figures, because it runs in the same process.
func measureAgent(ctx context.Context, o options) (err error) {
	const lasts = 5 * time.Minute
	c, err := simcluster.New("hv1")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := c.Start(ctx, config.Default(), agentVMs, agentVMs*2048); err != nil {
		return err
	}
	other, err := c.StartMember(ctx, "hv2")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.Close()) }()
	for i := range agentVMs {
		vm, demand := simulated.ExampleVM(1, i)
		if err := c.AddVM(c.Hosts[0], vm, demand); err != nil {
			return err
		}
	}
	client := c.Hosts[0].Client
	if err := waitForStatus(ctx, client, func(s api.Status) bool { return s.Host.VMs == agentVMs }); err != nil {
		return err
	}
	if err := importHistory(ctx, client); err != nil {
		return err
	}
	if err := waitForStatus(ctx, client, func(s api.Status) bool { return s.Self.FarForecasts == agentVMs }); err != nil {
		return err
	}
	before, err := client.Status(ctx)
	if err != nil {
		return err
	}
	if err := waitFor(ctx, lasts); err != nil {
		return err
	}
	after, err := client.Status(ctx)
	if err != nil {
		return err
	}
	return report.AppendResult(o.out, result{Part: "agent", Figures: map[string]float64{"mib": after.Self.RSSMiB,
		"cpu_percent": 100 * (after.Self.CPUSeconds - before.Self.CPUSeconds) / (after.UptimeS - before.UptimeS)}})
}

// importHistory gives each VM three weeks in which it needed more by day than by night.
func importHistory(ctx context.Context, client *api.Client) error {
	const steps = 21 * 24 * 12
	history := api.ImportedHistory{Signal: "cpu_used", From: time.Now().Add(-steps * api.ImportStep).Truncate(api.ImportStep)}
	for i := range steps {
		mean := 0.5 - 0.3*math.Cos(2*math.Pi*float64(i)*api.ImportStep.Hours()/24)
		history.Means = append(history.Means, &mean)
	}
	vms, err := client.VMs(ctx)
	if err != nil {
		return err
	}
	for _, v := range vms {
		if err := client.ImportHistory(ctx, v.ID, history); err != nil {
			return err
		}
	}
	return nil
}

// waitForStatus waits until the agent's status is as wanted.
func waitForStatus(ctx context.Context, client *api.Client, ok func(api.Status) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
	defer cancel()
	for {
		s, err := client.Status(ctx)
		if err == nil && ok(s) {
			return nil
		}
		if err := errors.Join(err, waitFor(ctx, 5*time.Second)); err != nil {
			return fmt.Errorf("the agent has %d VMs, and has forecast the next day of %d: %w", s.Host.VMs, s.Self.FarForecasts, err)
		}
	}
}

func waitFor(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

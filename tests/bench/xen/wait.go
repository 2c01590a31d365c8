package main

import (
	"context"
	"errors"
	"time"

	"headroom/tests/bench/report"
	"headroom/tests/machines"
)

// contentionTime is how long a guest competes for its CPU.
const contentionTime = time.Minute

// measureWait lets a guest compete with another one for a CPU. Before and after that it waits
// for nobody, so it does not matter that guest and agent are not asked at the same moment.
func (r *pair) measureWait(ctx context.Context) error {
	host := r.from
	for _, g := range []machines.Guest{{Name: "busy", Demand: "constant:0.5"}, {Name: "rival", Demand: "constant:1"}} {
		if err := host.StartGuest(ctx, g); err != nil {
			return err
		}
		if err := host.RunQuietly(ctx, "virsh vcpupin "+g.Name+" 0 1"); err != nil {
			return err
		}
	}
	if err := host.RunQuietly(ctx, "virsh suspend rival"); err != nil {
		return err
	}
	guestBefore, hostBefore, err := readWaits(ctx, host)
	if err != nil {
		return err
	}
	if err := host.RunQuietly(ctx, "virsh resume rival"); err != nil {
		return err
	}
	select {
	case <-time.After(contentionTime):
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := host.RunQuietly(ctx, "virsh suspend rival"); err != nil {
		return err
	}
	guest, agent, err := readWaits(ctx, host)
	if err != nil {
		return err
	}
	guest, agent = guest-guestBefore, agent-hostBefore
	s, err := host.Status(ctx)
	if err != nil {
		return err
	}
	return errors.Join(report.AppendResult(r.out, result{Part: "wait", GuestS: guest, AgentS: agent, SampleUS: s.Sampler.SampleUS / float64(s.Host.VMs)}),
		host.RunQuietly(ctx, "for g in busy rival; do virsh destroy $g && virsh undefine $g; done"))
}

// readWaits returns how long guest busy has waited for a CPU, as it counts and as the agent
// does, in seconds. Both are from after the call.
func readWaits(ctx context.Context, m *machines.Machine) (guest, agent float64, err error) {
	r, err := m.NextGuestReport(ctx, "busy")
	if err != nil {
		return 0, 0, err
	}
	vm, err := m.VM(ctx, "busy")
	return r.Stolen.Seconds(), vm.WaitSeconds, err
}

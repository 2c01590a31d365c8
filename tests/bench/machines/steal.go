package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headroom/tests/machines"
)

// stolenFor is how long the guest "busy" competes for its CPU.
const stolenFor = time.Minute

// measureKVMSteal lets a guest that always wants to run compete with a process.
func measureKVMSteal(ctx context.Context, o options, m *machines.Machine) error {
	if err := startPinned(ctx, m, machines.Guest{Name: "busy", Demand: "constant:1"}); err != nil {
		return err
	}
	return measureSteal(ctx, o, m, fmt.Sprintf("timeout %.0f taskset -c 1 sh -c 'while :; do :; done'; true", stolenFor.Seconds()))
}

// measureXenSteal lets a guest compete with another guest, because Domain-0 has a CPU of its own.
func measureXenSteal(ctx context.Context, o options, m *machines.Machine) error {
	for _, g := range []machines.Guest{{Name: "busy", Demand: "constant:0.5"}, {Name: "neighbour", Demand: "constant:1"}} {
		if err := startPinned(ctx, m, g); err != nil {
			return err
		}
	}
	if err := m.RunQuietly(ctx, "virsh suspend neighbour"); err != nil {
		return err
	}
	return measureSteal(ctx, o, m, fmt.Sprintf("virsh resume neighbour && sleep %.0f && virsh suspend neighbour", stolenFor.Seconds()))
}

func startPinned(ctx context.Context, m *machines.Machine, g machines.Guest) error {
	if err := m.StartGuest(ctx, g); err != nil {
		return err
	}
	return m.RunQuietly(ctx, "virsh vcpupin "+g.Name+" 0 1")
}

// measureSteal runs a command that takes CPU time from the guest, and then removes all guests. Before and after that
// command the guest does not wait, so it does not matter that guest and agent are not asked at the same moment.
func measureSteal(ctx context.Context, o options, m *machines.Machine, compete string) error {
	guestBefore, hostBefore, err := readWaits(ctx, m)
	if err != nil {
		return err
	}
	if err := m.RunQuietly(ctx, compete); err != nil {
		return err
	}
	guest, host, err := readWaits(ctx, m)
	if err != nil {
		return err
	}
	guest -= guestBefore
	host -= hostBefore
	if guest < stolenFor.Seconds()/10 {
		return fmt.Errorf("the guest has lost only %.1f s of %v", guest, stolenFor)
	}
	status, err := m.Status(ctx)
	if err != nil {
		return err
	}
	r := result{Part: "steal", Release: m.Release, Figures: map[string]float64{"guest_s": guest, "host_s": host,
		"error_percent": 100 * max(host/guest-1, 1-host/guest), "us_per_vm": status.Sampler.SampleUS / float64(status.Host.VMs)}}
	const removeGuests = "for g in $(virsh list --name | grep -vx Domain-0); do virsh destroy $g && virsh undefine $g; done"
	return errors.Join(o.addResult(r), m.RunQuietly(ctx, removeGuests))
}

// readWaits returns how long the guest has waited for a CPU, as it counts and as the agent
// does, in seconds. Both are from after the call.
func readWaits(ctx context.Context, m *machines.Machine) (guest, host float64, err error) {
	r, err := m.NextGuestReport(ctx, "busy")
	if err != nil {
		return 0, 0, err
	}
	vm, err := m.VM(ctx, "busy")
	return r.Stolen.Seconds(), vm.WaitSeconds, err
}

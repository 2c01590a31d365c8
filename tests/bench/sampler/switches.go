package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/cilium/ebpf/link"

	"headroom/bpf"
)

//go:generate go tool bpf2go -target bpfel -cc clang-14 -cflags "-O2 -g -Wall -Werror -mcpu=v3 -I../../../bpf/internal/kern -I/usr/include/x86_64-linux-gnu" textbook textbook.bpf.c

const roundTrips = 40000

// measureSwitches measures the CPU time of a context switch, with and without BPF
// programs attached. Two threads on one CPU send a byte back and forth, with two
// switches each time.
func measureSwitches(ctx context.Context, o options, r *results) error {
	h, err := startTestProcess("work")
	if err != nil {
		return err
	}
	defer func() { _ = h.stop() }()
	s, err := bpf.Open(bpf.Options{MaxTargets: manyVMs})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.SetTargets([]bpf.Target{{ID: "vm", PID: h.pid()}}); err != nil {
		return err
	}
	trips := func() (float64, error) {
		d, err := h.command(fmt.Sprintf("pingpong %d", roundTrips))
		return float64(d) / (2 * roundTrips), err
	}
	tail := func() (float64, error) {
		if err := s.Enable(bpf.FeatureWaitTail); err != nil {
			return 0, err
		}
		v, err := trips()
		return v, errors.Join(err, s.Disable(bpf.FeatureWaitTail))
	}
	textbook := func() (float64, error) {
		detach, err := attachTextbook()
		if err != nil {
			return 0, err
		}
		v, err := trips()
		return v, errors.Join(err, detach())
	}
	got, err := takeTurns(ctx, o.rounds, method{"none", trips}, method{"again", trips},
		method{"tail", tail}, method{"textbook", textbook})
	if err != nil {
		return err
	}
	none := got["none"]
	r.startSection("Cost of the feature wait-tail", "CPU time that one context switch takes, and how much longer it takes with a BPF program attached to it.")
	r.addRow("", "context switch without the feature", "ns", none)
	r.addRow("", "difference between two measurements without it (noise)", "ns more", got["again"].minus(none))
	r.addRow("tail_ns_per_switch", "with the feature wait-tail", "ns more", got["tail"].minus(none))
	r.addRow("textbook_ns_per_switch", "with a textbook program that uses hash maps", "ns more", got["textbook"].minus(none))
	return nil
}

// attachTextbook attaches the textbook program.
func attachTextbook() (detach func() error, err error) {
	var o textbookObjects
	if err := loadTextbookObjects(&o, nil); err != nil {
		return nil, fmt.Errorf("load the textbook hook: %w", err)
	}
	wakeup, err := link.AttachTracing(link.TracingOptions{Program: o.TextbookWakeup})
	if err != nil {
		return nil, errors.Join(err, o.Close())
	}
	sw, err := link.AttachTracing(link.TracingOptions{Program: o.TextbookSwitch})
	if err != nil {
		return nil, errors.Join(err, wakeup.Close(), o.Close())
	}
	return func() error { return errors.Join(sw.Close(), wakeup.Close(), o.Close()) }, nil
}

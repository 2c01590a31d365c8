package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/cluster"
	"headroom/tests/faults"
	"headroom/tests/lab"
)

// blackoutFigures are about the time in which a moving VM runs on neither host.
type blackoutFigures struct {
	Ratio          float64 `json:"blackout_ratio"`             // headroom / virsh migrate
	GrowthMSPerGiB float64 `json:"blackout_growth_ms_per_gib"` // with the VM's memory
	HeadroomMS     float64 `json:"blackout_ms"`
	VirshMS        float64 `json:"blackout_virsh_ms"`
	ConsoleRatio   float64 `json:"console_blackout_ratio"` // a viewer that is asleep / none
}

// blackout holds what was measured, in milliseconds.
type blackout struct {
	headroom, virsh []float64 // of the usual VM
	small, large    []float64 // of VMs with smallGiB and largeGiB of memory
	closed, asleep  []float64 // of a VM with a SPICE console, without and with a viewer
}

const (
	usualMoves         = 21 // with headroom and with virsh each; those of virsh vary much
	largeMoves         = 5
	consoleMoves       = 9
	smallGiB, largeGiB = 1, 6
)

// figures leaves at 0 what was not measured.
func (b *blackout) figures() (f blackoutFigures) {
	if len(b.virsh) > 0 {
		f.HeadroomMS, f.VirshMS = median(b.headroom), median(b.virsh)
		f.Ratio, f.GrowthMSPerGiB = f.HeadroomMS/f.VirshMS, (median(b.large)-median(b.small))/(largeGiB-smallGiB)
	}
	if len(b.closed) > 0 {
		f.ConsoleRatio = median(b.asleep) / median(b.closed)
	}
	return f
}

func (b *blackout) table() string {
	out := "| VM, moved with | moves | median, ms | shortest | longest |\n| --- | --: | --: | --: | --: |\n"
	addRow := func(what string, ms []float64) {
		if len(ms) > 0 {
			out += fmt.Sprintf("| %s | %d | %.0f | %.0f | %.0f |\n", what, len(ms), median(ms), slices.Min(ms), slices.Max(ms))
		}
	}
	addRow(fmt.Sprintf("%d MiB, `virsh migrate`", lab.DefaultMemory), b.virsh)
	addRow(fmt.Sprintf("%d MiB, headroom", lab.DefaultMemory), b.headroom)
	addRow(fmt.Sprintf("%d GiB in pages of 4 KiB, headroom", smallGiB), b.small)
	addRow(fmt.Sprintf("%d GiB in pages of 4 KiB, headroom", largeGiB), b.large)
	addRow("a SPICE console without a viewer, headroom", b.closed)
	addRow("a SPICE console with a viewer that is asleep, headroom", b.asleep)
	return out
}

func (b *blackout) measure(ctx context.Context, c *cluster.Cluster) error {
	var err error
	b.headroom, b.virsh, err = measureMoves(ctx, c, lab.VMOptions{}, usualMoves, true)
	for _, m := range []struct {
		gib int
		ms  *[]float64
	}{{smallGiB, &b.small}, {largeGiB, &b.large}} {
		if err == nil {
			*m.ms, _, err = measureMoves(ctx, c, vmInSmallPages(m.gib), largeMoves, false)
		}
	}
	if err != nil {
		return fmt.Errorf("measure the blackout: %w", err)
	}
	return nil
}

// measureConsole moves a VM in turn without a viewer, and with one that is asleep.
func (b *blackout) measureConsole(ctx context.Context, c *cluster.Cluster) (err error) {
	r, err := faults.New(ctx, c)
	if err != nil {
		return err
	}
	r.Guest = device(lab.SPICEConsole)
	defer func() { err = errors.Join(err, r.RemoveGuest(context.WithoutCancel(ctx)), r.Close()) }()
	for range consoleMoves {
		for _, ms := range []*[]float64{&b.closed, &b.asleep} {
			r.Viewer = ms == &b.asleep
			t, err := r.Measure(ctx, false)
			if err != nil {
				return fmt.Errorf("measure the blackout with a console: %w", err)
			}
			if r.Viewer && t.TotalMS < viewerWaitMS {
				return fmt.Errorf("libvirt has not waited for the viewer: the move took %.0f ms", t.TotalMS)
			}
			*ms = append(*ms, t.BlackoutMS)
		}
	}
	return nil
}

// viewerWaitMS is less than libvirt waits for a viewer that is asleep.
const viewerWaitMS = 5000

// vmInSmallPages returns a VM all of whose memory exists, in pages of 4 KiB. The kernel takes
// longest to free these.
func vmInSmallPages(gib int) lab.VMOptions {
	return lab.VMOptions{Memory: gib << 10, Change: strings.NewReplacer("<os>", "<memoryBacking><source type='memfd'/><allocation mode='immediate'/></memoryBacking><os>")}
}

// measureMoves moves a VM to and fro, and returns its blackouts.
func measureMoves(ctx context.Context, c *cluster.Cluster, vm lab.VMOptions, n int, compare bool) (headroom, virsh []float64, err error) {
	r, err := faults.New(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	r.Guest = vm
	defer func() { err = errors.Join(err, r.RemoveGuest(context.WithoutCancel(ctx)), r.Close()) }()
	for range n {
		t, err := r.Measure(ctx, false)
		if err != nil {
			return nil, nil, err
		}
		headroom = append(headroom, t.BlackoutMS)
		if !compare {
			continue
		}
		if t, err = r.Measure(ctx, true); err != nil {
			return nil, nil, err
		}
		virsh = append(virsh, t.BlackoutMS)
	}
	return headroom, virsh, nil
}

// median is 0 for what was not measured.
func median(list []float64) float64 {
	if len(list) == 0 {
		return 0
	}
	return *report.Median(list)
}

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
}

// blackout holds what was measured, in milliseconds.
type blackout struct {
	headroom, virsh []float64 // of the usual VM
	small, large    []float64 // of VMs with smallGiB and largeGiB of memory
}

const (
	usualMoves         = 21 // with headroom and with virsh each; those of virsh vary much
	largeMoves         = 5
	smallGiB, largeGiB = 1, 6
)

func (b *blackout) figures() blackoutFigures {
	if len(b.virsh) == 0 {
		return blackoutFigures{} // not measured
	}
	headroom, virsh := median(b.headroom), median(b.virsh)
	return blackoutFigures{Ratio: headroom / virsh, GrowthMSPerGiB: (median(b.large) - median(b.small)) / (largeGiB - smallGiB), HeadroomMS: headroom, VirshMS: virsh}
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

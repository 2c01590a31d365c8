// Command managers measures headroom under managers. It has five parts:
//
//   - incus: the package on a real cluster of Incus, which package tests/machines runs. A guest moves
//     to and fro, and in some moves an agent or incusd is killed
//   - proxmox: the situations of package tests/proxmox, which is a STAND-IN for Proxmox VE
//   - calls: how often an agent with 100 VMs asks that stand-in, and how soon they may move
//   - copies: how well it predicts copies there, over a link that is slower than it was told
//   - replies: how the driver reads the replies of a real node
//
// With -doc it writes tests/bench/results/managers.md.
package main

import (
	"context"
	"flag"
	"regexp"
	"sync"

	"headroom/tests/bench/runner"
	"headroom/tests/machines"
)

type options struct {
	deb, bin, schema, replies, release string
	moves                              int
	match                              regexp.Regexp
}

// figures are nil where their part has not run.
type figures struct {
	*incusFigures
	*proxmoxFigures
	// CallsPerMinute is the higher of the two managers' figures, in calm.
	CallsPerMinute     int      `json:"calls_per_minute"`
	CallsPerMinuteMove int      `json:"calls_per_minute_with_move,omitempty"`
	ReadyS             float64  `json:"ready_s,omitempty"`
	CopyTimeError      *float64 `json:"copy_time_error_percent"`
	RepliesMisread     *int     `json:"real_replies_misread"`
}

const pageSummary = "Incus is real, on whole Debian 13 machines with emulated processors. Proxmox VE is a stand-in with real processes of QEMU, " +
	"but for the replies of a real node."

func main() {
	var o options
	flag.StringVar(&o.deb, "deb", "dist/headroom.deb", "the package")
	flag.StringVar(&o.bin, "bin", "bin/headroom", "the program")
	flag.StringVar(&o.schema, "schema", "", "a `file` with the methods of Proxmox VE's API; without it, proxmox_schema_errors is null")
	flag.StringVar(&o.replies, "replies", "", "a `folder` with replies of a real node of Proxmox VE; without it, real_replies_misread is null")
	flag.StringVar(&o.release, "release", string(machines.TrixieIncus), "of the machines with Incus; "+string(machines.TrixieIncus7)+" has Incus 7")
	flag.IntVar(&o.moves, "moves", 10, "number of moves on Incus in which nothing fails")
	flag.TextVar(&o.match, "match", regexp.MustCompile(""), "play only the situations and faults that match this regular expression")
	runner.Main(runner.Benchmark[figures]{
		Name: "managers", Title: "Managers", Summary: pageSummary, Parts: []string{"incus", "proxmox", "calls", "copies", "replies"},
		Measure: func(ctx context.Context, run *runner.Run) (f figures, _ error) {
			run.LacksSections = o.match.String() != ""
			// The situations mostly wait, so they are played beside Incus. The hundred processes of the
			// part "calls" are not: emulated members need those cores for their heartbeats.
			var standIn sync.WaitGroup
			var situations section
			if run.IsChosen("proxmox") {
				standIn.Go(func() { situations = playSituations(ctx, &o, &f) })
			}
			run.MeasurePart(ctx, "incus", func() error { return measureIncus(ctx, run, &o, &f) })
			standIn.Wait()
			run.MeasurePart(ctx, "proxmox", func() error { return situations.addTo(run) })
			run.MeasurePart(ctx, "calls", func() error { return countCalls(ctx, &o, &f).addTo(run) })
			run.MeasurePart(ctx, "copies", func() error { return timeCopies(ctx, &o, &f).addTo(run) })
			if o.replies != "" {
				run.MeasurePart(ctx, "replies", func() error { return readReplies(ctx, o.replies, &f).addTo(run) })
			}
			if f.incusFigures != nil {
				f.CallsPerMinute = max(f.CallsPerMinute, f.Calls)
			}
			return f, nil
		},
	})
}

// section is a part of the page, or why there is none.
type section struct {
	title, howToRead, table string
	err                     error
}

func (s section) addTo(run *runner.Run) error {
	run.Page.ShowSection(s.title, s.howToRead, s.table)
	return s.err
}

// Command xen measures headroom's package on two Debian hosts with Xen, which package
// tests/machines runs. It has three parts:
//
//   - migrations: a guest migrates back and forth, with headroom and with virsh alone
//   - faults: the same, with injected faults
//   - wait: the time that a guest has waited for a CPU, by its own clock and by headroom
//
// Results are appended to a file, one JSON object per line, so that a long measurement can
// be made in parts. The tables and the last line, one JSON object, cover the whole file. With
// -doc the command also writes tests/bench/results/xen.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/machines"
)

type options struct {
	*runner.Run
	deb, out           string
	migrations, faults int
	fault              regexp.Regexp
	report             bool
}

const pageSummary = "The Debian package in Domain-0 of two Xen hosts. " +
	"Their processors are emulated, so times are many times longer than on real ones. Ratios and counts remain valid."

func main() {
	var o options
	flag.StringVar(&o.deb, "deb", "dist/headroom.deb", "the package")
	flag.StringVar(&o.out, "out", "bin/xen.jsonl", "append the results to this file")
	flag.IntVar(&o.migrations, "moves", 20, "number of migrations with headroom; every second is also made with virsh")
	flag.IntVar(&o.faults, "faults", 40, "number of migrations in which something fails")
	flag.TextVar(&o.fault, "fault", regexp.MustCompile(""), "let only what matches this regular expression fail")
	flag.BoolVar(&o.report, "report", false, "measure nothing and report the results in the file")
	runner.Main(runner.Benchmark[figures]{
		Name: "xen", Title: "Xen", Summary: pageSummary, KeepsResults: true,
		Parts: []string{"migrations", "faults", "wait"},
		Measure: func(ctx context.Context, run *runner.Run) (figures, error) {
			o.Run = run
			return measure(ctx, o)
		},
	})
}

func measure(ctx context.Context, o options) (figures, error) {
	var errs error
	if !o.report {
		errs = measureParts(ctx, o)
	}
	results, err := report.ReadResults[result](o.out)
	for _, s := range sections {
		if table := s.formatTable(results); table != "" {
			o.Page.ShowSection(s.title, s.howToRead, table)
		}
	}
	return summarizeResults(results), errors.Join(errs, err)
}

// guestName is the VM that moves to and fro.
const guestName = "web"

// measureParts starts the hosts and runs the chosen parts.
func measureParts(ctx context.Context, o options) (err error) {
	g, err := machines.Up(ctx, machines.BookwormXen, machines.BookwormXen)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Down()) }()
	if err := errors.Join(g.Install(ctx, o.deb), g.JoinAgents(ctx)); err != nil {
		return err
	}
	r := &pair{options: o, from: g.Machine(1), to: g.Machine(2)}
	if o.IsChosen("wait") {
		if err := r.measureWait(ctx); err != nil {
			return fmt.Errorf("wait: %w", err)
		}
	}
	if !o.IsChosen("migrations", "faults") {
		return nil
	}
	if err := r.from.StartGuest(ctx, machines.Guest{Name: guestName, Demand: "constant:0.05", MemoryMiB: 80, Interval: reportInterval}); err != nil {
		return err
	}
	if o.IsChosen("migrations") {
		if err := r.measureMigrations(ctx); err != nil {
			return fmt.Errorf("migrations: %w", err)
		}
	}
	if o.IsChosen("faults") {
		if err := r.measureFaults(ctx); err != nil {
			return fmt.Errorf("faults: %w", err)
		}
	}
	return nil
}

// pair is the two hosts that are measured. The guest is on from.
type pair struct {
	options
	from, to *machines.Machine
}

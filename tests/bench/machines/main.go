// Command machines measures headroom's package on whole Debian hypervisors with KVM, which
// package tests/machines runs. It has five parts:
//
//   - install: how long it takes from apt until `headroom status` answers
//   - sampler: what it costs to read the counters of 100 VMs, compared with /proc
//   - steal: the steal time that a guest counts, and the run-queue wait that headroom counts
//   - migrations: a KVM guest migrates back and forth between two hosts
//   - agent: what a whole agent costs with 100 simulated VMs; this part needs no machine
//
// Results are appended to a file, one JSON object per line, so that a long measurement can
// be made in parts. The tables and the last line, one JSON object, cover the whole file. With
// -doc the command also writes tests/bench/results/machines.md.
package main

import (
	"context"
	"errors"
	"flag"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/machines"
)

type options struct {
	*runner.Run
	deb, out   string
	release    machines.Release
	migrations int
	report     bool
}

// result is what one measurement of a part has found. The names of its figures are those of
// the tables' columns.
type result struct {
	Part    string             `json:"part"`
	Release machines.Release   `json:"release,omitempty"`
	Tier    string             `json:"tier,omitempty"` // of the sampler
	Figures map[string]float64 `json:"figures"`
}

const pageSummary = "The Debian package on whole machines with Debian's own kernel, systemd, AppArmor and KVM. " +
	"Their processors are emulated, so times are many times longer than on real ones. Ratios and counts remain valid."

func main() {
	var o options
	flag.StringVar(&o.deb, "deb", "dist/headroom.deb", "the package")
	flag.StringVar(&o.out, "out", "bin/machines.jsonl", "append the results to this file")
	flag.IntVar(&o.migrations, "moves", 50, "number of migrations")
	flag.StringVar((*string)(&o.release), "release", "",
		"measure only hosts of this release (bookworm or trixie); migrations are otherwise between hosts with bookworm")
	flag.BoolVar(&o.report, "report", false, "measure nothing and report the results in the file")
	runner.Main(runner.Benchmark[figures]{
		Name: "machines", Title: "Whole machines", Summary: pageSummary, KeepsResults: true,
		Parts: []string{"install", "sampler", "steal", "migrations", "agent"},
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

// measureParts runs the chosen parts. One that fails does not keep the others from running.
func measureParts(ctx context.Context, o options) error {
	var errs error
	if o.IsChosen("agent") { // first, while this process is small
		errs = errors.Join(errs, measureAgent(ctx, o))
	}
	if o.IsChosen("install", "sampler", "steal") {
		errs = errors.Join(errs, measureHosts(ctx, o))
	}
	if o.IsChosen("migrations") {
		errs = errors.Join(errs, measureMigrations(ctx, o))
	}
	return errs
}

// Command machines measures headroom's package on whole Debian hypervisors with KVM, which
// package tests/machines runs. It has five parts:
//
//   - install: how long it takes from apt until `headroom status` answers
//   - sampler: what it costs to read the counters of 100 VMs, beside /proc
//   - steal: the steal time that a guest counts, and the run-queue wait that headroom counts
//   - migrations: a KVM guest moves to and fro between two hosts
//   - agent: what a whole agent costs with 100 simulated VMs; this part needs no machine
//
// Results are appended to a file, one JSON object per line, so that a long measurement can
// be made in parts. The tables and the last line, one JSON object, cover the whole file. With
// -doc the command also writes tests/bench/results/machines.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"headroom/tests/bench/report"
	"headroom/tests/machines"
)

type options struct {
	deb, out, doc string
	only          string
	release       machines.Release
	moves         int
	report        bool
}

// isChosen reports whether a part is to be measured.
func (o options) isChosen(part string) bool {
	return o.only == "" || slices.Contains(strings.Split(o.only, ","), part)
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
	"Their processors are emulated, so times are many times longer than on real ones. Ratios and counts hold."

func main() {
	var o options
	flag.StringVar(&o.deb, "deb", "dist/headroom.deb", "the package")
	flag.StringVar(&o.out, "out", "bin/machines.jsonl", "append the results to this file")
	flag.StringVar(&o.only, "only", "", "measure only these parts, separated by commas (install, sampler, steal, migrations, agent)")
	flag.IntVar(&o.moves, "moves", 50, "number of migrations")
	flag.StringVar((*string)(&o.release), "release", "", "measure only hosts of this release (bookworm or trixie); migrations are otherwise between hosts with bookworm")
	flag.BoolVar(&o.report, "report", false, "measure nothing and report the results in the file")
	flag.StringVar(&o.doc, "doc", "", "write the results to this Markdown page")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "machines:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	page := report.NewPage("Whole machines", pageSummary, "make bench-machines")
	var errs error
	if !o.report {
		errs = measureParts(ctx, o)
	}
	results, err := report.ReadResults[result](o.out)
	if err != nil {
		return errors.Join(errs, err)
	}
	for _, s := range sections {
		if table := s.formatTable(results); table != "" {
			page.ShowSection(s.title, s.howToRead, table)
		}
	}
	if o.doc != "" && errs == nil {
		errs = page.WriteFile(o.doc)
	}
	return errors.Join(errs, json.NewEncoder(os.Stdout).Encode(summarizeResults(results)))
}

// measureParts runs the chosen parts. One that fails does not keep the others from running.
func measureParts(ctx context.Context, o options) error {
	var errs error
	if o.isChosen("agent") { // first, while this process is small
		errs = errors.Join(errs, measureAgent(ctx, o))
	}
	if o.isChosen("install") || o.isChosen("sampler") || o.isChosen("steal") {
		errs = errors.Join(errs, measureHosts(ctx, o))
	}
	if o.isChosen("migrations") {
		errs = errors.Join(errs, measureMigrations(ctx, o))
	}
	return errs
}

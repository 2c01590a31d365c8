// Command machines measures headroom's package on whole Debian hypervisors, which package tests/machines runs.
// They have KVM, or Xen with -release bookworm-xen. Its parts are:
//
//   - install (KVM): how long it takes from apt until `headroom status` answers
//   - steal: the steal time that a guest counts, and the wait that headroom counts
//   - migrations: a guest migrates back and forth between two hosts; on Xen also with virsh alone
//   - faults (Xen): the same, with injected faults
//   - memory (KVM): both hosts' memory through a migration with KSM, swap, a balloon or shared memory;
//     it needs two idle cores, or its readings starve the copy
//
// Results are appended to a file, one JSON object per line, so that a long measurement can
// be made in parts. The page and the last line, one JSON object, cover the whole file.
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
	release            machines.Release
	migrations, faults int
	fault, memoryCase  regexp.Regexp
	report             bool
}

// result is what one measurement of a part has found. The names of its figures are those of
// the tables' columns.
type result struct {
	Part    string           `json:"part"`
	Commit  string           `json:"commit"`
	Release machines.Release `json:"release"`
	// Variant is the tool that migrated, or the fault.
	Variant string             `json:"variant,omitempty"`
	Figures map[string]float64 `json:"figures"`
}

const pageSummary = "The Debian package on whole machines with Debian's own kernel and systemd, and with KVM or Xen. " +
	"Their processors are emulated, so times are many times longer than on real ones. Ratios and counts remain valid."

// memoryCommand runs the part that has a page of its own. A whole run leaves it out.
const memoryCommand = "make bench-machines ARGS='-only memory -out bin/memory.jsonl -doc tests/bench/results/memory-signals.md'"

func main() {
	var o options
	flag.StringVar(&o.deb, "deb", "dist/headroom.deb", "the package")
	flag.StringVar(&o.out, "out", "bin/machines.jsonl", "append the results to this file")
	flag.IntVar(&o.migrations, "moves", 50, "number of migrations with headroom")
	flag.IntVar(&o.faults, "faults", 40, "number of migrations on Xen in which something fails")
	flag.TextVar(&o.fault, "fault", regexp.MustCompile(""), "let only what matches this regular expression fail")
	flag.TextVar(&o.memoryCase, "case", regexp.MustCompile(""), "measure only the cases of the part memory that match this regular expression")
	flag.StringVar((*string)(&o.release), "release", "",
		"measure only hosts of this release: bookworm, trixie or bookworm-xen; by default the first two, and migrations on bookworm")
	flag.BoolVar(&o.report, "report", false, "measure nothing and report the results in the file")
	runner.Main(runner.Benchmark[figures]{
		Name: "machines", Title: "Whole machines", Summary: pageSummary, KeepsResults: true,
		Parts: []string{"install", "steal", "migrations", "faults", "memory"},
		Measure: func(ctx context.Context, run *runner.Run) (figures, error) {
			o.Run = run
			if o.hasXen() {
				run.Page = report.NewPage("Xen", pageSummary, "make bench-xen")
			}
			if o.IsChosen("memory") && !o.IsWhole() {
				run.Page = report.NewPage("Memory through a migration", pageSummary, memoryCommand)
			}
			return measure(ctx, o)
		},
	})
}

func (o options) hasXen() bool { return o.release == machines.BookwormXen }

func (o options) addResult(r result) error {
	r.Commit = o.Page.Commit()
	return report.AppendResult(o.out, r)
}

func measure(ctx context.Context, o options) (figures, error) {
	var errs error
	if !o.report {
		errs = measureParts(ctx, o)
	}
	results, err := report.ReadResults[result](o.out)
	for _, r := range results {
		if r.Commit == "" {
			return figures{}, fmt.Errorf("%s has results of an unknown commit; remove those lines", o.out)
		}
		o.Page.AddEarlierCommit(r.Commit)
	}
	for _, s := range sections {
		if table := s.formatTable(results); table != "" {
			o.Page.ShowSection(s.title, s.howToRead, table)
		}
	}
	return summarizeResults(results), errors.Join(errs, err)
}

func measureParts(ctx context.Context, o options) (errs error) {
	isForeign := o.hasXen() && o.IsChosen("install", "memory") || !o.hasXen() && o.IsChosen("faults")
	if isForeign && !o.IsWhole() {
		return errors.New("install and memory need KVM, and faults need Xen; change -only or -release")
	}
	if o.hasXen() {
		return measurePair(ctx, o)
	}
	if o.IsChosen("install", "steal") {
		errs = measureHosts(ctx, o)
	}
	if o.IsChosen("migrations") {
		errs = errors.Join(errs, measurePair(ctx, o))
	}
	if o.IsChosen("memory") && !o.IsWhole() {
		errs = errors.Join(errs, measureMemory(ctx, o))
	}
	return errs
}

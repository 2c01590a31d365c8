// Package runner is the main function of a benchmark. It gives each one the flags -only and -doc, ends it on Ctrl-C,
// and prints its figures as the last line, one JSON object.
//
// The package is for the commands below tests/bench. Begin at [Main].
package runner

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"

	"headroom/tests/bench/report"
)

// Benchmark describes a command. F is the type of its figures.
type Benchmark[F any] struct {
	// Name is that of the target, make bench-NAME.
	Name string
	// Title and Summary begin the page.
	Title, Summary string
	// Parts are the names that -only takes. Without any there is no such flag.
	Parts []string
	// KeepsResults says that page and figures cover earlier runs too. Otherwise -only writes no
	// page, because that would lose the other parts.
	KeepsResults bool
	// Measure adds sections to the page and returns the figures, also those that it has when it fails.
	Measure func(context.Context, *Run) (F, error)
}

// Run is one run of a benchmark.
type Run struct {
	Page *report.Page
	// Doc is the file of the page; empty: none is written.
	Doc string
	// LacksSections is set by a benchmark whose own flags leave something out. No page is written then.
	LacksSections bool

	only []string // empty: all parts
	errs error    // of the parts so far
}

// IsChosen reports whether any of the parts is to be measured.
func (r *Run) IsChosen(parts ...string) bool {
	return r.IsWhole() || slices.ContainsFunc(parts, func(part string) bool { return slices.Contains(r.only, part) })
}

// IsWhole reports whether all parts are to be measured.
func (r *Run) IsWhole() bool { return len(r.only) == 0 }

// MeasurePart measures a part if it is chosen. One that fails lets the run fail, but keeps no other
// part from running.
func (r *Run) MeasurePart(ctx context.Context, part string, measure func() error) {
	if !r.IsChosen(part) || ctx.Err() != nil {
		return
	}
	fmt.Fprintln(os.Stderr, "measuring", part)
	if err := measure(); err != nil {
		r.errs = errors.Join(r.errs, fmt.Errorf("%s: %w", part, err))
	}
}

// Main parses the flags and runs the benchmark. The caller defines its own flags before.
func Main[F any](b Benchmark[F]) {
	var only string
	if len(b.Parts) > 0 {
		flag.StringVar(&only, "only", "", "measure only these `parts`, separated by commas: "+strings.Join(b.Parts, ", "))
	}
	doc := flag.String("doc", "", "write the results to this Markdown `page`")
	profile := flag.String("cpuprofile", "", "write a profile for go tool pprof to this `file`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends a part that does not watch ctx
	if err := runProfiled(*profile, func() error { return b.run(ctx, only, *doc, os.Stdout) }); err != nil {
		fmt.Fprintf(os.Stderr, "bench-%s: %v\n", b.Name, err)
		os.Exit(1)
	}
}

// runProfiled calls run, and writes its CPU profile if there is a file for it.
func runProfiled(file string, run func() error) error {
	if file == "" {
		return run()
	}
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	if err = pprof.StartCPUProfile(f); err == nil {
		err = run()
		pprof.StopCPUProfile()
	}
	return errors.Join(err, f.Close())
}

func (b Benchmark[F]) run(ctx context.Context, only, doc string, out io.Writer) error {
	r := &Run{Doc: doc, only: strings.Fields(strings.ReplaceAll(only, ",", " "))}
	r.Page = report.NewPage(b.Title, b.Summary, "make bench-"+b.Name)
	for _, part := range r.only {
		if !slices.Contains(b.Parts, part) {
			return fmt.Errorf("-only %s: the parts are %s", part, strings.Join(b.Parts, ", "))
		}
	}
	figures, err := b.Measure(ctx, r)
	isComplete := (r.IsWhole() || b.KeepsResults) && !r.LacksSections
	if err = errors.Join(r.errs, err, ctx.Err()); err == nil && doc != "" && isComplete {
		err = r.Page.WriteFile(doc)
	}
	return errors.Join(err, json.NewEncoder(out).Encode(figures))
}

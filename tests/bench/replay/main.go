// Command replay plays recorded demand with synthetic bursts through whole agents with the default settings, in
// virtual time. One judge scores their migrations and those of simulated baselines against the true demand.
//
// `make bench-replay TRACES=DIR` runs it. DIR has the unpacked traces of recipes, whose names are its parts. With
// -doc the command writes docs/benchmarks/replay.md. The last line is a JSON object; a figure that was not measured
// is null.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	"golang.org/x/sync/errgroup"

	"headroom/cmd/headroom/traces"
	"headroom/planner"
	"headroom/planner/simulate"
	"headroom/tests/bench/runner"
)

// options are the flags of the command.
type options struct {
	traces  string
	hours   int
	explain bool
}

// result is what was measured on a site.
type result struct {
	*site
	agents                   score
	baselines                []baseline
	best                     baseline
	adviceChanges, decisions int
	reportedBenefit          float64
}

func main() { runner.MainAsTest(runBenchmark) }

func runBenchmark() {
	var o options
	flag.StringVar(&o.traces, "traces", os.Getenv("HEADROOM_TRACES"), "`directory` of the unpacked traces")
	flag.IntVar(&o.hours, "hours", 24, "replay only the first `hours` of each day")
	flag.BoolVar(&o.explain, "explain", false, "print the agents' decisions")
	debug.SetGCPercent(400) // a round leaves much garbage and keeps little
	parts := []string{incidentsPart}
	for _, r := range recipes {
		parts = append(parts, r.name)
	}
	runner.Main(runner.Benchmark[figures]{Name: "replay", Title: "Replay through whole agents", Summary: pageSummary,
		Parts: parts, Measure: o.measureSites})
}

func (o *options) measureSites(ctx context.Context, run *runner.Run) (figures, error) {
	if o.traces == "" {
		return figures{}, errors.New("give -traces DIR or set HEADROOM_TRACES: " +
			"a directory with rnd-2013-8, rnd-2013-7-150 and fastStorage-2013-8")
	}
	if o.hours < 1 || o.hours > 24 {
		return figures{}, errors.New("-hours must be between 1 and 24")
	}
	results, err := o.drawSites(run)
	if err != nil {
		return figures{}, err
	}
	passed := runner.RunTest("replay", func(t *testing.T) {
		var replays errgroup.Group
		replays.SetLimit(2 * runtime.GOMAXPROCS(0)) // a site often waits for a thread to wake
		for _, r := range results {
			replays.Go(func() error {
				t.Run(r.name, func(t *testing.T) { o.measureSite(ctx, t, r) })
				return ctx.Err()
			})
		}
		err = replays.Wait()
	})
	if !passed || err != nil {
		return figures{}, errors.Join(errors.New("a site was not replayed to its end"), err)
	}
	f := computeFigures(results)
	showSections(run.Page, results, f)
	f.judgeReports(run.Page, results)
	run.MeasurePart(ctx, incidentsPart, func() error { return o.measureIncidents(ctx, run.Page, &f.answerFigures) })
	return f, nil
}

// drawSites returns an empty result for each chosen site.
func (o *options) drawSites(run *runner.Run) (results []*result, err error) {
	read := map[string]simulate.Setup{}
	for _, r := range recipes {
		if !run.IsChosen(r.name) {
			continue
		}
		if _, isRead := read[r.trace]; !isRead {
			if read[r.trace], err = traces.ReadToCompare(filepath.Join(o.traces, r.trace), nil, 1); err != nil {
				return nil, err
			}
		}
		s, err := drawSite(r, read[r.trace])
		if err != nil {
			return nil, fmt.Errorf("site %s: %w", r.name, err)
		}
		s.cutTo(o.hours)
		results = append(results, &result{site: s})
	}
	return results, nil
}

func (o *options) measureSite(ctx context.Context, t *testing.T, r *result) {
	mode := planner.ModeAdvise
	if r.role != ordinary {
		mode = planner.ModeAuto
		var err error
		if r.baselines, err = r.scoreBaselines(); err != nil {
			t.Fatal(err)
		}
		r.best = findBestBaseline(r.baselines)
	}
	done := r.runAgents(ctx, t, mode)
	r.agents = r.judgeMigrations(done.migrations)
	r.reportedBenefit = done.reportedBenefit
	r.adviceChanges = done.countAdviceChanges()
	r.decisions = len(slices.Concat(done.decisions...))
	if o.explain {
		done.printDecisions(os.Stdout)
	}
	fmt.Fprintf(os.Stderr, "%s: agents %+v, baseline %+v\n", r.name, r.agents, r.best)
}

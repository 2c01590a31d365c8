// Command power measures the strategy pack on recorded traces: the host-hours that it saves, and the contention
// that it causes, compared with a central policy modelled on VMware's DPM.
//
// `make bench-power TRACES=DIR` runs it. DIR has the unpacked traces of allTraces, which are its parts. With -doc
// the command writes tests/bench/results/power.md. The last line is a JSON object; a figure that was not measured is null.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"headroom/planner"
	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
)

// options are the flags of the command.
type options struct {
	traces, resume   string
	days, placements int
	price            float64
}

func (o *options) findPrice() planner.CoreSeconds {
	return cmp.Or(planner.CoreSeconds(o.price), planner.DefaultAwakePrice)
}

func main() {
	var o options
	flag.StringVar(&o.traces, "traces", os.Getenv("HEADROOM_TRACES"), "directory of the unpacked traces")
	flag.StringVar(&o.resume, "resume", "", "keep the results of each trace in this `file`, and leave out the traces that it has")
	flag.IntVar(&o.days, "days", 14, "use at most so many days of each trace")
	flag.IntVar(&o.placements, "placements", 4, "random placements of each set")
	flag.Float64Var(&o.price, "price", 0, "of an awake host, in core-seconds for an hour; 0: the default")
	debug.SetGCPercent(400) // a round leaves much garbage and keeps little
	runner.Main(runner.Benchmark[figures]{Name: "power", Title: "Sleeping hosts", Summary: pageSummary, Parts: allTraces, Measure: o.measureTraces})
}

// traceResult is what -resume keeps of a trace.
type traceResult struct {
	Trace, Settings string
	Took, CPU       time.Duration
	Sets            []setResult
}

func (o *options) describeSettings() string {
	return fmt.Sprintf("a price of %g, %d random placements and at most %d days", o.findPrice(), o.placements, o.days)
}

func (o *options) measureTraces(ctx context.Context, run *runner.Run) (figures, error) {
	if o.traces == "" {
		return figures{}, errors.New("give -traces DIR or set HEADROOM_TRACES: a directory with 20110303, fastStorage-2013-8 and others")
	}
	if o.days < 1 || o.placements < 1 {
		return figures{}, errors.New("-days and -placements must be 1 or more")
	}
	earlier, err := report.ReadResults[traceResult](o.resume)
	if err != nil {
		return figures{}, err
	}
	var sets []setResult
	var cpu time.Duration
	for _, trace := range allTraces {
		run.MeasurePart(ctx, trace, func() (err error) {
			var r traceResult
			if i := slices.IndexFunc(earlier, func(e traceResult) bool { return e.Trace == trace && e.Settings == o.describeSettings() }); i >= 0 {
				r = earlier[i]
				run.Page.AddEarlierRuns(r.Took)
			} else {
				r, err = o.measureTrace(trace)
			}
			sets, cpu = append(sets, r.Sets...), cpu+r.CPU
			return err
		})
	}
	f := sumUp(sets)
	o.showSections(run.Page, sets, f, cpu)
	return f, nil
}

// measureTrace compares the policies on a trace, and keeps the result if there is a file for it.
func (o *options) measureTrace(trace string) (traceResult, error) {
	began, cpu := time.Now(), runner.CPUTime()
	groups, err := readSets(filepath.Join(o.traces, trace), o.days)
	if err != nil {
		return traceResult{}, err
	}
	out := traceResult{Trace: trace, Settings: o.describeSettings()}
	for _, sets := range groups {
		results, err := o.compareOnSets(sets)
		if err != nil {
			return traceResult{}, err
		}
		out.Sets = append(out.Sets, results...)
	}
	out.Took, out.CPU = time.Since(began), runner.CPUTime()-cpu
	fmt.Fprintf(os.Stderr, "%s%s took %s of CPU\n", formatSets(out.Sets), trace, out.CPU.Round(time.Second))
	if o.resume != "" {
		err = report.AppendResult(o.resume, out)
	}
	return out, err
}

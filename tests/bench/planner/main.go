// Command planner measures the planner: the contention that it leaves on recorded traces compared with
// other balancers, and its cost. It also compares the simulator with the output of
// CloudSim, and with -only hbal the planner with Ganeti's balancer.
//
// `make bench-planner TRACES=DIR` runs it. DIR has the unpacked traces of allTraces. With -doc
// the command writes tests/bench/results/planner.md and its chart. The last line is a JSON object; a
// figure that was not measured is null.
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
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"headroom/tests/bench/runner"
)

// figures is the last line.
type figures struct {
	MedianContention  *float64 `json:"median_contention_ratio"` // of the sets that nothing was tuned on
	MedianMigrations  *float64 `json:"median_moves_ratio"`
	RelieveContention *float64 `json:"relieve_median_contention_ratio"`
	RelieveWorst      *float64 `json:"relieve_worst_contention_ratio"` // of all sets
	Contention        *float64 `json:"contention_ratio"`
	UntunedContention *float64 `json:"untuned_contention_ratio"`
	WorstContention   *float64 `json:"worst_contention_ratio"`
	Migrations        *float64 `json:"moves_ratio"`
	Forecast          *float64 `json:"forecast_ratio"`
	HostsSaved        *float64 `json:"hosts_saved_percent"`
	EnergyError       *float64 `json:"cloudsim_energy_error_percent_max"`
	MigrationsError   *float64 `json:"cloudsim_migrations_error_percent_max"`
	HbalResidual      *float64 `json:"hbal_residual_ratio"`
	HbalMigrations    *float64 `json:"hbal_moves_ratio"`
	HbalTime          *float64 `json:"hbal_time_ratio"`
	RoundMS           *float64 `json:"round_ms"`
	DayHeadroom       *float64 `json:"day_headroom_s"`
	DayLRMMT          *float64 `json:"day_lrmmt_s"`
	RSS               *float64 `json:"rss_mib"`
}

// results is what the parts have measured.
type results struct {
	figures
	cloudSim  []cloudSimResult
	sets      []setResult
	days      int
	snapshots []comparison
	costs     []cost
	// tookEarlier and cpuEarlier are the times of the results that -resume has found.
	tookEarlier, cpuEarlier time.Duration
}

// cost is one line of the table of costs.
type cost struct{ what, figure string }

// options are the flags of the command.
type options struct {
	traces    string
	days      int
	dirs      []string // of the traces to compare on; empty: all
	sets      []string // for the part alone; empty: all
	resume    string   // file
	snapshots []string // for the part hbal; empty: all
}

func main() {
	var o options
	flag.StringVar(&o.traces, "traces", os.Getenv("HEADROOM_TRACES"), "directory of the unpacked traces")
	flag.IntVar(&o.days, "days", 31, "use at most so many days of each trace; ten take a third of the time")
	flag.StringVar(&o.resume, "resume", "", "keep the results of each trace in this `file`, and leave out the traces that it has")
	flag.Func("folders", "compare only on these `traces`, such as GCD_VMs,20110306", func(list string) error {
		o.dirs = strings.Split(list, ",")
		for _, dir := range o.dirs {
			if !slices.ContainsFunc(allTraces, func(t trace) bool { return t.dir == dir }) {
				return fmt.Errorf("%q is none of the traces", dir)
			}
		}
		return nil
	})
	flag.Func("snapshots", "with -only hbal: use only these `snapshots`, such as even/20,hot/400", func(list string) error {
		o.snapshots = strings.Split(list, ",")
		return nil
	})
	flag.Func("set", "with -only alone: use only this `set`, such as 'cores, tight'; may be repeated", func(label string) error {
		o.sets = append(o.sets, label)
		return nil
	})
	debug.SetGCPercent(400) // a round leaves much garbage and keeps little
	var names []string
	for _, p := range benchmarkParts() {
		names = append(names, p.name)
	}
	runner.Main(runner.Benchmark[figures]{Name: "planner", Title: "Planner", Summary: pageSummary, Parts: names, Measure: o.measureParts})
}

func (o *options) measureParts(ctx context.Context, run *runner.Run) (figures, error) {
	if o.traces == "" {
		return figures{}, errors.New("give -traces DIR or set HEADROOM_TRACES: a folder with 20110303, fastStorage-2013-8 and others")
	}
	if o.days < 1 {
		return figures{}, errors.New("-days must be 1 or more")
	}
	var r results
	for i, p := range benchmarkParts() {
		if i < usualParts || !run.IsWhole() {
			run.MeasurePart(ctx, p.name, func() error { return p.measure(*o, &r) })
		}
	}
	r.costs = append(r.costs, cost{"this benchmark", fmt.Sprintf("%.0f min", (r.cpuEarlier + runner.CPUTime()).Minutes())})
	run.Page.AddEarlierRuns(r.tookEarlier)
	for _, s := range r.sections() {
		run.Page.ShowSection(s.title, s.howToRead, s.table)
	}
	if run.Doc == "" || !run.IsWhole() || len(r.sets) == 0 {
		return r.figures, nil
	}
	return r.figures, os.WriteFile(filepath.Join(filepath.Dir(run.Doc), chartFile), []byte(drawChart(r.sets)), 0o644)
}

// part is one part of the benchmark. Each can be measured alone.
type part struct {
	name    string
	measure func(o options, r *results) error
}

func benchmarkParts() []part {
	return []part{{"round", measureRound}, {"fidelity", measureFidelity}, {"traces", compareOnTraces},
		{"day", measureDay}, {"hbal", compareHbal}, {"growth", measureGrowth}, {"alone", measureAlone}}
}

// usualParts is how many of the parts run without -only.
const usualParts = 3

// peakMiB is the most memory that this process has used.
func peakMiB() float64 {
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0
	}
	for _, line := range strings.Split(string(text), "\n") {
		var kib float64
		if n, _ := fmt.Sscanf(line, "VmHWM: %f kB", &kib); n == 1 {
			return kib / 1024
		}
	}
	return 0
}

// runParallel calls do(0) .. do(n-1) on all cores.
func runParallel(n int, do func(i int)) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(n, runtime.GOMAXPROCS(0)) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	wg.Wait()
}

// Command planner measures the planner: the contention that it leaves on recorded traces beside
// that of other balancers, and its cost. It also compares the simulator with the output of
// CloudSim, and with -only hbal the planner with Ganeti's balancer.
//
// `make bench-planner TRACES=DIR` runs it. DIR has the unpacked traces of allTraces. With -doc
// the command writes docs/benchmarks/planner.md and its chart. The last line is a JSON object; a
// figure that was not measured is null.
package main

import (
	"encoding/json"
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

	"headroom/tests/bench/report"
)

// figures is the last line.
type figures struct {
	Contention        *float64 `json:"contention_ratio"`
	UntunedContention *float64 `json:"untuned_contention_ratio"`
	WorstContention   *float64 `json:"worst_contention_ratio"`
	Moves             *float64 `json:"moves_ratio"`
	Forecast          *float64 `json:"forecast_ratio"`
	HostsSaved        *float64 `json:"hosts_saved_percent"`
	EnergyError       *float64 `json:"cloudsim_energy_error_percent_max"`
	MigrationsError   *float64 `json:"cloudsim_migrations_error_percent_max"`
	HbalResidual      *float64 `json:"hbal_residual_ratio"`
	HbalMoves         *float64 `json:"hbal_moves_ratio"`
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
}

// cost is one line of the table of costs.
type cost struct{ what, figure string }

// options are the flags of the command.
type options struct {
	traces, only, doc string
	days              int
	snapshots         []string // for the part hbal; empty: all
}

func main() {
	var o options
	flag.StringVar(&o.traces, "traces", os.Getenv("HEADROOM_TRACES"), "folder of the unpacked traces")
	flag.StringVar(&o.only, "only", "", "measure only these parts: "+strings.Join(partNames(), ","))
	flag.StringVar(&o.doc, "doc", "", "write the results of all parts to this Markdown page")
	flag.IntVar(&o.days, "days", 10, "use at most so many days of each trace; the whole months take three times as long")
	snapshots := flag.String("snapshots", "", "with -only hbal: use only these snapshots, such as even/20,hot/400")
	flag.Parse()
	debug.SetGCPercent(400) // a round leaves much garbage and keeps little
	o.snapshots = strings.FieldsFunc(*snapshots, func(r rune) bool { return r == ',' })
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "bench-planner:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	switch {
	case o.traces == "":
		return errors.New("give -traces DIR or set HEADROOM_TRACES: a folder with 20110303, fastStorage-2013-8 and others")
	case o.days < 1:
		return errors.New("-days must be 1 or more")
	case o.doc != "" && o.only+strings.Join(o.snapshots, "") != "":
		return errors.New("-doc needs the results of all parts: leave out -only and -snapshots")
	}
	todo, err := selectParts(o.only)
	if err != nil {
		return err
	}
	page := report.NewPage("Planner", pageSummary, "make bench-planner TRACES=DIR")
	var r results
	for _, part := range todo {
		began := time.Now()
		if err := part.measure(o, &r); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s took %s\n", part.name, time.Since(began).Round(time.Second))
	}
	for _, s := range r.sections() {
		page.ShowSection(s.title, s.howToRead, s.table)
	}
	if o.doc != "" {
		chart := filepath.Join(filepath.Dir(o.doc), chartFile)
		if err := errors.Join(page.WriteFile(o.doc), os.WriteFile(chart, []byte(drawChart(r.sets)), 0o644)); err != nil {
			return err
		}
	}
	return json.NewEncoder(os.Stdout).Encode(r.figures)
}

// part is one part of the benchmark. Each can be measured alone.
type part struct {
	name    string
	measure func(o options, r *results) error
}

func benchmarkParts() []part {
	return []part{{"round", measureRound}, {"fidelity", measureFidelity}, {"traces", compareOnTraces},
		{"day", measureDay}, {"hbal", compareHbal}, {"growth", measureGrowth}}
}

// usualParts is how many of the parts run without -only.
const usualParts = 3

func partNames() []string {
	var out []string
	for _, p := range benchmarkParts() {
		out = append(out, p.name)
	}
	return out
}

// selectParts returns the parts with the given names, or the usual ones if only is empty.
func selectParts(only string) ([]part, error) {
	if only == "" {
		return benchmarkParts()[:usualParts], nil
	}
	var out []part
	for name := range strings.SplitSeq(only, ",") {
		i := slices.Index(partNames(), name)
		if i < 0 {
			return nil, fmt.Errorf("unknown part %q: use some of %s", name, strings.Join(partNames(), ","))
		}
		out = append(out, benchmarkParts()[i])
	}
	return out, nil
}

func pointerTo(v float64) *float64 { return &v }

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

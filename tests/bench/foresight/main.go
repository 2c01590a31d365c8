// Command foresight measures whether the agent prevents contention before it begins, and
// leaves VMs alone when moving them is of no use.
//
// `make bench-foresight` runs it. Nothing real is measured or moved: package simulate plays
// clusters second by second (play.go), with a demand that is made up, so that the best answer is
// known (demand.go, scenarios.go). What decides is real: the planner and the forecasts of the agent,
// with the settings that ship.
//
// With -doc the command writes tests/bench/results/foresight.md. The last line is a JSON object; a
// figure that was not measured is null.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"headroom/planner"
	"headroom/tests/bench/runner"
)

// figures is the last line.
type figures struct {
	NightlyForeseen       *float64 `json:"nightly_foreseen_percent"`
	NightlyContention     *float64 `json:"nightly_contention_ratio"`
	BurstMigrations       *float64 `json:"burst_moves"`
	OverloadSolved        *float64 `json:"steady_overload_solved_percent"`
	MigrationsPerVMDay    *float64 `json:"moves_per_vm_day_max"`
	KnownBurstMigrations  *float64 `json:"known_burst_moves"`
	MigrationsDuringBurst *float64 `json:"moves_during_known_burst"`
	MigrationsPerBurst    *float64 `json:"moves_per_known_burst_max"`
	MixedDay              *float64 `json:"mixed_day_ratio"`
	MixedDayRelieve       *float64 `json:"mixed_day_relieve_ratio"`
	LargeOverload         *float64 `json:"overload_64gib_25gbit_s"`
	Forecast              *float64 `json:"forecast_ratio"`
}

// results is what the parts have measured.
type results struct {
	measured
	explain bool     // print every move
	resume  string   // file
	usual   []vmSpec // see usualVMs
}

// measured is the part of the results that -resume keeps in a file.
type measured struct {
	figures
	Finished  []string      // names of the parts
	Took      time.Duration // by these
	Scenarios []scenarioResult
	DayRatios map[planner.Strategy][]float64 // of each mixed day, to the reactive policy
	Overloads []string                       // how long contention lasted, by memory and link
}

// part is one part of the benchmark. Each can be measured alone.
type part struct {
	name    string
	measure func(r *results) error
}

func benchmarkParts() []part {
	return []part{{"burst", playBursts}, {"overload", playOverloads}, {"nightly", playNights}, {"day", playDays}}
}

func main() {
	var names []string
	for _, p := range benchmarkParts() {
		names = append(names, p.name)
	}
	var r results
	flag.BoolVar(&r.explain, "explain", false, "print every migration with its reason")
	flag.StringVar(&r.resume, "resume", "", "keep what is measured in this `file`, and leave out the parts that it has")
	debug.SetGCPercent(400) // a round leaves much garbage and keeps little
	runner.Main(runner.Benchmark[figures]{Name: "foresight", Title: "Foresight", Summary: pageSummary, Parts: names, Measure: r.measureParts})
}

func (r *results) measureParts(ctx context.Context, run *runner.Run) (figures, error) {
	if err := r.load(r.resume); err != nil {
		return r.figures, err
	}
	run.Page.AddEarlierRuns(r.Took)
	for _, p := range benchmarkParts() {
		if slices.Contains(r.Finished, p.name) {
			continue
		}
		run.MeasurePart(ctx, p.name, func() error {
			began := time.Now()
			if err := p.measure(r); err != nil {
				return err
			}
			r.Finished, r.Took = append(r.Finished, p.name), r.Took+time.Since(began)
			return r.save(r.resume)
		})
	}
	for _, s := range r.sections() {
		run.Page.ShowSection(s.title, s.howToRead, s.table)
	}
	return r.figures, nil
}

// load reads what an earlier run has measured, if there was one. Without a file it does nothing.
func (m *measured) load(file string) error {
	text, err := os.ReadFile(file)
	if file == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	if err != nil {
		return fmt.Errorf("read the results of an earlier run: %w", err)
	}
	return nil
}

// save writes what was measured until now. Without a file it does nothing.
func (m *measured) save(file string) error {
	if file == "" {
		return nil
	}
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}

// Command foresight measures whether the agent meets contention before it begins, and
// leaves VMs alone when moving them is of no use.
//
// `make bench-foresight` runs it. Nothing real is measured or moved: package simulate plays
// clusters second by second (play.go), with a demand that is made up, so that the best answer is
// known (demand.go, scenarios.go). What decides is real: the planner and the forecasts of the agent,
// with the settings that ship.
//
// With -doc the command writes docs/benchmarks/foresight.md. The last line is a JSON object; a
// figure that was not measured is null.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"headroom/tests/bench/report"
)

// figures is the last line.
type figures struct {
	NightlyForeseen   *float64 `json:"nightly_foreseen_percent"`
	NightlyContention *float64 `json:"nightly_contention_ratio"`
	BurstMoves        *float64 `json:"burst_moves"`
	OverloadSolved    *float64 `json:"steady_overload_solved_percent"`
	MovesPerVMDay     *float64 `json:"moves_per_vm_day_max"`
	KnownBurstMoves   *float64 `json:"known_burst_moves"`
	LargeOverload     *float64 `json:"overload_64gib_25gbit_s"`
	Forecast          *float64 `json:"forecast_ratio"`
	CPU               *float64 `json:"cpu_percent_200vm"`
	ModelWrites       *float64 `json:"model_gb_per_day"`
}

// results is what the parts have measured.
type results struct {
	measured
	explain bool     // print every move
	usual   []vmSpec // see usualVMs
}

// measured is the part of the results that -resume keeps in a file.
type measured struct {
	figures
	Finished  []string // names of the parts
	Scenarios []scenarioResult
	Overloads []string // how long contention lasted, by memory and link
}

// part is one part of the benchmark. Each can be measured alone.
type part struct {
	name    string
	measure func(r *results) error
}

func benchmarkParts() []part {
	return []part{{"burst", playBursts}, {"overload", playOverloads}, {"nightly", playNights}, {"day", playDays},
		{"models", measureModels}, {"agent", measureAgent}}
}

func main() {
	var names []string
	for _, p := range benchmarkParts() {
		names = append(names, p.name)
	}
	var r results
	flag.BoolVar(&r.explain, "explain", false, "print every move with its reason")
	only := flag.String("only", "", "measure only these `parts`: "+strings.Join(names, ","))
	doc := flag.String("doc", "", "write the results of all parts to this Markdown `page`")
	resume := flag.String("resume", "", "keep what is measured in this `file`, and leave out the parts that it has")
	flag.Parse()
	if err := run(&r, *only, *doc, *resume); err != nil {
		fmt.Fprintln(os.Stderr, "bench-foresight:", err)
		os.Exit(1)
	}
}

func run(r *results, only, doc, resume string) error {
	if err := r.load(resume); err != nil {
		return err
	}
	if doc != "" && only != "" {
		return errors.New("-doc needs the results of all parts: leave out -only")
	}
	todo := benchmarkParts()
	if only != "" {
		wanted := strings.Split(only, ",")
		todo = slices.DeleteFunc(todo, func(p part) bool { return !slices.Contains(wanted, p.name) })
		if len(todo) != len(wanted) {
			return fmt.Errorf("-only %s: -h lists the parts", only)
		}
	}
	page := report.NewPage("Foresight", pageSummary, "make bench-foresight")
	for _, p := range todo {
		if slices.Contains(r.Finished, p.name) {
			continue
		}
		began := time.Now()
		if err := p.measure(r); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		r.Finished = append(r.Finished, p.name)
		if err := r.save(resume); err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "%s took %s\n", p.name, time.Since(began).Round(time.Second))
	}
	for _, s := range r.sections() {
		fmt.Printf("%s: %s\n\n%s\n", s.title, s.howToRead, s.table)
		page.AddSection(s.title, s.howToRead, s.table)
	}
	if doc != "" {
		if err := page.WriteFile(doc); err != nil {
			return err
		}
	}
	return json.NewEncoder(os.Stdout).Encode(r.figures)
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

func pointerTo(v float64) *float64 { return &v }

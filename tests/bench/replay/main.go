// Command replay plays recorded demand with synthetic bursts through whole agents with the default settings, in
// virtual time. One judge scores their migrations and those of simulated baselines against the true demand.
//
// `make bench-replay TRACES=DIR` runs it. DIR has the unpacked traces of recipes, whose names are its parts. With
// -doc the command writes tests/bench/results/replay.md, replay-resources.md and replay-incidents.md, each once its parts are measured.
// With -out, the parts of several runs add up. The last line is a JSON object; a figure that was not measured is null.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/bench/workload"
)

// options are the flags of the command.
type options struct {
	traces, out          string
	hours, timing        int
	incidentSeed         uint64
	firstSiteSeed        uint64
	isCoarse             bool
	explain, skipsAgents bool
	listedSites          *regexp.Regexp
}

// record is what one part has measured, and a line of the file of results.
type record struct {
	Part, Commit string
	// Took is the time since the end of the part before, as parts run in parallel. CPU is counted likewise.
	Took, CPU time.Duration
	Site      *result          `json:",omitempty"`
	Recurring *recurringResult `json:",omitempty"`
	Resource  *resourceResult  `json:",omitempty"`
	Rules     []rankedRule     `json:",omitempty"`
	Harmless  *harmlessResult  `json:",omitempty"`
	Verdicts  []verdict        `json:",omitempty"`
	Listed    []listedResult   `json:",omitempty"`
}

func main() { runner.MainAsTest(runBenchmark) }

func runBenchmark() {
	o := options{listedSites: regexp.MustCompile("")}
	flag.StringVar(&o.traces, "traces", os.Getenv("HEADROOM_TRACES"), "`directory` of the unpacked traces")
	flag.StringVar(&o.out, "out", "", "add each part to this `file`; page and figures cover the latest result of each part in it")
	flag.IntVar(&o.hours, "hours", 24, "with less than 24, replay only the first `hours` of the sites that last a day or more")
	flag.IntVar(&o.timing, "timing", 0, "play the disk and network sites only in the timing of this `number`, from 1 to 4")
	flag.Uint64Var(&o.incidentSeed, "incident-seed", firstIncidentSeed, "the first `seed` of the incidents; use a lower one to develop the diagnosis")
	flag.Uint64Var(&o.firstSiteSeed, "site-seed", 1, "the first `seed` of the memory, disk, network and SMT sites; use others for more tuning sites")
	flag.BoolVar(&o.isCoarse, "coarse", false, "play those sites in steps of five seconds, for tuning")
	flag.BoolVar(&o.explain, "explain", false, "print the agents' decisions, the true loss, and wrong diagnoses")
	flag.BoolVar(&o.skipsAgents, "no-agents", false, "only draw the sites and score the baselines")
	flag.TextVar(o.listedSites, "listed-sites", regexp.MustCompile(""), "in the part "+listedPart+", play only the sites that match this `expression`")
	debug.SetGCPercent(400) // a round leaves much garbage and keeps little
	runner.Main(runner.Benchmark[figures]{Name: "replay", Title: "Replay through whole agents", Summary: pageSummary,
		Parts: listParts(), KeepsResults: true, Measure: o.measure})
}

func listParts() (parts []string) {
	for _, r := range slices.Concat(recurringRecipes, recipes) { // the longest first
		parts = append(parts, r.Name)
	}
	for _, r := range resourceRecipes {
		parts = append(parts, r.name)
	}
	return append(parts, rulesPart, harmlessPart, incidentsPart, resourceIncidentsPart, listedPart)
}

// isTrial reports whether the flags change what is measured.
func (o *options) isTrial() bool {
	return o.hours != 24 || o.timing != 0 || o.skipsAgents || o.incidentSeed != firstIncidentSeed || o.listedSites.String() != "" ||
		o.firstSiteSeed != 1 || o.isCoarse
}

func (o *options) check() error {
	switch {
	case o.traces == "":
		return errors.New("give -traces DIR or set HEADROOM_TRACES: a directory with rnd-2013-8, rnd-2013-7-150 and fastStorage-2013-8")
	case o.hours < 1 || o.hours > 24:
		return errors.New("-hours must be between 1 and 24")
	case o.timing < 0 || o.timing > timings:
		return fmt.Errorf("-timing must be between 1 and %d", timings)
	case o.out != "" && o.isTrial():
		return errors.New("-out keeps only whole results; leave out -hours, -timing, -incident-seed, -site-seed, -coarse, -listed-sites and -no-agents")
	}
	return nil
}

func (o *options) measure(ctx context.Context, run *runner.Run) (figures, error) {
	if err := o.check(); err != nil {
		return figures{}, err
	}
	earlier, err := report.ReadResults[record](o.out)
	if err != nil {
		return figures{}, err
	}
	earlier = slices.DeleteFunc(keepLatest(earlier), func(r record) bool { return run.IsChosen(r.Part) })
	for _, r := range earlier {
		run.Page.AddEarlierRuns(r.Took)
		run.Page.AddEarlierCommit(r.Commit)
	}
	measured, err := o.measureParts(ctx, run)
	records := keepLatest(append(earlier, measured...))
	run.LacksSections = len(records) < len(listParts()) || o.isTrial()
	f := showRecords(run.Page, records)
	doc := run.Doc
	if err != nil || o.isTrial() {
		doc = ""
	}

	var errListed error
	if i := slices.IndexFunc(records, func(r record) bool { return r.Part == listedPart }); i >= 0 {
		f.listedFigures, errListed = showIncidentLists(records[i], doc)
	}

	var errResources error
	f.resourceFigures, errResources = showResourcePage(records, doc)
	return f, errors.Join(err, errListed, errResources)
}

// keepLatest returns the last record of each part, in the order of the parts.
func keepLatest(records []record) (latest []record) {
	for _, part := range listParts() {
		for _, r := range slices.Backward(records) {
			if r.Part == part {
				latest = append(latest, r)
				break
			}
		}
	}
	return latest
}

func (o *options) measureParts(ctx context.Context, run *runner.Run) (records []record, err error) {
	var mu sync.Mutex
	lastEnd, lastCPU := time.Now(), runner.CPUTime()
	keep := func(r record) error {
		mu.Lock()
		defer mu.Unlock()
		r.Took, r.CPU = time.Since(lastEnd), runner.CPUTime()-lastCPU
		lastEnd, lastCPU = lastEnd.Add(r.Took), lastCPU+r.CPU
		r.Commit = run.Page.Commit()
		records = append(records, r)
		if o.out == "" {
			return nil
		}
		return report.AppendResult(o.out, r)
	}
	runner.RunTest("replay", func(t *testing.T) {
		var replays errgroup.Group
		replays.SetLimit(3*runtime.GOMAXPROCS(0) - 2) // with several threads, a site often waits for one to wake
		for _, part := range listParts() {
			if !run.IsChosen(part) || ctx.Err() != nil {
				continue
			}
			replays.Go(func() error {
				var r record
				if !t.Run(part, func(t *testing.T) { r = o.measurePart(ctx, t, part) }) || ctx.Err() != nil {
					return fmt.Errorf("%s was not replayed to its end", part)
				}
				return keep(r)
			})
		}
		err = replays.Wait()
	})
	return records, err
}

func (o *options) measurePart(ctx context.Context, t *testing.T, part string) record {
	r := record{Part: part}
	site := slices.IndexFunc(recipes, func(r workload.Recipe) bool { return r.Name == part })
	switch {
	case site >= 0:
		r.Site = o.measureSite(ctx, t, recipes[site])
	case strings.HasPrefix(part, "recurring-"):
		r.Recurring = o.measureRecurringSite(ctx, t, workload.FindRecipes(part)[0])
	case part == rulesPart:
		r.Rules = slices.Concat(o.rankRules(ctx, t, diskKind), o.rankRules(ctx, t, networkKind))
	case part == harmlessPart:
		r.Harmless = o.measureHarmlessDay(ctx, t)
	case part == incidentsPart:
		r.Verdicts = o.measureIncidents(ctx, t)
	case part == resourceIncidentsPart:
		r.Verdicts = o.measureResourceIncidents(ctx, t)
	case part == listedPart:
		r.Listed = o.measureIncidentLists(ctx, t)
	default:
		r.Resource = o.measureResourceSite(ctx, t, findResourceRecipe(part))
	}
	return r
}

// Command drain migrates the VMs that common tools create, checks their data, and times drains.
//
//	make bench-drain
//	make bench-drain ARGS='-only shapes,kills -match saved -logs /tmp'
//
// The cases are in shapes.go, kills.go, advice.go, operations.go and speed.go. play.go plays one, and vm.go has the
// checks that every VM must pass afterwards.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"

	"headroom/tests/bench/runner"
)

// figures is the last line. What was not measured is null.
type figures struct {
	ShapesMoved          *int     `json:"shapes_moved"`
	DataLost             int      `json:"data_lost"`
	VirshRatio           *float64 `json:"virsh_ratio"`
	LinkRatio            *float64 `json:"link_ratio"`
	EstimateErrorPercent *float64 `json:"estimate_error_percent"`
	Cases                int      `json:"cases"`
	CasesFailed          int      `json:"cases_failed"`
}

// labPart is a part of the benchmark that runs in the lab.
type labPart struct {
	name, title, summary string
	scenarios            []scenario
}

const (
	shapesPart = "shapes"
	linkPart   = "link"
)

type benchmark struct {
	program, match, logDir string

	parts   []labPart
	race    race
	figures figures
}

func main() { runner.MainAsTest(runBenchmark) }

func runBenchmark() {
	var b benchmark
	flag.StringVar(&b.program, "bin", "bin/headroom", "the headroom `program`")
	flag.StringVar(&b.match, "match", "", "play only the cases whose name matches this regular `expression`")
	flag.StringVar(&b.logDir, "logs", "", "keep the agents' logs in this `directory`")
	b.parts = []labPart{
		{"virsh", "Drain and virsh", virshSummary, []scenario{b.race.newScenario()}},
		{"control", "Cancellation and busy VMs", controlSummary, controlCases},
		{shapesPart, "Ordinary VMs", shapesSummary, listShapes()},
		{"advice", "Advice", adviceSummary, adviceCases},
		{"kills", "Killed agents", killsSummary, listKills()},
		{"maintenance", "Maintenance and storage", maintenanceSummary, maintenanceCases},
	}
	var names []string
	for _, part := range b.parts {
		names = append(names, part.name)
	}
	runner.Main(runner.Benchmark[figures]{
		Name: "drain", Title: "Migrations and drains", Summary: pageSummary, Parts: append(names, linkPart), Measure: b.measure,
	})
}

func (b *benchmark) measure(ctx context.Context, run *runner.Run) (figures, error) {
	f := &b.figures
	run.LacksSections = b.match != ""
	err := b.measureLab(ctx, run)
	if len(b.race.virsh) > 0 {
		ratio := b.race.ratio()
		f.VirshRatio = &ratio
	}
	if b.match == "" {
		run.MeasurePart(ctx, linkPart, func() error { return measureLinks(run.Page, f) })
	}
	if f.ShapesMoved != nil && f.VirshRatio != nil && f.LinkRatio != nil {
		run.Page.ShowSection("Figures", "The last line of the output has these as JSON.", f.formatTable())
	}
	return *f, err
}

func (b *benchmark) measureLab(ctx context.Context, run *runner.Run) (err error) {
	match, err := regexp.Compile(b.match)
	if err != nil {
		return fmt.Errorf("-match: %w", err)
	}
	var chosen []labPart
	for _, part := range b.parts {
		part.scenarios = slices.DeleteFunc(slices.Clone(part.scenarios), func(c scenario) bool { return !match.MatchString(c.name) })
		if run.IsChosen(part.name) && len(part.scenarios) > 0 {
			chosen = append(chosen, part)
		}
	}
	if len(chosen) == 0 && b.match != "" {
		return fmt.Errorf("-match %s: no such case; docs/benchmarks/drain.md lists them", b.match)
	}
	if len(chosen) == 0 {
		return nil
	}
	var s site
	defer func() { err = errors.Join(err, s.stop(b.logDir)) }()
	if err := s.start(ctx, b.program); err != nil {
		return err
	}
	for _, part := range chosen {
		run.MeasurePart(ctx, part.name, func() error {
			if err := s.restartAgents(ctx, nil); err != nil {
				return err
			}
			outcomes := s.playAll(ctx, part.scenarios)
			run.Page.AddSection(part.title, part.summary, formatOutcomes(outcomes))
			b.figures.addOutcomes(part.name, outcomes)
			return nil
		})
	}
	return nil
}

func (f *figures) addOutcomes(part string, outcomes []outcome) {
	moved := 0
	for _, o := range outcomes {
		f.Cases++
		f.DataLost += len(o.losses)
		if o.failure != nil {
			f.CasesFailed++
		} else {
			moved += o.moved
		}
	}
	if part == shapesPart {
		f.ShapesMoved = &moved
	}
}

// Command interfaces measures the CPU time and the bytes of each read command, page and start of an agent, beside
// those of a reference release. Package probe does the measuring, programs.go builds it, and page.go has the figures.
//
//	make bench-interfaces
//	make bench-interfaces ARGS='-only large,tabs,few-hosts,few-vms'
//	make bench-interfaces ARGS='-only long -requests report -profiles /tmp/profiles'
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"

	"headroom/tests/bench/interfaces/probe"
	"headroom/tests/bench/runner"
)

const referenceRelease = "0.10.0"

var (
	seed = flag.Uint64(
		"seed",
		rand.Uint64N(1e6),
		"the `seed` of the hosts and their history; each run draws a new one",
	)
	requests = flag.String("requests", "", "measure only the requests that match this regular `expression`")
	profiles = flag.String("profiles", "", "write the probe and a CPU profile of each measurement to this `directory`")
	isAlone  = flag.Bool("alone", false, "leave out the reference release")

	otherSize probe.Size
)

type part struct {
	name string
	size probe.Size
	// isAlone leaves out the reference release.
	isAlone bool
}

// These parts give the figures. The last two have a tenth of the VMs of the first.
const (
	largePart    = "large"
	tabsPart     = "tabs"
	fewHostsPart = "few-hosts"
	fewVMsPart   = "few-vms"
)

var parts = []part{
	{name: "small", size: probe.Size{Hosts: 3, VMsPerHost: 10, Days: 8}},
	{name: "long", size: probe.Size{Hosts: 3, VMsPerHost: 10, Days: 90}},
	{name: "imported", size: probe.Size{Hosts: 3, VMsPerHost: 100, Days: 90, IsImported: true}},
	{name: largePart, size: probe.Size{Hosts: 30, VMsPerHost: 100, Days: 8}},
	{name: tabsPart, size: probe.Size{Hosts: 12, VMsPerHost: 60, Days: 8}},
	{name: fewHostsPart, size: probe.Size{Hosts: 3, VMsPerHost: 100, Days: 8}, isAlone: true},
	{name: fewVMsPart, size: probe.Size{Hosts: 30, VMsPerHost: 10, Days: 8}, isAlone: true},
}

// result is that of one part.
type result struct {
	Size               probe.Size
	Seed               uint64
	Current, Reference []probe.Cost
}

var results runner.Cases[result]

func main() {
	results.DefineFlags()
	flag.IntVar(&otherSize.Hosts, "hosts", 0, "another `number` of hosts for the chosen parts")
	flag.IntVar(&otherSize.VMsPerHost, "vms", 0, "another `number` of VMs on each host")
	flag.IntVar(&otherSize.Days, "days", 0, "another `number` of days of history")

	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}

	runner.Main(runner.Benchmark[figures]{
		Name:         "interfaces",
		Title:        "What commands, pages and starts cost",
		Summary:      summary,
		Parts:        names,
		KeepsResults: true,
		Measure:      measureParts,
	})
}

func measureParts(ctx context.Context, run *runner.Run) (figures, error) {
	if _, err := regexp.Compile(*requests); err != nil {
		return figures{}, fmt.Errorf("-requests: %w", err)
	}

	if otherSize.Hosts < 0 || otherSize.Hosts == 1 || otherSize.VMsPerHost < 0 || otherSize.Days < 0 {
		return figures{}, errors.New("give at least two hosts, one VM and one day")
	}

	isModified := *requests != "" || *isAlone || otherSize != probe.Size{}
	if isModified && results.File != "" {
		return figures{}, errors.New("-out keeps only whole parts: leave out -requests, -alone and the sizes")
	}

	if err := results.Load(run.Page); err != nil {
		return figures{}, err
	}

	dir, err := os.MkdirTemp("", "headroom-interfaces-")
	if err != nil {
		return figures{}, err
	}
	defer os.RemoveAll(dir)

	probes := &programs{dir: dir}

	for _, p := range parts {
		if results.IsDue(p.name) {
			run.MeasurePart(ctx, p.name, func() error { return measurePart(ctx, probes, p) })
		}
	}

	run.LacksSections = isModified || len(results.ByName()) < len(parts)

	return showResults(run.Page, results.ByName()), results.EndRun()
}

// measurePart lets the reference write the history, and gives each release a copy.
func measurePart(ctx context.Context, probes *programs, p part) error {
	if err := probes.build(ctx); err != nil {
		return err
	}

	o := probe.Options{Size: resize(p.size), Seed: *seed, Dir: filepath.Join(probes.dir, p.name), Prepares: true}

	preparing, err := startProbe(ctx, probes.reference, o)
	if err == nil {
		err = takeTurns(preparing)
	}

	if err != nil {
		return fmt.Errorf("prepare the history: %w", err)
	}

	o.Prepares, o.Requests = false, *requests
	o.HasTabs = p.name == tabsPart
	o.SkipsTraining = o.Hosts*o.VMsPerHost > maxTrainedVMs

	measured, err := measureReleases(ctx, probes, o, p.isAlone || *isAlone)
	if err != nil {
		return err
	}

	return results.Add(p.name, measured)
}

func measureReleases(ctx context.Context, probes *programs, o probe.Options, isAlone bool) (result, error) {
	measured := result{Size: o.Size, Seed: o.Seed}
	profiled := o
	profiled.Profiles = *profiles

	current, err := startOnCopy(ctx, probes.current, profiled)
	if err != nil {
		return measured, err
	}

	if isAlone {
		err = takeTurns(current)
		measured.Current = current.costs

		return measured, err
	}

	reference, err := startOnCopy(ctx, probes.reference, o)
	if err != nil {
		return measured, errors.Join(err, current.command.Process.Kill(), takeTurns(current))
	}

	err = takeTurns(current, reference)
	measured.Current, measured.Reference = current.costs, reference.costs

	return measured, err
}

// maxTrainedVMs is the largest cluster that trains its far forecasts. That takes 0.2 s for each VM.
const maxTrainedVMs = 100

func resize(size probe.Size) probe.Size {
	return probe.Size{
		Hosts:      cmp.Or(otherSize.Hosts, size.Hosts),
		VMsPerHost: cmp.Or(otherSize.VMsPerHost, size.VMsPerHost),
		Days:       cmp.Or(otherSize.Days, size.Days),
		IsImported: size.IsImported,
	}
}

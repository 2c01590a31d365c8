// Command managers measures headroom under managers. Three parts run the package on a real cluster of Incus, which package
// tests/machines makes:
//
//   - calm: the request rate of an idle agent, and what a container does to its host's capacity
//   - advice: each command that headroom suggests is run, and no guest may be off or gone afterwards
//   - incus: a guest migrates back and forth, and in some migrations an agent or incusd is killed
//
// The others are about Proxmox VE:
//
//   - proxmox: the situations of package tests/proxmox, which is a MOCK of it
//   - clusters: random clusters on that mock, in virtual time and without root
//   - calls: the request rate of an agent with 100 VMs on that mock, and how soon they are ready to migrate
//   - copies: how well it predicts copies there, over a link that is slower than configured
//   - replies: how the driver reads the replies of a real node
//
// With -doc it writes tests/bench/results/managers.md. With -out the parts can be run one by one, and the page
// says which it has.
package main

import (
	"context"
	"flag"
	"regexp"
	"runtime"
	"sync"
	"time"

	"headroom/tests/bench/runner"
	"headroom/tests/machines"
)

type options struct {
	deb, bin, schema, replies, release, out string
	migrations                              int
	clusters                                uint
	parallel                                int
	firstSeed                               uint64
	match                                   regexp.Regexp
}

// parts are in the order in which they run. The copies of moves would count as the host's own load in calm, and a killed
// incusd may leave Incus unable to go on.
var parts = []string{"calm", "advice", "incus", "clusters", "proxmox", "calls", "copies", "replies"}

const pageSummary = "headroom under Incus and Proxmox VE. Proxmox VE is always a mock, or recorded replies. " +
	"The first table says which parts this page has."

func main() { runner.MainAsTest(runBenchmark) }

func runBenchmark() {
	var o options
	flag.StringVar(&o.deb, "deb", "dist/headroom.deb", "the package")
	flag.StringVar(&o.bin, "bin", "bin/headroom", "the program")
	flag.StringVar(&o.schema, "schema", "", "a `file` with the methods of Proxmox VE's API; without it, proxmox_schema_errors is null")
	flag.StringVar(&o.replies, "replies", "", "a `directory` with replies of a real node of Proxmox VE; without it, real_replies_misread is null")
	flag.StringVar(&o.release, "release", string(machines.TrixieIncus), "of the machines with Incus; "+string(machines.TrixieIncus7)+" has Incus 7")
	flag.StringVar(&o.out, "out", "", "add each part that has ended without an error to this `file`; page and figures cover all that it has")
	flag.IntVar(&o.migrations, "moves", 10, "number of migrations on Incus in which nothing fails")
	flag.UintVar(&o.clusters, "clusters", 200, "number of random clusters")
	flag.Uint64Var(&o.firstSeed, "first", 40001, "seed of the first random cluster")
	flag.IntVar(&o.parallel, "parallel", runtime.NumCPU(), "number of random clusters that are played at once")
	flag.TextVar(&o.match, "match", regexp.MustCompile(""), "play only the situations and faults that match this regular expression, and keep nothing")
	runner.Main(runner.Benchmark[map[string]*float64]{Name: "managers", Title: "Managers", Summary: pageSummary, Parts: parts, KeepsResults: true,
		Measure: o.measureParts})
}

func (o *options) measureParts(ctx context.Context, run *runner.Run) (map[string]*float64, error) {
	isPartial := o.match.String() != ""
	all, err := readResults(o.out)
	if err != nil {
		return nil, err
	}
	run.Page.AddEarlierRuns(all.timeOf(func(part string) bool { return !run.IsChosen(part) }))
	measurePart := func(part string, measure func() (result, error)) {
		run.MeasurePart(ctx, part, func() error {
			begun := time.Now()
			r, err := measure()
			r.Part, r.Commit, r.Seconds = part, run.Page.Commit(), time.Since(begun).Seconds()
			if all[part] = r; err != nil || ctx.Err() != nil || isPartial || o.out == "" {
				return err
			}
			return r.appendTo(o.out)
		})
	}
	// The situations mostly wait, so they are played beside Incus. The hundred processes of the
	// part "calls" are not: emulated members need those cores for their heartbeats.
	situations := sync.OnceValues(func() (result, error) { return playSituations(ctx, o) })
	var mock sync.WaitGroup
	if run.IsChosen("proxmox") && run.IsChosen("calm", "advice", "incus") {
		mock.Go(func() { _, _ = situations() }) // the part "proxmox" takes them
	}
	var incus incusCluster
	for i, measure := range []func(*pair, context.Context) (result, error){(*pair).measureCalm, (*pair).followAdvice, (*pair).measureMigrations} {
		measurePart(parts[i], func() (result, error) {
			p, err := incus.startMachines(ctx, o)
			if err != nil {
				return result{}, err
			}
			return measure(p, ctx)
		})
	}
	errDown := incus.stopMachines()
	mock.Wait()
	measurePart("clusters", func() (result, error) { return playClusters(ctx, o) })
	measurePart("proxmox", situations)
	measurePart("calls", func() (result, error) { return countCalls(ctx, o) })
	measurePart("copies", func() (result, error) { return timeCopies(ctx, o) })
	if o.replies != "" {
		measurePart("replies", func() (result, error) { return readReplies(ctx, o.replies) })
	}
	run.LacksSections = isPartial || !all.isWhole() && o.out == ""
	all.addSections(run.Page)
	return all.mergeFigures(), errDown
}

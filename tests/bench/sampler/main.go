package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"headroom/tests/bench/runner"
)

// pageSummary is the first paragraph of the generated page.
const pageSummary = "What headroom's sampler costs and how accurate it is, compared with other ways to get the same counters. " +
	"All methods take turns in random order within one run. Each figure is the median over the rounds, with the quartiles beside it, " +
	"and a ratio is the median of the rounds' ratios. Costs are CPU time."

// options are the flags of the command.
type options struct {
	rounds  int
	domains int // real QEMU domains
	vms     int // if not 0, read only the counters of this many VMs
	tier    string
}

func main() {
	if role := os.Getenv(testProcessEnv); role != "" {
		if err := runTestProcess(role); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	var o options
	flag.IntVar(&o.rounds, "rounds", 11, "rounds of each comparison")
	flag.IntVar(&o.domains, "domains", 20, "real QEMU domains for the comparison with libvirt; 0 leaves it out")
	flag.IntVar(&o.vms, "vms", 0, "with -only sampling: compare the ways to read the counters of this many VMs, and nothing else")
	flag.StringVar(&o.tier, "tier", "", "with -vms: read the counters in this way, syscall, iter or procfs")
	runner.Main(runner.Benchmark[*results]{
		Name: "sampler", Title: "What sampling costs", Summary: pageSummary,
		Parts:   []string{"switches", "accuracy", "block", "sampling", "libvirt"},
		Measure: func(ctx context.Context, run *runner.Run) (*results, error) { return measureParts(ctx, run, o) },
	})
}

// measureParts runs the parts one after the other. Each ends its processes before the next begins.
func measureParts(ctx context.Context, run *runner.Run, o options) (*results, error) {
	r := newResults()
	before, err := readMachineTimes()
	if err != nil {
		return r, err
	}
	run.MeasurePart(ctx, "switches", func() error { return measureSwitches(ctx, o, r) })
	run.MeasurePart(ctx, "accuracy", func() error { return measureAccuracy(ctx, o, r) })
	run.MeasurePart(ctx, "block", func() error { return measureBlockIO(ctx, o, r) })
	run.MeasurePart(ctx, "sampling", func() error { return measureSampling(ctx, o, r) })
	run.MeasurePart(ctx, "libvirt", func() error { return measureLibvirt(ctx, o, r) })
	if err := addMachineRows(r, before); err != nil {
		return r, err
	}
	for i := range r.sections {
		s := &r.sections[i]
		run.Page.ShowSection(s.title, s.howToRead, s.table())
	}
	return r, nil
}

// Command assess measures the assessment without agents, on the mock of Proxmox VE: whether its N+1 verdict is that of
// installed agents, and its time and memory on a large cluster, beside those of a reference release.
package main

import (
	"context"
	"flag"

	"headroom/tests/bench/runner"
)

type figures struct {
	Verdicts *tally `json:"verdicts,omitempty"`
	costFigures
}

func main() { runner.MainAsTest(runBenchmark) }

func runBenchmark() {
	bin := flag.String("bin", "bin/headroom", "the program")
	clusters := flag.Uint64("clusters", 200, "number of random clusters")
	first := flag.Uint64("first", 40001, "seed of the first random cluster")
	measure := func(ctx context.Context, r *runner.Run) (out figures, _ error) {
		r.MeasurePart(ctx, "cost", func() (err error) {
			out.costFigures, err = measureCosts(ctx, r.Page, *bin)
			return err
		})
		r.MeasurePart(ctx, "verdicts", func() (err error) {
			out.Verdicts, err = compareVerdicts(ctx, r.Page, *first, *clusters)
			return err
		})
		return out, nil
	}
	runner.Main(runner.Benchmark[figures]{Name: "assess", Title: "Assessment without agents", Parts: []string{"cost", "verdicts"}, Measure: measure,
		Summary: "`report --proxmox` and `capacity --proxmox` on a mock of Proxmox VE. No real node took part."})
}

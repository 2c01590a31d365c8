// Command size measures whole agents on dense hosts and in large clusters: how fast they relieve an overload, and what
// capacity and plan cost beside a reference commit.
//
//	make bench-size
//	make bench-size ARGS='-only hosts-12,young -out bin/size.jsonl'
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"headroom/tests/bench/runner"
)

// figures are null or absent if their parts were not measured. Those of several seeds are the worst.
type figures struct {
	OneHostReliefS     *float64 `json:"one_host_relief_s"`
	FourHostsReliefS   *float64 `json:"four_hosts_relief_s"`
	StrayMoves         *int     `json:"stray_moves"`
	YoungOverloadS     *float64 `json:"young_overload_s"`
	Capacity12CPURatio *float64 `json:"capacity_12_cpu_ratio"`
	Capacity32CPURatio *float64 `json:"capacity_32_cpu_ratio"`
	Plan32CPURatio     *float64 `json:"plan_32_cpu_ratio"`

	Costs map[string]*clusterCosts `json:"costs,omitempty"`
}

// result is that of one part, and has one of its fields.
type result struct {
	Overloads []overload    `json:",omitempty"` // for each seed
	Costs     *clusterCosts `json:",omitempty"`
}

type part struct {
	name    string
	measure func(context.Context) (result, error)
}

func main() {
	runner.MainAsTest(func() {
		var cases runner.Cases[result]
		cases.DefineFlags()
		parts := slices.Concat(listOverloadParts(), listCostParts())
		var names []string
		for _, p := range parts {
			names = append(names, p.name)
		}
		runner.Main(runner.Benchmark[figures]{Name: "size", Title: "Dense hosts and large clusters", Parts: names, KeepsResults: true,
			Summary: "Whole agents run on simulated hosts with synthetic demand, in virtual time.",
			Measure: func(ctx context.Context, r *runner.Run) (figures, error) { return measureParts(ctx, r, parts, &cases) }})
	})
}

func measureParts(ctx context.Context, r *runner.Run, parts []part, cases *runner.Cases[result]) (out figures, err error) {
	if err := cases.Load(r.Page); err != nil {
		return out, err
	}
	for _, p := range parts {
		if cases.IsDue(p.name) {
			r.MeasurePart(ctx, p.name, func() error {
				measured, err := p.measure(ctx)
				if err != nil {
					return err
				}
				return cases.Add(p.name, measured)
			})
		}
		r.LacksSections = r.LacksSections || cases.IsOpen(p.name)
	}
	if r.LacksSections && r.Doc != "" {
		fmt.Fprintln(os.Stderr, "the page is only written once all parts are measured")
	}
	errOverloads := reportOverloads(r.Page, cases.ByName(), &out)
	reportCosts(r.Page, cases.ByName(), &out)
	return out, errors.Join(errOverloads, cases.EndRun())
}

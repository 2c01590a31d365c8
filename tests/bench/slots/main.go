// Command slots measures the answers about capacity: where VMs of recorded traces start, whether
// slots and the verdicts of `headroom capacity` hold in the time after, whether killed agents
// overbook their hosts, and how long the answers take in a large cluster. Its last line is JSON.
package main

import (
	"context"
	"flag"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
)

// figures are the results; null: that part did not run.
type figures struct {
	PlacementRatio *float64 `json:"placement_contention_ratio"`
	PromiseHeld    *float64 `json:"slot_promise_held_percent"`
	Overbooked     *int     `json:"overbooked"`
	CapacityWrong  *float64 `json:"capacity_wrong_percent"`
	PlaceMS        *float64 `json:"place_ms"`
	CapacityS      *float64 `json:"capacity_s"`
}

// bench is one run.
type bench struct {
	page   *report.Page
	traces []*trace
	figures
}

const pageSummary = "How accurate `headroom place`, `slots` and `capacity` are, and how long they take. " +
	"On the traces, hosts know each VM's history and current demand, but have no forecast for the next day. " +
	"Only CPU and memory are limited."

func main() {
	dir := flag.String("traces", "", "`directory` with a subdirectory for each trace")
	agent := flag.String("agent", "", "be the agent that this `file` describes; the benchmark starts these itself")
	runner.Main(runner.Benchmark[figures]{
		Name: "slots", Title: "Placement and capacity", Summary: pageSummary, Parts: []string{"place", "slots", "capacity", "overbook", "size"},
		Measure: func(ctx context.Context, run *runner.Run) (_ figures, err error) {
			if *agent != "" {
				return figures{}, runAgent(ctx, *agent)
			}
			b := &bench{page: run.Page}
			if run.IsChosen("place", "slots", "capacity", "size") {
				if b.traces, err = readTraces(*dir); err != nil {
					return figures{}, err
				}
			}
			run.MeasurePart(ctx, "place", b.measurePlacement)
			run.MeasurePart(ctx, "slots", b.measureSlots)
			run.MeasurePart(ctx, "capacity", b.measureCapacity)
			run.MeasurePart(ctx, "overbook", b.measureOverbooking)
			run.MeasurePart(ctx, "size", b.measureSize)
			return b.figures, nil
		},
	})
}

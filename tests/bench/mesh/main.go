// Command mesh measures the migration protocol and the gossip between hosts. It has five
// parts:
//
//   - model: an exhaustive search of a model of the protocol
//   - seeds: simulated clusters with random faults
//   - herd: many overloaded hosts that look for destinations at the same time
//   - gossip: the traffic of real Serf nodes in virtual time
//   - lab: faults during real migrations, measured by tests/bench/faults
//
// The command prints the tables and, as the last line, one JSON object. A figure that was
// not measured is missing there. With -doc it writes tests/bench/results/mesh.md.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"

	"headroom/tests/bench/report"
)

// results collects what the parts measure.
type results struct {
	page    *report.Page
	figures map[string]float64 // of the last line, by name
}

// options are the flags of the command.
type options struct {
	seeds, first uint64
	herds        uint64
	full         bool
	hosts        string
	lab          string
	only, doc    string
}

func parseFlags() options {
	var o options
	flag.Uint64Var(&o.seeds, "seeds", 1000, "number of clusters to simulate")
	flag.Uint64Var(&o.first, "first", 1, "seed of the first simulated cluster")
	flag.Uint64Var(&o.herds, "herds", 200, "number of clusters in which 20 of 100 hosts are overloaded at the same time")
	flag.BoolVar(&o.full, "full", false, "also search the largest models, which takes minutes")
	flag.StringVar(&o.hosts, "hosts", "10,100,200", "sizes of the clusters of real Serf nodes")
	flag.StringVar(&o.lab, "lab", "", "shell command that measures faults in the lab and prints a JSON line at the end")
	flag.StringVar(&o.only, "only", "", "measure only one part (model, seeds, herd, gossip or lab) and write no page")
	flag.StringVar(&o.doc, "doc", "", "write the results to this Markdown page")
	flag.Parse()
	return o
}

const pageSummary = "Whether the migration protocol is safe whatever fails, what happens when many hosts are overloaded at the same time, " +
	"and what gossip costs. [Migrations](migrations.md) has the results of real migrations."

func main() {
	o := parseFlags()
	r := &results{page: report.NewPage("Migration protocol and gossip", pageSummary, "make bench-mesh"), figures: map[string]float64{}}
	failed := false
	for _, part := range []struct {
		name string
		run  func(options, *results) error
	}{{"model", searchModel}, {"seeds", simulateFleets}, {"herd", measureHerds}, {"gossip", measureGossip}, {"lab", measureLab}} {
		if o.only != "" && o.only != part.name {
			continue
		}
		if err := part.run(o, r); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", part.name, err)
			failed = true
		}
	}
	if o.doc != "" && o.only == "" && !failed {
		if err := r.page.WriteFile(o.doc); err != nil {
			fmt.Fprintln(os.Stderr, err)
			failed = true
		}
	}
	line, err := json.Marshal(r.figures)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(string(line))
	if failed {
		os.Exit(1)
	}
}

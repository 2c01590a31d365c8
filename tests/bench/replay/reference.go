package main

import (
	"bytes"
	_ "embed"
	"encoding/csv"
	"fmt"
	"math"
	"strings"
)

// reference has what the agents of release 0.8.0 have lost on the disk and network sites, in two timings with known limits.
// To measure it again, play each site with -timing in a checkout of that release, with the files of this directory.
//
//go:embed reference.csv
var reference []byte

const referenceSuffix = ", release 0.8.0"

// referenceRun is one line of that file.
type referenceRun struct {
	site   string
	timing int
	// none is the loss without migrations, which shows whether the site has changed since.
	none   float64
	agents outcome
}

func readReference() (runs []referenceRun, _ error) {
	lines, err := csv.NewReader(bytes.NewReader(reference)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("reference.csv: %w", err)
	}

	for i, line := range lines[1:] {
		var r referenceRun
		if _, err := fmt.Sscan(strings.Join(line, " "), &r.site, &r.timing, &r.none, &r.agents.Lost, &r.agents.Migrations); err != nil {
			return nil, fmt.Errorf("reference.csv, line %d: %w", i+2, err)
		}
		runs = append(runs, r)
	}
	return runs, nil
}

// listReferenceDuels compares release 0.8.0 with the baseline, on the sites that are still the same.
func listReferenceDuels(results []*resourceResult, runs []referenceRun) (all duels) {
	for _, r := range results {
		for timing, c := range r.Timings {
			for _, run := range runs {
				if run.site == r.Name && run.timing == timing+1 && math.Abs(run.none-c.None.Lost) < 1 {
					all = append(all, r.newDuel(timing, run.agents, c.Baseline))
				}
			}
		}
	}
	return all
}

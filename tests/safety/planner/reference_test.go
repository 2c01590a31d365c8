package planner

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"testing"

	"headroom/tests/bench/harness"
	"headroom/tests/bench/workload"
)

type siteID struct {
	Name     string
	Hardware workload.Hardware
}

// plannerRuns is what one version of the planner has done on a site. It is a line of reference.jsonl.
type plannerRuns struct {
	siteID
	Timings []workload.Score
	Reliefs []harness.Relief `json:",omitempty"`
}

func parseReferences(t *testing.T) map[siteID]plannerRuns {
	text, err := os.ReadFile("reference.jsonl")
	failOnError(t, err)

	references := map[siteID]plannerRuns{}

	for line := range bytes.Lines(text) {
		var runs plannerRuns
		failOnError(t, json.Unmarshal(line, &runs))
		references[runs.siteID] = runs
	}

	return references
}

func writeReferences(t *testing.T, path string, sites []*site) {
	var lines [][]byte

	for _, s := range sites {
		line, err := json.Marshal(s.plannerRuns)
		failOnError(t, err)
		lines = append(lines, append(line, '\n'))
	}

	slices.SortFunc(lines, bytes.Compare)
	failOnError(t, os.WriteFile(path, slices.Concat(lines...), 0o644))
}

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/proxmox"
)

const verdictsMethod = "Seeds %d to %d of the [random clusters](../../proxmox/README.md#random-clusters), with a random constant CPU load and, on ZFS, " +
	"a cache of a tenth of the memory. Whole agents answer first, and then the assessment with a read-only token. " +
	"*Equal* means the same headline and the same verdict for each node. *Named* means that the assessment calls its verdict uncertain, and says why. " +
	"The nodes have equal CPUs and no bridges, and demand has no short peaks, which only agents would see."

type tally struct {
	Clusters      int `json:"clusters"`
	Equal         int `json:"equal"`
	EqualButNamed int `json:"equal_but_named"`
	DifferNamed   int `json:"differ_named"`
	DifferUnnamed int `json:"differ_unnamed"`

	Nodes     int `json:"nodes"`
	Tolerated int `json:"nodes_ok_by_agents"`
	Cautious  int `json:"nodes_ok_only_by_agents"`
	Hopeful   int `json:"nodes_ok_only_by_assessment"`
	Wrong     int `json:"nodes_wrongly_ok"`
}

func (t *tally) addCluster(c proxmox.Comparison) {
	t.Clusters++
	switch {
	case c.IsEqual && !c.NamesDoubt:
		t.Equal++
	case c.IsEqual:
		t.EqualButNamed++
	case c.NamesDoubt:
		t.DifferNamed++
	default:
		t.DifferUnnamed++
	}
	t.Nodes += c.Nodes
	t.Tolerated += c.Tolerated
	t.Cautious += c.Cautious
	t.Hopeful += c.Hopeful
	t.Wrong += c.Wrong
}

func compareVerdicts(ctx context.Context, page *report.Page, first, count uint64) (*tally, error) {
	byKind := map[string]tally{}
	var unnamed []uint64
	hasPassed := runner.RunTest("verdicts", func(t *testing.T) {
		for seed := first; seed < first+count && ctx.Err() == nil; seed++ {
			c := proxmox.CompareAssessment(t, seed)
			for _, kind := range []string{"all", fmt.Sprintf("version %d, %s", c.Version, c.Storage)} {
				sum := byKind[kind]
				sum.addCluster(c)
				byKind[kind] = sum
			}
			if !c.IsEqual && !c.NamesDoubt {
				unnamed = append(unnamed, seed)
			}
		}
	})
	if !hasPassed || ctx.Err() != nil {
		return nil, errors.New("not all clusters could be compared")
	}
	clusters := "| kind | clusters | equal | equal, but named | different, named | different, not named |\n| --- | --: | --: | --: | --: | --: |\n"
	nodes := "| kind | nodes | OK by agents | OK only by agents | OK only by the assessment | wrongly OK |\n| --- | --: | --: | --: | --: | --: |\n"
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		t := byKind[kind]
		clusters += fmt.Sprintf("| %s | %d | %d | %d | %d | %d |\n", kind, t.Clusters, t.Equal, t.EqualButNamed, t.DifferNamed, t.DifferUnnamed)
		nodes += fmt.Sprintf("| %s | %d | %d | %d | %d | %d |\n", kind, t.Nodes, t.Tolerated, t.Cautious, t.Hopeful, t.Wrong)
	}
	if len(unnamed) > 0 {
		clusters += fmt.Sprintf("\nSeeds that differ without being named: %v.\n", unnamed)
	}
	page.ShowSection("Verdicts", fmt.Sprintf(verdictsMethod, first, first+count-1), clusters)
	page.ShowSection("Single nodes",
		"Whether the cluster tolerates each node's failure. The assessment's OK is wrong if the judge cannot restart the guests.", nodes)
	return new(byKind["all"]), nil
}

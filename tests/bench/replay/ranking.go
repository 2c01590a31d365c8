package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const rankingText = "The best baseline of a site is known only afterwards, and an operator has to choose one setting beforehand. " +
	"So each baseline is also scored as headroom is: against the best of each site, which may be itself. These are the leaders."

// rankedPolicies is how many rows the ranking has.
const rankedPolicies = 6

// rank has the figures of one policy on all sites.
type rank struct {
	name string
	figures
}

// rankPolicies returns headroom and the baselines, the lowest median contention first.
func rankPolicies(results []*result) []rank {
	ranks := []rank{{"headroom", computeFigures(results)}}
	if ranks[0].Contention == nil {
		return nil
	}
	asAgents := map[string][]*result{}
	for _, r := range results {
		for _, b := range r.Baselines {
			asAgents[b.Name] = append(asAgents[b.Name], &result{Role: r.Role, Agents: audit{Score: b.Score}, Baselines: r.Baselines})
		}
	}
	for name, scores := range asAgents {
		ranks = append(ranks, rank{name, computeFigures(scores)})
	}
	slices.SortFunc(ranks, func(a, b rank) int {
		return cmp.Or(cmp.Compare(*a.Contention, *b.Contention), cmp.Compare(a.name, b.name))
	})
	return ranks
}

func formatRanking(ranks []rank) string {
	var b strings.Builder
	b.WriteString("| policy | contention, median | contention, worst site | migrations, median | reversals, % |\n| --- | --: | --: | --: | --: |\n")
	for _, r := range ranks[:min(len(ranks), rankedPolicies)] {
		fmt.Fprintf(&b, "| %s | %.2f | %.2f | %.2f | %.0f |\n", r.name, *r.Contention, *r.WorstContention, *r.Migrations, *r.Reversed)
	}
	return b.String()
}

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/tests/bench/report"
)

// standing is how a policy does against another over some sets.
type standing struct {
	contention, moves report.Typical
	losses            int // sets on which the policy leaves more contention
}

// findStanding compares a policy with another, or if that is empty with each set's best rival. There must be a set.
func findStanding(sets []setResult, policy, other string) (out standing) {
	var contention, moves []float64
	for i := range sets {
		r := sets[i].ratios(policy, cmp.Or(other, sets[i].bestRival()))
		contention, moves = append(contention, r.Contention), append(moves, r.Moves)
		if r.Contention > 1 {
			out.losses++
		}
	}
	out.contention, out.moves = report.NewTypical(contention), report.NewTypical(moves)
	return out
}

// untunedSets returns the sets that nothing was tuned on.
func untunedSets(sets []setResult) []setResult {
	return slices.DeleteFunc(slices.Clone(sets), func(s setResult) bool { return s.Tuned })
}

// rivalNotes says what a rival stands for, where its name does not.
var rivalNotes = map[string]string{"": "**the best baseline of each set**", "imbalance-30": ", a model of Proxmox VE's default",
	"imbalance-5": ", the same with a low threshold", "score-20": ", a model of Incus's default"}

// rivalTable compares headroom with the best rival of each set, and with each rival alone.
func rivalTable(all []setResult) string {
	sets := untunedSets(all)
	if len(sets) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| headroom against | contention | migrations | sets lost |\n| --- | --: | --: | --: |\n")
	for _, rival := range append([]string{""}, rivals...) {
		s := findStanding(sets, ours, rival)
		fmt.Fprintf(&b, "| %s | %v | %v | %d of %d |\n", rival+rivalNotes[rival], s.contention, s.moves, s.losses, len(sets))
		if rival == "" {
			s = findStanding(sets, relieving, "")
			fmt.Fprintf(&b, "| **the same, with `relieve`** | %v | %v | %d of %d |\n", s.contention, s.moves, s.losses, len(sets))
		}
	}
	return b.String()
}

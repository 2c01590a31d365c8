package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// typical is the median of some ratios, with their range.
type typical struct{ median, least, most float64 }

func newTypical(ratios []float64) typical {
	sorted, n := slices.Sorted(slices.Values(ratios)), len(ratios)
	return typical{(sorted[(n-1)/2] + sorted[n/2]) / 2, sorted[0], sorted[n-1]}
}

func (t typical) String() string {
	return fmt.Sprintf("%s (%s to %s)", formatRatio(t.median), formatRatio(t.least), formatRatio(t.most))
}

// formatRatio keeps two digits of a small ratio, and never rounds a loss down to 1.
func formatRatio(ratio float64) string {
	switch {
	case ratio < 0.1:
		return fmt.Sprintf("%.2g", ratio)
	case ratio > 1:
		return fmt.Sprintf("%.2f", max(ratio, 1.01))
	}
	return fmt.Sprintf("%.2f", ratio)
}

// standing is how a policy does against another over some sets.
type standing struct {
	contention, moves typical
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
	out.contention, out.moves = newTypical(contention), newTypical(moves)
	return out
}

// untunedSets returns the sets that nothing was tuned on.
func untunedSets(sets []setResult) []setResult {
	return slices.DeleteFunc(slices.Clone(sets), func(s setResult) bool { return s.Tuned })
}

// rivalNotes says what a rival stands for, where its name does not.
var rivalNotes = map[string]string{"": "**the best rival of each set**", "imbalance-30": ", a model of Proxmox VE's default",
	"imbalance-5": ", the same with a low threshold", "score-20": ", a model of Incus's default"}

// rivalTable compares headroom with the best rival of each set, and with each rival alone.
func rivalTable(all []setResult) string {
	sets := untunedSets(all)
	if len(sets) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| headroom against | contention | moves | sets lost |\n| --- | --: | --: | --: |\n")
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

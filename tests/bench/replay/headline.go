package main

import (
	"fmt"
	"strings"

	"headroom/tests/bench/workload"
)

const headlineText = "The share of the loss without migrations that a policy prevents, in percent, over all contended sites of this page. " +
	"The baseline is the fixed one, but for recurring load the best one in hindsight."

// siteLoss is what the VMs of a site, or of several, lose under each policy.
type siteLoss struct {
	isHeldOut              bool
	none, agents, baseline float64
}

func (l *siteLoss) addLoss(other siteLoss) {
	l.none += other.none
	l.agents += other.agents
	l.baseline += other.baseline
}

// headline has the losses of all sites by their kind. No kind can be left out of its table.
type headline struct {
	kinds  []string
	byKind map[string][]siteLoss
}

func (h *headline) addSite(kind string, loss siteLoss) {
	if h.byKind[kind] == nil {
		h.kinds = append(h.kinds, kind)
	}
	h.byKind[kind] = append(h.byKind[kind], loss)
}

var cpuKinds = map[workload.Role]string{
	workload.Tuning: "CPU", workload.HeldOut: "CPU", workload.Small: "CPU, small hosts", workload.Overloaded: "CPU, overloaded cluster",
}

func formatHeadline(results []*result, recurring []*recurringResult, resources []*resourceResult) string {
	h := headline{byKind: map[string][]siteLoss{}}
	for _, r := range results {
		if r.Role != workload.Ordinary { // that one has no contention
			isHeldOut := workload.FindRecipes(r.Name)[0].Role == workload.HeldOut
			h.addSite(cpuKinds[r.Role], siteLoss{isHeldOut, r.None.Lost, r.Agents.Lost, r.Fixed.Lost})
		}
	}
	for _, r := range recurring {
		best := findBestBaseline(sumRecurring(recurring).Baselines)
		h.addSite("CPU, recurring load", siteLoss{true, r.None.Lost, r.Agents.Lost, r.findBaseline(best.Name).Lost})
	}
	for _, r := range resources {
		sum := r.sumTimings()
		h.addSite(string(r.Kind), siteLoss{r.Role == workload.HeldOut, sum.None.Lost, sum.Agents.Lost, sum.Fixed.Lost})
	}
	var b strings.Builder
	b.WriteString("| kind | sites | headroom | held out | worst site | baseline | baseline, held out | baseline, worst site | loss / the baseline's |\n")
	b.WriteString("| --- | --: | --: | --: | --: | --: | --: | --: | --: |\n")
	for _, kind := range h.kinds {
		fmt.Fprintf(&b, "| %s | %s |\n", kind, formatKind(h.byKind[kind]))
	}
	return b.String()
}

func formatKind(sites []siteLoss) string {
	var all, heldOut siteLoss
	for _, site := range sites {
		all.addLoss(site)
		if site.isHeldOut {
			heldOut.addLoss(site)
		}
	}
	formatPolicy := func(lost func(siteLoss) float64) string {
		worst := 100.0
		for _, site := range sites {
			worst = min(worst, preventedPercent(lost(site), site.none))
		}
		heldOutCell := "none"
		if heldOut.none > 0 {
			heldOutCell = fmt.Sprintf("%.1f", preventedPercent(lost(heldOut), heldOut.none))
		}
		return fmt.Sprintf("%.1f | %s | %.1f", preventedPercent(lost(all), all.none), heldOutCell, worst)
	}
	ours := formatPolicy(func(l siteLoss) float64 { return l.agents })
	theirs := formatPolicy(func(l siteLoss) float64 { return l.baseline })
	return fmt.Sprintf("%d | %s | %s | %.2f", len(sites), ours, theirs, lossRatio(all.agents, all.baseline))
}

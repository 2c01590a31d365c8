package main

import (
	"fmt"
	"slices"
	"strings"

	"headroom/tests/bench/report"
)

// sumFigures are part of the last line. They are of sums over the contended CPU sites, and over those with small hosts.
type sumFigures struct {
	FixedContention      *float64 `json:"fixed_contention_ratio"`
	BestSingleContention *float64 `json:"best_single_contention_ratio"`
	MigrationsPerVMDay   *float64 `json:"moves_per_vm_day"`
	Useless              *float64 `json:"useless_percent"`
	SlowMinutes          *float64 `json:"slow_vm_minutes"`
	SmallPrevented       *float64 `json:"small_hosts_prevented_percent"`
	SmallFixedContention *float64 `json:"small_hosts_fixed_ratio"`
}

func (s *score) add(other score) {
	s.Lost += other.Lost
	s.Migrations += other.Migrations
	s.Reversed += other.Reversed
}

func (a *audit) add(other audit) {
	a.score.add(other.score)
	a.SlowMinutes += other.SlowMinutes
	a.Useless += other.Useless
	a.Judged += other.Judged
}

// sumResults adds up the sites of some roles; nil: none was measured.
func sumResults(results []*result, roles ...role) (sum *result) {
	for _, r := range results {
		if !slices.Contains(roles, r.Role) {
			continue
		}
		if sum == nil {
			sum = &result{Baselines: make([]baseline, len(r.Baselines))}
		}
		sum.VMDays += r.VMDays
		sum.None.add(r.None)
		sum.Agents.add(r.Agents)
		sum.Fixed.add(r.Fixed)
		for i, b := range r.Baselines {
			sum.Baselines[i].Name = b.Name
			sum.Baselines[i].add(b.score)
		}
	}
	return sum
}

func preventedPercent(lost, without float64) float64 { return 100 * (1 - lost/max(1, without)) }

func computeSumFigures(results []*result) (f sumFigures) {
	if sum := sumResults(results, tuning, heldOut); sum != nil {
		f.FixedContention = new(lossRatio(sum.Agents.Lost, sum.Fixed.Lost))
		f.BestSingleContention = new(sum.contentionRatio())
		f.MigrationsPerVMDay = new(float64(sum.Agents.Migrations) / sum.VMDays)
		f.Useless = new(100 * float64(sum.Agents.Useless) / float64(max(1, sum.Agents.Judged)))
		f.SlowMinutes = new(float64(sum.Agents.SlowMinutes))
	}
	if sum := sumResults(results, small); sum != nil {
		f.SmallPrevented = new(preventedPercent(sum.Agents.Lost, sum.None.Lost))
		f.SmallFixedContention = new(lossRatio(sum.Agents.Lost, sum.Fixed.Lost))
	}
	return f
}

func showSums(page *report.Page, results []*result) {
	var b strings.Builder
	b.WriteString("| sites | policy | lost core-seconds | prevented, % | migrations | per VM-day | slow VM-minutes | useless migrations |\n")
	b.WriteString("| --- | --- | --: | --: | --: | --: | --: | --: |\n")
	addGroup := func(name string, sum *result) {
		if sum == nil {
			return
		}
		format := func(s score) string {
			return fmt.Sprintf("%.0f | %.1f | %d | %.2f", s.Lost, preventedPercent(s.Lost, sum.None.Lost), s.Migrations, float64(s.Migrations)/sum.VMDays)
		}
		addAudit := func(policy string, a audit) {
			fmt.Fprintf(&b, "| | %s | %s | %d | %d of %d |\n", policy, format(a.score), a.SlowMinutes, a.Useless, a.Judged)
		}
		fmt.Fprintf(&b, "| %s | no migrations | %s | %d | |\n", name, format(sum.None.score), sum.None.SlowMinutes)
		addAudit("headroom", sum.Agents)
		addAudit("fixed baseline", sum.Fixed)
		best := findBestBaseline(sum.Baselines)
		fmt.Fprintf(&b, "| | best single: %s | %s | | |\n", best.Name, format(best.score))
	}
	addGroup("tuning and held out", sumResults(results, tuning, heldOut))
	addGroup("held out", sumResults(results, heldOut))
	addGroup("small hosts", sumResults(results, small))
	page.ShowSection("CPU: sums over sites", "The best single baseline is the one of 24 with the lowest sum, which is known only afterwards.", b.String())
}

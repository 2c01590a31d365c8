package main

import (
	"fmt"
	"slices"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/bench/workload"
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

// addBaselines adds the scores of one site to sums, which has the same baselines in the same order.
func addBaselines(sums, site []baseline) {
	for i, b := range site {
		sums[i].Name = b.Name
		sums[i].Add(b.Score)
	}
}

func (a *audit) add(other audit) {
	a.Score.Add(other.Score)
	a.SlowMinutes += other.SlowMinutes
	a.Useless += other.Useless
	a.Judged += other.Judged
}

// sumResults adds up the sites of some roles; nil: none was measured.
func sumResults(results []*result, roles ...workload.Role) (sum *result) {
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
		addBaselines(sum.Baselines, r.Baselines)
	}
	return sum
}

func preventedPercent(lost, without float64) float64 { return 100 * (1 - lost/max(1, without)) }

func computeSumFigures(results []*result) (f sumFigures) {
	if sum := sumResults(results, workload.Tuning, workload.HeldOut); sum != nil {
		f.FixedContention = new(lossRatio(sum.Agents.Lost, sum.Fixed.Lost))
		f.BestSingleContention = new(sum.contentionRatio())
		f.MigrationsPerVMDay = new(float64(sum.Agents.Migrations) / sum.VMDays)
		f.Useless = new(100 * float64(sum.Agents.Useless) / float64(max(1, sum.Agents.Judged)))
		f.SlowMinutes = new(float64(sum.Agents.SlowMinutes))
	}
	if sum := sumResults(results, workload.Small); sum != nil {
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
		format := func(s workload.Score) string {
			return fmt.Sprintf("%.0f | %.1f | %d | %.2f", s.Lost, preventedPercent(s.Lost, sum.None.Lost), s.Migrations, float64(s.Migrations)/sum.VMDays)
		}
		addAudit := func(policy string, a audit) {
			fmt.Fprintf(&b, "| %s | %s | %s | %d | %d of %d |\n", name, policy, format(a.Score), a.SlowMinutes, a.Useless, a.Judged)
		}
		fmt.Fprintf(&b, "| %s | no migrations | %s | %d | |\n", name, format(sum.None.Score), sum.None.SlowMinutes)
		addAudit("headroom", sum.Agents)
		addAudit("fixed baseline", sum.Fixed)
		best := findBestBaseline(sum.Baselines)
		fmt.Fprintf(&b, "| %s | best single: %s | %s | | |\n", name, best.Name, format(best.Score))
	}
	addGroup("tuning and held out", sumResults(results, workload.Tuning, workload.HeldOut))
	addGroup("held out", sumResults(results, workload.HeldOut))
	addGroup("small hosts", sumResults(results, workload.Small))
	page.ShowSection("CPU: sums over sites", "The best single baseline is the one of 24 with the lowest sum, which is known only afterwards.", b.String())
}

package main

import (
	"fmt"
	"slices"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/bench/workload"
)

// preventedFigures are the shares of the loss without migrations that a policy prevents, of the sum over each kind's sites
// and timings.
type preventedFigures struct {
	Memory    *float64 `json:"memory_prevented_percent"`
	Disk      *float64 `json:"disk_prevented_percent"`
	Network   *float64 `json:"network_prevented_percent"`
	MultiPool *float64 `json:"multi_pool_prevented_percent"`
	SMT       *float64 `json:"smt_prevented_percent"`
}

// resourceFigures are part of the last line.
type resourceFigures struct {
	preventedFigures
	ResourcesFixed *float64         `json:"resources_fixed_ratio"`
	HeldOut        preventedFigures `json:"held_out"`
	FixedBaseline  preventedFigures `json:"fixed_baseline"`
}

func (f *preventedFigures) set(k kind, with, without outcome) {
	fields := map[kind]**float64{memoryKind: &f.Memory, diskKind: &f.Disk, networkKind: &f.Network, multiPoolKind: &f.MultiPool, smtKind: &f.SMT}
	*fields[k] = new(preventedPercent(with.Lost, without.Lost))
}

func (o *outcome) add(other outcome) {
	o.Lost += other.Lost
	o.SlowMinutes += other.SlowMinutes
	o.Migrations += other.Migrations
}

// String returns the cell of a table.
func (o outcome) String() string {
	return fmt.Sprintf("%.0f / %d / %d", o.Lost, o.SlowMinutes, o.Migrations)
}

// formatMean is String for a sum over some timings.
func (o outcome) formatMean(count int) string {
	n := float64(count)
	return fmt.Sprintf("%.0f / %.0f / %.3g", o.Lost/n, float64(o.SlowMinutes)/n, float64(o.Migrations)/n)
}

func (c *comparison) add(other comparison) {
	c.None.add(other.None)
	c.Placed.add(other.Placed)
	c.Agents.add(other.Agents)
	c.Fixed.add(other.Fixed)
}

func (c comparison) preventedByAgents() float64   { return preventedPercent(c.Agents.Lost, c.None.Lost) }
func (c comparison) preventedByBaseline() float64 { return preventedPercent(c.Fixed.Lost, c.None.Lost) }

func (r *resourceResult) sumTimings() (sum comparison) {
	for _, c := range r.Timings {
		sum.add(c)
	}
	return sum
}

func (r *resourceResult) baselineRatio() float64 {
	sum, n := r.sumTimings(), float64(len(r.Timings))
	return lossRatio(sum.Agents.Lost/n, sum.Fixed.Lost/n)
}

// formatSpread returns a figure of all timings together, and the range of the single ones.
func (r *resourceResult) formatSpread(figure func(comparison) float64) string {
	var singles []float64
	for _, c := range r.Timings {
		singles = append(singles, figure(c))
	}
	if len(singles) == 1 {
		return fmt.Sprintf("%.0f", singles[0])
	}
	return fmt.Sprintf("%.0f (%.0f to %.0f)", figure(r.sumTimings()), slices.Min(singles), slices.Max(singles))
}

// sumByKind returns a result for each kind that was measured.
func sumByKind(results []*resourceResult) (sums []*resourceResult) {
	for _, k := range kinds {
		ofKind := slices.DeleteFunc(slices.Clone(results), func(r *resourceResult) bool { return r.Kind != k })
		if len(ofKind) == 0 {
			continue
		}
		sum := &resourceResult{Name: "**" + string(k) + ", sum**", Kind: k, Timings: make([]comparison, len(ofKind[0].Timings))}
		for _, r := range ofKind {
			for timing, c := range r.Timings {
				sum.Timings[timing].add(c)
			}
		}
		sums = append(sums, sum)
	}
	return sums
}

func computeResourceFigures(results []*resourceResult) (f resourceFigures) {
	worst := 0.0
	for _, r := range sumByKind(results) {
		sum := r.sumTimings()
		f.set(r.Kind, sum.Agents, sum.None)
		f.FixedBaseline.set(r.Kind, sum.Fixed, sum.None)
		worst = max(worst, r.baselineRatio())
		f.ResourcesFixed = &worst
	}
	heldOut := slices.DeleteFunc(slices.Clone(results), func(r *resourceResult) bool { return r.Role != workload.HeldOut })
	for _, r := range sumByKind(heldOut) {
		sum := r.sumTimings()
		f.HeldOut.set(r.Kind, sum.Agents, sum.None)
	}
	return f
}

const resourceMethod = `- Each site has three hosts and 12 random VMs of 8 GiB, for six hours. One resource is scarce, and the others are ample.
  Except at the memory sites, all memory is resident, because a simulated copy sends all of it.
  The held-out sites are from another month than the tuning sites, except two-disks-2: that one was held out until its losses were studied.
- The multi-pool sites (two-disks, two-uplinks) have 18 VMs: eight on each storage pool or bridge, and two on both. Each pool is
  scaled to its own capacity, and is full at some time. Device names differ between hosts. On a crossed site, the last host has
  each pool on the other device. Migrations use the uplink of 10 Gbit/s.
- Disk, network and multi-pool sites are played in four timings, each with its own bursts, noise, and start of the agents.
  The site is chosen in the first.
- **Only the shape of the demand is recorded.** A few recorded VMs have nearly all the traffic, so memory, disk and network
  demand is scaled to the same peak for each VM. Idle VMs and those with a single spike are left out. At its peak the site needs
  80 % of all memory, or 70 % of the disks, uplinks or physical cores. Bursts are × 1.5 for traffic and × 2 for SMT.
- **The loss is modelled**, by ` + "`internal/hostmodel`" + `, which shares no code with the agent's model. Disks (500 MB/s, 20,000 IOPS,
  0.5 ms) and uplinks (10 Gbit/s) are closed queues. A guest with 1 % of its working set in swap loses 9 % of its time, and
  returns free pages to its host. Threads beyond the physical cores add only the site's sibling yield.
- A copy competes for both uplinks, and for both devices if it includes the VM's disk of 16 GiB. That loss counts, and so do
  downtime, a tenth of the VM's work while its memory is copied, and the first saturation of each disk.
- Each site uses the first seed at which no host is full for the first 30 minutes, one is full for 15 minutes later, the VMs lose
  0.5 % of their time, and some fixed placement avoids 90 % of that loss. No balancer's result enters that choice.
- Agents start with a week of each VM's demand for all resources, and with no learned limit. The only changed setting is
  ` + "`disks=\"move\"`" + ` at the disk sites.
- The fixed baseline migrates on the same simulated hosts. It sees the true demand of the last minute, and the true capacity of each pool
  without the host's own use: for SMT the physical cores, and with balloons the level at which they inflate.
`

func (s *resourceSite) describe() string {
	detail := map[kind]string{
		memoryKind:  "the host swaps",
		diskKind:    fmt.Sprintf("requests of %.0f KiB", s.requestBytes/1024),
		networkKind: fmt.Sprintf("%.0f MB/s of the host's own", s.hostTraffic/1e6),
		smtKind:     fmt.Sprintf("sibling yield %g", s.siblingYield),
	}[s.kind]
	if s.balloonsAt > 0 {
		detail = fmt.Sprintf("balloons at %.0f %%", 100*s.balloonsAt)
	}
	capacity := s.sumCapacity(0)
	if s.countPools() > 1 {
		capacity += s.sumCapacity(1)
		detail += fmt.Sprintf(", second device × %g", s.secondSpeed)
	}
	if s.isCrossed {
		detail += ", crossed"
	}
	mean, _ := s.measureDemand(s.vms...)
	return fmt.Sprintf("%s | %d, %d | %d | %.0f, %.0f | %.0f | %s",
		s.trace, s.day, s.hour, s.seed, s.hosts[0].Cores, s.hosts[0].GiB, 100*mean/capacity, detail)
}

func showResourceSections(page *report.Page, results []*resourceResult) {
	var b strings.Builder
	b.WriteString("| site | without migrations | qualifying placement | headroom | fixed baseline | headroom prevents, % | baseline prevents, % | ratio |\n")
	b.WriteString("| --- | --: | --: | --: | --: | --: | --: | --: |\n")
	for _, r := range slices.Concat(results, sumByKind(results)) {
		sum, n := r.sumTimings(), len(r.Timings)
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s | %s | %.2f |\n", r.Name,
			sum.None.formatMean(n), sum.Placed.formatMean(n), sum.Agents.formatMean(n), sum.Fixed.formatMean(n),
			r.formatSpread(comparison.preventedByAgents), r.formatSpread(comparison.preventedByBaseline), r.baselineRatio())
	}
	page.ShowSection("Memory, disk, network and SMT", "Lost VM-seconds / slow VM-minutes / migrations, in mode `auto`, "+
		"as means over the timings. The range of the single timings is in brackets.", b.String())
	b.Reset()
	b.WriteString("| site | trace | day, hour | seed | cores, GiB | mean load, % | |\n| --- | --- | --: | --: | --: | --: | --- |\n")
	for _, r := range results {
		fmt.Fprintf(&b, "| %s | %s |\n", r.Name, r.Description)
	}
	page.AddSection("Their sites and method", "The mean load is that of the scarce resource.", b.String()+"\n"+resourceMethod)
}

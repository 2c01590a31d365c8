package main

import (
	"fmt"
	"slices"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/bench/workload"
)

// preventedFigures are the shares of the loss without migrations that a policy prevents, of the sum over each kind's sites.
type preventedFigures struct {
	Memory  *float64 `json:"memory_prevented_percent"`
	Disk    *float64 `json:"disk_prevented_percent"`
	Network *float64 `json:"network_prevented_percent"`
	SMT     *float64 `json:"smt_prevented_percent"`
}

// resourceFigures are part of the last line.
type resourceFigures struct {
	preventedFigures
	ResourcesFixed *float64         `json:"resources_fixed_ratio"`
	HeldOut        preventedFigures `json:"held_out"`
	FixedBaseline  preventedFigures `json:"fixed_baseline"`
}

func (f *preventedFigures) set(k kind, with, without outcome) {
	fields := map[kind]**float64{memoryKind: &f.Memory, diskKind: &f.Disk, networkKind: &f.Network, smtKind: &f.SMT}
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

// sumByKind returns a result for each kind that was measured.
func sumByKind(results []*resourceResult) (sums []*resourceResult) {
	for _, k := range kinds {
		sum := &resourceResult{Name: "**" + string(k) + ", sum**", Kind: k}
		for _, r := range results {
			if r.Kind == k {
				sum.None.add(r.None)
				sum.Placed.add(r.Placed)
				sum.Agents.add(r.Agents)
				sum.Fixed.add(r.Fixed)
			}
		}
		if sum.None.Lost > 0 {
			sums = append(sums, sum)
		}
	}
	return sums
}

func computeResourceFigures(results []*resourceResult) (f resourceFigures) {
	worst := 0.0
	for _, sum := range sumByKind(results) {
		f.set(sum.Kind, sum.Agents, sum.None)
		f.FixedBaseline.set(sum.Kind, sum.Fixed, sum.None)
		worst = max(worst, lossRatio(sum.Agents.Lost, sum.Fixed.Lost))
		f.ResourcesFixed = &worst
	}
	for _, r := range results {
		if r.Role == workload.HeldOut {
			f.HeldOut.set(r.Kind, r.Agents, r.None)
		}
	}
	return f
}

const resourceMethod = `- Each site has three hosts and 12 random VMs of 8 GiB, for six hours. One resource is scarce, and the others are ample.
  The held-out sites are from another month than the tuning sites.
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
- Agents start with a week of each VM's demand for all resources, and with no learned limit. The only changed settings are
  ` + "`memory_overcommit = 4` at the memory sites, and `disks=\"move\"`" + ` at the disk sites.
- The fixed baseline migrates on the same simulated hosts. It sees the true demand of the last minute, and the true capacity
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
	mean, _ := s.measureDemand(s.vms...)
	return fmt.Sprintf("%s | %d, %d | %d | %.0f, %.0f | %.0f | %s",
		s.trace, s.day, s.hour, s.seed, s.hosts[0].Cores, s.hosts[0].GiB, 100*mean/resourceHosts/s.capacity, detail)
}

func showResourceSections(page *report.Page, results []*resourceResult) {
	var b strings.Builder
	b.WriteString("| site | without migrations | qualifying placement | headroom | fixed baseline | headroom prevents, % | baseline prevents, % | ratio |\n")
	b.WriteString("| --- | --: | --: | --: | --: | --: | --: | --: |\n")
	for _, r := range slices.Concat(results, sumByKind(results)) {
		fmt.Fprintf(&b, "| %s | %v | %v | %v | %v | %.0f | %.0f | %.2f |\n", r.Name, r.None, r.Placed, r.Agents, r.Fixed,
			preventedPercent(r.Agents.Lost, r.None.Lost), preventedPercent(r.Fixed.Lost, r.None.Lost), lossRatio(r.Agents.Lost, r.Fixed.Lost))
	}
	page.ShowSection("Memory, disk, network and SMT", "Lost VM-seconds / slow VM-minutes / migrations, in mode `auto`.", b.String())
	b.Reset()
	b.WriteString("| site | trace | day, hour | seed | cores, GiB | mean load, % | |\n| --- | --- | --: | --: | --: | --: | --- |\n")
	for _, r := range results {
		fmt.Fprintf(&b, "| %s | %s |\n", r.Name, r.Description)
	}
	page.AddSection("Their sites and method", "The mean load is that of the scarce resource.", b.String()+"\n"+resourceMethod)
}

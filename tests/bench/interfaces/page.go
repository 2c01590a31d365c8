package main

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"headroom/tests/bench/interfaces/probe"
	"headroom/tests/bench/report"
)

const summary = "Whole agents with real databases run on simulated hosts, in one process and in virtual time, " +
	"because two cores cannot carry 30 of them in real time. The real commands and the web UI run in that process too. " +
	"Each figure is one measurement of the client and all agents together, without TLS, a network, a hypervisor, " +
	"a browser or the start of the command's process. In parentheses is release " + referenceRelease + "."

const method = `- Release ` + referenceRelease + ` writes the history, and each release gets a copy. They take turns at each measurement. The history has twelve synthetic signals in steps of five minutes, one migration and ten decisions for each VM, and a nightly incident on every fourth host. The hosts' own history covers at least 56 days. The part "imported" has only the VMs' CPU demand and memory, as after an import.
- The first start includes six minutes of ordinary work. The restart includes the stop and 30 seconds, after which each VM must have its far forecast. "At rest" is 30 later seconds, and is not subtracted. All three include the simulation.
- Clusters of more than 100 VMs sample every five seconds, and are not restarted. They train no far forecasts, which would take up to ten minutes for each release. All hosts must have measured slots before the first request.
- The requests run in the order of the table, and the agents keep their caches. But ` + "`plan`, `capacity`, `report`, `explain`" + ` and a VM's page each go to another host, if there are enough. The explained VM has no step in the plan. Each page has a new web UI. Garbage is collected between the requests, so only a large one pays for a collection.
- "Asked host" is the CPU time without that of the other hosts' handlers. It includes the client and all garbage collection in the background.
- The plan is repeated after 30 seconds. In the smaller clusters, all weeks have moved on by then, and all far forecasts are new.
- A tab is the sum of a page's 60 updates in five minutes, without its first load. ` + "`open_tab_ratio`" + ` compares the dearest tab of each release.
- The other ratios are those of the part "large". ` + "`tenfold_growth`" + ` is the highest ratio of a command's CPU time there to that in "few-hosts" or "few-vms", apart from the plan.`

// figures are absent if their parts were not measured.
type figures struct {
	OpenTabRatio     float64 `json:"open_tab_ratio,omitempty"`
	CapacityRatio    float64 `json:"capacity_ratio,omitempty"`
	LargeReportRatio float64 `json:"large_report_ratio,omitempty"`
	PlanRatio        float64 `json:"plan_ratio,omitempty"`
	PlanBytesRatio   float64 `json:"plan_bytes_ratio,omitempty"`
	ExplainRatio     float64 `json:"explain_ratio,omitempty"`
	VMPageRatio      float64 `json:"vm_page_ratio,omitempty"`

	TenfoldGrowth  float64 `json:"tenfold_growth,omitempty"`
	GrowingCommand string  `json:"tenfold_growth_of,omitempty"`
	// PlanStepMS is by part. A plan without steps has none.
	PlanStepMS map[string]float64 `json:"plan_ms_per_step,omitempty"`
}

func showResults(page *report.Page, byPart map[string]*result) figures {
	f := figures{PlanStepMS: map[string]float64{}}

	for _, p := range parts {
		r := byPart[p.name]
		if r == nil {
			continue
		}

		const format = "%d hosts with %d VMs each and %d days of history, from seed %d."

		intro := fmt.Sprintf(format, r.Size.Hosts, r.Size.VMsPerHost, r.Size.Days, r.Seed)
		if plan := findCost(r.Current, probe.Plan); plan.PlanSteps > 0 {
			f.PlanStepMS[p.name] = divide(1000*plan.CPUSeconds, float64(plan.PlanSteps))
			intro += fmt.Sprintf(" The plan has %d steps of %.1f ms.", plan.PlanSteps, f.PlanStepMS[p.name])
		}

		page.ShowSection("Part "+p.name, intro, r.formatCosts())
	}

	page.AddSection("Method", "What is measured.", method)

	if tabs := byPart[tabsPart]; tabs != nil {
		f.OpenTabRatio = divide(findDearestTab(tabs.Current), findDearestTab(tabs.Reference))
	}

	if large := byPart[largePart]; large != nil {
		f.addRatios(large)
		f.addGrowth(large, byPart[fewHostsPart])
		f.addGrowth(large, byPart[fewVMsPart])
	}

	return f
}

func (f *figures) addRatios(large *result) {
	f.CapacityRatio = large.findRatio(probe.Capacity)
	f.LargeReportRatio = large.findRatio(probe.Report)
	f.PlanRatio = large.findRatio(probe.Plan)
	f.ExplainRatio = large.findRatio(probe.Explain)
	f.VMPageRatio = large.findRatio(probe.VMPage)

	own, other := findCost(large.Current, probe.Plan), findCost(large.Reference, probe.Plan)
	f.PlanBytesRatio = divide(float64(own.MeshBytes), float64(other.MeshBytes))
}

func (f *figures) addGrowth(large, tenth *result) {
	if tenth == nil {
		return
	}

	for _, name := range probe.Commands {
		growth := divide(findCost(large.Current, name).CPUSeconds, findCost(tenth.Current, name).CPUSeconds)
		if name != probe.Plan && growth > f.TenfoldGrowth {
			f.TenfoldGrowth, f.GrowingCommand = growth, name
		}
	}
}

// findCost returns the zero value for what was not measured.
func findCost(costs []probe.Cost, name string) (found probe.Cost) {
	if i := slices.IndexFunc(costs, func(c probe.Cost) bool { return c.Name == name }); i >= 0 {
		found = costs[i]
	}

	return found
}

func findDearestTab(costs []probe.Cost) (seconds float64) {
	for _, c := range costs {
		if strings.HasPrefix(c.Name, probe.TabPrefix) {
			seconds = max(seconds, c.CPUSeconds)
		}
	}

	return seconds
}

// divide returns 0 if the divisor was not measured.
func divide(own, other float64) float64 {
	if other == 0 {
		return 0
	}

	return math.Round(1000*own/other) / 1000
}

func (r *result) findRatio(name string) float64 {
	return divide(findCost(r.Current, name).CPUSeconds, findCost(r.Reference, name).CPUSeconds)
}

func (r *result) formatCosts() string {
	table := "| request | CPU ratio | CPU, ms | asked host, ms | allocated, MB | between hosts, kB | to the client, kB | output, kB |\n" +
		"| --- | --: | --: | --: | --: | --: | --: | --: |\n"

	for _, cost := range r.Current {
		cells, ratio := listCells(cost), ""

		if r.Reference != nil {
			ratio = fmt.Sprintf("%.2f", r.findRatio(cost.Name))
			for i, was := range listCells(findCost(r.Reference, cost.Name)) {
				cells[i] += " (" + was + ")"
			}
		}

		table += fmt.Sprintf("| `%s` | %s | %s |\n", cost.Name, ratio, strings.Join(cells, " | "))
	}

	return table
}

func listCells(c probe.Cost) []string {
	return strings.Fields(fmt.Sprintf("%.0f %.0f %d %d %d %d",
		1000*c.CPUSeconds, 1000*(c.CPUSeconds-c.PeerCPUSeconds),
		c.AllocatedBytes/1e6, c.MeshBytes/1e3, c.SocketBytes/1e3, c.OutputBytes/1e3))
}

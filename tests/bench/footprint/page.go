package main

import (
	"fmt"
	"math"
	"slices"

	"headroom/tests/bench/report"
)

const (
	summary = "How much CPU time and memory does headroom take from a host? Agents with the default settings, eBPF and peers watch VMs " +
		"on real libvirt and QEMU. CPU time is in percent of one core, minus that of a control without an agent. " +
		"The agent's share includes its helper processes. The observers take turns, and each agent starts without history shortly before its window. " +
		"The hosts are namespaces of one machine. The guests are emulated boot sectors with one disk and without a balloon driver."
	idleText   = "The guests are halted. `virsh domstats` runs once in a window of 15 seconds; the CPU time of virsh itself is not counted."
	callsText  = "Per idle VM and minute on the largest host, by libvirtd's own log, in one further window."
	activeText = "Each guest writes 4 KiB every three seconds. One more VM starts in each window of 30 seconds; its own QEMU is not counted. " +
		"Guests with heavy I/O are read more often, and are not measured here."
	memoryText = "One agent on a simulated hypervisor restarts with 90 days of history in its real database, answers a report on them, " +
		"trains its forecasters and runs for an hour of virtual time. The live heap is measured when the history's open chunks are largest. " +
		"All figures include the simulation, and the CPU time includes the start. " +
		"The writes include a compaction of the database, as if it were due every hour."
)

// figures are those of the largest host, except for IdleCPURatio and AnonymousMemoryRatio.
type figures struct {
	IdleCPUPercent       float64 `json:"idle_cpu_percent,omitempty"`
	IdleCPURatio         float64 `json:"idle_cpu_ratio,omitempty"`
	AnonymousMemoryRatio float64 `json:"anonymous_memory_ratio,omitempty"`
	IdleDomstatsRatio    float64 `json:"idle_domstats_ratio,omitempty"`
	ActiveCPUPercent     float64 `json:"active_cpu_percent,omitempty"`
	ActiveCPURatio       float64 `json:"active_cpu_ratio,omitempty"`
	Calls                float64 `json:"libvirt_calls_per_vm_minute,omitempty"`
	LiveHeapMiB          float64 `json:"live_heap_mib,omitempty"`
}

func showResults(page *report.Page, byPart map[string]*result) (f figures) {
	round := func(value float64) float64 { return math.Round(1000*value) / 1000 }
	idle, active, heap := byPart["idle"], byPart["active"], byPart["heap"]

	if release := byPart["release"]; release != nil {
		f.IdleCPURatio, f.AnonymousMemoryRatio = release.Pair.show(page)
	}

	if idle != nil {
		large := idle.Hosts[0]
		f.IdleCPUPercent = round(large.findCost(current).sum())
		f.IdleDomstatsRatio = round(f.IdleCPUPercent / large.findCost(domstats).sum())
		f.Calls = round(large.Series[current].Calls)
		page.ShowSection("Idle VMs", idleText, formatCosts(idle.Hosts, current, domstats))
		page.ShowSection("Calls", callsText, formatCalls(large))
	}

	if active != nil {
		large := active.Hosts[0]
		f.ActiveCPUPercent = round(large.findCost(current).sum())
		f.ActiveCPURatio = round(f.ActiveCPUPercent / large.findCost(reference).sum())
		page.ShowSection("Active VMs", activeText, formatCosts(active.Hosts[:1], current, reference))
	}

	if heap != nil {
		f.LiveHeapMiB = round(heap.Memory[0].LiveHeapMiB)
		page.ShowSection("With history", memoryText, formatMemory(heap.Memory))
	}
	return f
}

func formatMemory(hosts []memory) string {
	table := "| VMs | live heap, MiB | peak RSS, MiB | CPU | on disk, MB | written, GB a day |\n| --: | --: | --: | --: | --: | --: |\n"
	for _, h := range hosts {
		table += fmt.Sprintf("| %d | %.0f | %.0f | %.1f | %.0f | %.1f |\n", h.VMs, h.LiveHeapMiB, h.PeakRSSMiB, h.CPUPercent, h.DiskMB, h.WrittenGBDay)
	}
	return table
}

func (s *series) findMean() (mean usage) {
	for _, window := range s.Windows {
		mean = mean.addScaled(window, 1/float64(len(s.Windows)))
	}
	return mean
}

func (h hostResult) findCost(o observer) usage {
	return h.Series[o].findMean().addScaled(h.Series[control].findMean(), -1)
}

func formatCosts(hosts []hostResult, observers ...observer) string {
	table := "| VMs | observer | agent | libvirtd | QEMU | total | range of the rounds | control | agent's RSS, MiB |\n" +
		"| --: | --- | --: | --: | --: | --: | --: | --: | --: |\n"
	for _, h := range slices.Backward(hosts) {
		for _, o := range observers {
			var totals []float64
			for i, window := range h.Series[o].Windows {
				totals = append(totals, window.sum()-h.Series[control].Windows[i].sum())
			}

			cost := h.findCost(o)
			table += fmt.Sprintf("| %d | %s | %.2f | %.2f | %.2f | %.1f | %.1f to %.1f | %.1f | %.0f |\n", h.VMs, o, cost.Agent, cost.Libvirtd, cost.QEMU,
				cost.sum(), slices.Min(totals), slices.Max(totals), h.Series[control].findMean().sum(), h.Series[o].RSSMiB)
		}
	}
	return table
}

func formatCalls(h hostResult) string {
	table := "| observer | calls to libvirtd | commands to QEMU |\n| --- | --: | --: |\n"
	return table + fmt.Sprintf("| %s | %.1f | %.1f |\n", current, h.Series[current].Calls, h.Series[current].Commands)
}

package main

import (
	"fmt"
	"math"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/lab/wire"
)

const pageSummary = "How much migrations help a guest whose neighbours saturate a disk, an uplink or the host's memory. " +
	"Real agents, libvirt and QEMU run in the [lab](../../lab/README.md), with emulated CPUs. Each figure is from one run."

const latencySummary = "The victim's latency in ms, as median / 99th percentile. The ratio is that of the 99th percentiles, with / without migrations. " +
	"The control is alone on its host. In `disk_learning` the disk is saturated for the first time, so its limit is not known yet."

const explainSummary = "The start of `headroom explain`: for the victim without migrations, and for each migration's decision. " +
	"It is correct if it names the resource and a busy neighbour. Times count from the start of the window."

const signalsSummary = "What the kernel and libvirt report without migrations, over ten seconds of each phase."

var methodSummary = fmt.Sprintf("Two clusters of two hosts run each scenario at the same time, in the modes `auto` and `advise`. "+
	"Apart from addresses and paths, the only other settings are `disks=\"move\"` and, for memory, `memory_overcommit = %s`. "+
	"After %.0f quiet minutes, two neighbours of the victim become busy. From then on the victim times %d operations a second for %.0f minutes, "+
	"each from when it was due. Its clock would miss the downtime of its own migration. All hosts share the machine's CPUs, which raises the floor.",
	overcommit, quietTime.Minutes(), probesPerSecond, window.Minutes())

func formatMethod() string {
	ramp := fmt.Sprintf("from %.0f to %.0f %% of the capacity in %.0f minutes", 100*quietShare, 100*busyShare, rampTime.Minutes())
	return "| resource | host | each neighbour | victim | differences from hardware |\n| --- | --- | --- | --- | --- |\n" +
		formatRow(diskPart, fmt.Sprintf("a loop device of %d IOPS", diskIOPS), "random reads, "+ramp, "reads 4 KiB",
			fmt.Sprintf("Images have only %d MiB, and are kept out of the page cache. "+
				"A disk of ordinary size needs a much slower rise, or a forecast from its history, to be copied in time.", imageMiB)) +
		formatRow(networkPart, fmt.Sprintf("an uplink of %d Mbit/s", uplinkMbps), "outgoing TCP, "+ramp, "a TCP round trip",
			"The NIC is a mock: a shaped veth, with its speed added to sysfs. Its queue is a FIFO of 100 ms; fair queueing would protect this victim. "+
				"Migrations have their own link.") +
		formatRow(memoryPart, fmt.Sprintf("%d MiB, of which it uses %d; swap of %d reads/s", hostMiB, hostOwnMiB, swapIOPS),
			fmt.Sprintf("grows by %d MiB in %.0f minutes, and reads it at random", growthMiB, growthTime.Minutes()),
			fmt.Sprintf("reads %d random pages of %d MiB", wire.AccessPages, victimSetMiB),
			"The limits and the pressure are a cgroup's. Faster swap would harm the victim less.")
}

func fillPage(page *report.Page, experiments []*experiment, b *balloon) {
	var rounds []roundResult
	for _, e := range experiments {
		rounds = append(rounds, e.results...)
	}
	page.ShowSection("Figures", latencySummary, formatLatencies(rounds))
	page.ShowSection("Migrations and explanations", explainSummary, formatExplanations(rounds))
	var tables []string
	for _, e := range experiments {
		tables = append(tables, formatSignals(e.resource, e.signals, e.readings))
	}
	page.ShowSection("Signals", signalsSummary, strings.Join(tables, "\n"))
	if len(b.readings) > 0 {
		page.ShowSection("A ballooned guest", "The balloon leaves a guest less than its working set, so it swaps. Its definition has no statistics period.",
			formatSignals(balloonPart, balloonSignals, b.readings)+"\n`headroom explain` says: "+b.diagnosis+"\n")
	}
	page.AddSection("Method", methodSummary, formatMethod())
}

func formatRow(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func (l latencies) String() string {
	return fmt.Sprintf("%.1f / %.1f", l.percentileMS(50), l.percentileMS(99))
}

func formatLatencies(rounds []roundResult) string {
	table := "| figure | control | without migrations | with migrations | ratio |\n| --- | --: | --: | --: | --: |\n"
	for _, r := range rounds {
		table += formatRow(r.name+"_p99_ratio", r.control.String(), r.without.String(), r.with.String(), report.FormatRatio(r.ratio()))
	}
	return table
}

func formatExplanations(rounds []roundResult) string {
	table := "| round | migration | explanation | correct |\n| --- | --- | --- | --- |\n"
	verdict := map[bool]string{true: "yes", false: "no"}
	for _, r := range rounds {
		table += formatRow(r.name, "none (`advise`)", r.diagnosis.text, verdict[r.diagnosis.namesCause])
		for _, m := range r.migrations {
			table += formatRow(r.name, m.describe(), m.explanation.text, verdict[m.explanation.namesCause])
		}
	}
	return table
}

func (m *migration) describe() string {
	text := fmt.Sprintf("%s at %.0f s, purpose `%s`", m.VMName, m.after.Seconds(), m.Purpose)
	if m.Ended == nil {
		return text + ", unfinished"
	}
	return fmt.Sprintf("%s, %s after %.0f s", text, m.Outcome, m.Ended.Sub(m.Started).Seconds())
}

func formatSignals(title string, signals []signal, readings []reading) string {
	header := []string{title}
	for _, r := range readings {
		header = append(header, r.phase)
	}
	table := formatRow(header...) + "| --- |" + strings.Repeat(" --: |", len(readings)) + "\n"
	for _, s := range signals {
		cells := []string{s.title}
		for _, r := range readings {
			cells = append(cells, formatSignal(s.value(&r)))
		}
		table += formatRow(cells...)
	}
	return table
}

func formatSignal(value float64) string {
	switch {
	case math.IsNaN(value):
		return "-"
	case value < 10:
		return fmt.Sprintf("%.1f", value)
	}
	return fmt.Sprintf("%.0f", value)
}

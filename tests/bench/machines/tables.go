package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/tests/machines"
)

// section is the table of one part. It has a row for each release and variant that was measured.
type section struct {
	part, title, howToRead string
	columns                []column
}

// column shows a figure of the results. Without combine, it shows the median at each step of a migration.
type column struct {
	title, figure, format string
	combine               func(of []result, figure string) *float64
}

var sections = []section{
	{"install", "Install", "Time from `apt-get install ./headroom.deb` until `headroom status` has answered.",
		[]column{{"time, s", "s", "%.0f", medianFigure}}},
	{"steal", "Steal time",
		"A guest with one virtual CPU competes for a minute: on KVM with a process, on Xen with another guest. The guest measures its steal time. " +
			"headroom measures its run-queue wait, or polls Xen for the state of each virtual CPU 50 times a second.",
		[]column{{"guest, s", "guest_s", "%.2f", medianFigure}, {"headroom, s", "host_s", "%.2f", medianFigure},
			{"error, %", "error_percent", "%.2f", medianFigure}, {"a sample, µs per VM", "us_per_vm", "%.0f", medianFigure}}},
	{"migrations", "Migrations", "A KVM guest of 128 MiB or a PVH guest of 80 MiB migrates back and forth between two hosts of the same release. " +
		"headroom always encrypts, which costs an emulated processor far more than a real one. " +
		"On Xen, downtime is the time between the guest's last report from the source and its first from the destination; it reports four times a second. " +
		"An alarm is any error in the agents' journals. " +
		"A double run means that the guest ran on both hosts at once, which its numbered output reveals.",
		slices.Concat(outcomeColumns, []column{{"alarms", "alarms", "%.0f", sumFigures},
			{"median time, s", "s", "%.0f", medianFigure}, {"median downtime, ms", "downtime_ms", "%.0f", medianFigure}})},
	{"faults", "Faults", "Each row counts the migrations with one kind of fault. " +
		"The last of each kind strikes while the guest is stopped for its last pages, and any others are spread over the copy. " +
		"No VM may run twice or be lost, and no lease may leak. A VM that dies with its host does not count as lost.",
		slices.Concat(outcomeColumns, []column{{"leaked leases", "leaked", "%.0f", sumFigures},
			{"longest time with recovery, s", "s", "%.0f", largestFigure}})},
	{"memory-source", "Memory of the source", "`virsh` migrates a guest of 256 MiB, while the agents watch. " +
		"The guest is paused and has 128 MiB of random data; with a balloon of 128 MiB, it runs Linux. " +
		"A guest that has never run is allocated only what it occupies. With KSM, an equal neighbour stays behind, and the savings end with the copy. " +
		"Each cell has the MiB before the copy, the extreme during it, and the value 15 s afterwards. " +
		"The extreme is the lowest value for the guest's swap, KSM, and the available and usable memory. The agents are read less often than the kernel.",
		append(slices.Clone(memoryColumns), column{title: "KSM saves", figure: "merged"}, column{title: "neighbour's swap", figure: "neighbour_swap"})},
	{"memory-destination", "Memory of the destination", "The same migrations. The destination has neither KSM nor swap.", memoryColumns},
}

var memoryColumns = []column{{title: "QEMU's RSS", figure: "rss"}, {title: "QEMU's swap", figure: "swap"}, {title: "host's available", figure: "available"},
	{title: "headroom: RSS", figure: "agent_rss"}, {title: "headroom: allocated", figure: "agent_allocated"},
	{title: "headroom: usable", figure: "agent_usable"}}

var outcomeColumns = []column{{"migrations", "attempts", "%.0f", sumFigures}, {"completed", "moved", "%.0f", sumFigures},
	{"double runs", "double", "%.0f", sumFigures}, {"lost VMs", "lost", "%.0f", sumFigures}}

var releaseNames = map[machines.Release]string{machines.Bookworm: "Debian 12", machines.Trixie: "Debian 13", machines.BookwormXen: "Xen"}

// formatTable returns "" if the part was not measured.
func (s section) formatTable(all []result) string {
	rows := ""
	for _, release := range []machines.Release{machines.Bookworm, machines.Trixie, machines.BookwormXen} {
		groups := groupByVariant(selectResults(all, s.part, release))
		for _, variant := range slices.Sorted(maps.Keys(groups)) {
			name := strings.TrimSuffix(releaseNames[release]+", "+variant, ", ")
			rows += s.formatRow(name, groups[variant])
		}
	}
	if rows == "" {
		return ""
	}
	head := "| |"
	for _, c := range s.columns {
		head += " " + c.title + " |"
	}
	return head + "\n| --- |" + strings.Repeat(" --: |", len(s.columns)) + "\n" + rows
}

func (s section) formatRow(name string, of []result) string {
	row := "| " + name + " |"
	for _, c := range s.columns {
		row += c.formatCell(of) + " |"
	}
	return row + "\n"
}

func (c column) formatCell(of []result) string {
	if c.combine == nil {
		return " " + formatSteps(of, c.figure)
	}

	value := c.combine(of, c.figure)
	if value == nil {
		return ""
	}
	return fmt.Sprintf(" "+c.format, *value)
}

func formatSteps(of []result, figure string) string {
	texts := []string{"-", "-", "-"}
	for i, at := range []step{stepBefore, stepPeak, stepAfter} {
		if value := medianFigure(of, figure+string(at)); value != nil {
			texts[i] = fmt.Sprintf("%.0f", *value)
		}
	}
	return strings.Join(texts, " / ")
}

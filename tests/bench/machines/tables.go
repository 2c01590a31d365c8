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

// column shows a figure of the results.
type column struct {
	title, figure, format string
	combine               func(of []result, figure string) *float64
}

var sections = []section{
	{"install", "Install", "Time from `apt-get install ./headroom.deb` until `headroom status` has answered.",
		[]column{{"time, s", "s", "%.0f", medianFigure}}},
	{"sampler", "Sampling", "CPU time to read the counters of one of 100 idle VMs with 8 threads, " +
		"with the best sampling tier that the kernel supports. The ratio compares it with reading `/proc` files that are kept open.",
		[]column{{"µs per VM", "us_per_vm", "%.2f", medianFigure}, {"headroom / `/proc`", "ratio", "%.3f", medianFigure}}},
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
}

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
		if value := c.combine(of, c.figure); value != nil {
			row += fmt.Sprintf(" "+c.format, *value)
		}
		row += " |"
	}
	return row + "\n"
}

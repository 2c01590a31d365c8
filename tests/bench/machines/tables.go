package main

import (
	"fmt"
	"strings"

	"headroom/tests/machines"
)

// section is the table of one part. It has a row for each release that was measured.
type section struct {
	part, title, howToRead string
	columns                []column
}

// column shows a figure of the results: the median, or the sum.
type column struct {
	title, figure, format string
	sum                   bool
}

var sections = []section{
	{"install", "Install", "Time from `apt-get install ./headroom.deb` until `headroom status` has answered.",
		[]column{{"time, s", "s", "%.0f", false}}},
	{"sampler", "Sampling", "CPU time to read the counters of one of 100 idle VMs with 8 threads, " +
		"with the best sampling tier that the kernel supports. The ratio compares it with reading `/proc` files that are kept open.",
		[]column{{"µs per VM", "us_per_vm", "%.2f", false}, {"headroom / `/proc`", "ratio", "%.3f", false}}},
	{"steal", "Steal time",
		"A guest with one virtual CPU competes with another process for a minute. " +
			"The guest measures its steal time, and headroom measures its run-queue wait.",
		[]column{{"guest, s", "guest_s", "%.2f", false}, {"headroom, s", "host_s", "%.2f", false}, {"error, %", "error_percent", "%.2f", false}}},
	{"migrations", "Migrations", "A KVM guest of 128 MiB migrates back and forth between two hosts of the same release. " +
		"An alarm is any error in the agents' journals. " +
		"A double run means that the guest ran on both hosts at once, which its numbered output reveals.",
		[]column{{"migrations", "moved", "%.0f", true}, {"median time, s", "s", "%.0f", false}, {"median downtime, ms", "blackout_ms", "%.0f", false},
			{"alarms", "alarms", "%.0f", true}, {"double runs", "double", "%.0f", true}, {"lost VMs", "lost", "%.0f", true}}},
	{"agent", "The agent", "A whole agent with 100 VMs and the default settings: forecasts from three weeks of history, and another host in " +
		"the cluster. The hypervisor and its VMs are simulated on the machine above, in the same process, so the figures include the simulation.",
		[]column{{"% of a core", "cpu_percent", "%.1f", false}, {"memory, MiB", "mib", "%.0f", false}}},
}

var debian = map[machines.Release]string{machines.Bookworm: "Debian 12", machines.Trixie: "Debian 13"}

// formatTable returns "" if the part was not measured.
func (s section) formatTable(all []result) string {
	head, line := "| |", "| --- |"
	for _, c := range s.columns {
		head, line = head+" "+c.title+" |", line+" --: |"
	}
	rows := ""
	for _, release := range []machines.Release{machines.Bookworm, machines.Trixie, ""} {
		of := selectResults(all, s.part, release)
		if len(of) == 0 {
			continue
		}
		rows += strings.TrimRight("| "+debian[release]+" "+of[len(of)-1].Tier, " ") + " |"
		for _, c := range s.columns {
			value := medianFigure(of, c.figure)
			if c.sum {
				value = sumFigures(of, c.figure)
			}
			if value == nil {
				rows += " |"
				continue
			}
			rows += fmt.Sprintf(" "+c.format+" |", *value)
		}
		rows += "\n"
	}
	if rows == "" {
		return ""
	}
	return head + "\n" + line + "\n" + rows
}

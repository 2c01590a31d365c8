package main

import (
	"fmt"
	"slices"

	"headroom/tests/bench/report"
	"headroom/tests/machines"
)

// result is one measurement of a part.
type result struct {
	Part string `json:"part"`

	Tool       string  `json:"tool,omitempty"` // that migrated, one of tools
	Seconds    float64 `json:"s,omitempty"`
	DowntimeMS float64 `json:"blackout_ms,omitempty"`
	Alarms     int     `json:"alarms,omitempty"`
	Double     bool    `json:"double,omitempty"` // the guest worked on both hosts at once

	Fault   string  `json:"fault,omitempty"`
	DelayS  float64 `json:"delay_s,omitempty"` // of the fault, from the start of the migration
	Outcome string  `json:"outcome,omitempty"`
	Lost    bool    `json:"lost,omitempty"` // the guest worked on no host, though none that had it failed
	Leaked  int     `json:"leaked,omitempty"`

	GuestS   float64 `json:"guest_s,omitempty"` // waited, as the guest counts
	AgentS   float64 `json:"agent_s,omitempty"`
	SampleUS float64 `json:"sample_us,omitempty"` // for one VM
}

func (r result) waitErrorPercent() float64 {
	return 100 * max(r.AgentS/r.GuestS-1, 1-r.AgentS/r.GuestS)
}

// figures is the last line. What was not measured is null.
type figures struct {
	Migrations    int      `json:"migrations"`
	Faults        int      `json:"faults"`
	DoubleRuns    int      `json:"double_runs"`
	LostVMs       int      `json:"lost_vms"`
	LeakedLeases  int      `json:"leaked_leases"`
	Alarms        int      `json:"alarms"` // of undisturbed migrations
	WaitError     *float64 `json:"wait_error_percent"`
	SampleUS      *float64 `json:"sampler_us_per_vm"`
	DowntimeRatio *float64 `json:"blackout_ratio"`
	// EncryptedDowntimeRatio compares with virsh through SSH.
	EncryptedDowntimeRatio *float64 `json:"encrypted_blackout_ratio"`
}

func summarizeResults(all []result) figures {
	f := figures{
		Migrations: len(selectResults(all, "migrations", byHeadroom)), Faults: len(selectResults(all, "faults", "")),
		WaitError: medianOf(selectResults(all, "wait", ""), result.waitErrorPercent),
		SampleUS:  medianOf(selectResults(all, "wait", ""), func(r result) float64 { return r.SampleUS }),
	}
	for _, r := range all {
		if r.Tool != "" && r.Tool != byHeadroom {
			continue
		}
		f.DoubleRuns, f.LostVMs, f.LeakedLeases, f.Alarms = f.DoubleRuns+countTrue(r.Double),
			f.LostVMs+countTrue(r.Lost), f.LeakedLeases+r.Leaked, f.Alarms+r.Alarms
	}
	f.DowntimeRatio, f.EncryptedDowntimeRatio = compareDowntimes(all, byVirsh), compareDowntimes(all, byVirshSSH)
	return f
}

// compareDowntimes returns headroom's median blackout divided by that of another tool, or nil.
func compareDowntimes(all []result, other string) *float64 {
	downtime := func(r result) float64 { return r.DowntimeMS }
	ours, theirs := medianOf(selectResults(all, "migrations", byHeadroom), downtime), medianOf(selectResults(all, "migrations", other), downtime)
	if ours == nil || theirs == nil {
		return nil
	}
	ratio := *ours / *theirs
	return &ratio
}

func countTrue(b bool) int {
	if b {
		return 1
	}
	return 0
}

// selectResults returns the results of a part, for migrations those of one tool.
func selectResults(all []result, part, tool string) []result {
	return slices.DeleteFunc(slices.Clone(all), func(r result) bool { return r.Part != part || r.Tool != tool })
}

func medianOf(of []result, value func(result) float64) *float64 {
	var values []float64
	for _, r := range of {
		values = append(values, value(r))
	}
	return report.Median(values)
}

var sections = []struct {
	title, howToRead string
	formatTable      func([]result) string // "" if it was not measured
}{
	{"Migrations", "A PVH guest of 80 MiB migrates back and forth, with headroom and with `virsh migrate` alone. " +
		"headroom always encrypts, which costs an emulated processor far more than a real one, " +
		"so the last row shows `virsh` with encryption too. " +
		"The guest reports four times a second; " +
		"downtime is the time between its last report from the source and its first from the destination.", formatMigrations},
	{"Faults", "Each row counts the migrations with one kind of fault, injected at different points of the migration. " +
		"No VM may run twice or be lost, and no lease may leak. A VM that dies with its host does not count as lost.", formatFaults},
	{"Steal time", "A guest that wants half a CPU shares it with another for a minute. " +
		"The guest measures its steal time, and headroom polls Xen for the state of each virtual CPU 50 times a second. " +
		"The last column is the CPU time for one second of polling, on an emulated processor.", formatWait},
}

func formatMigrations(all []result) string {
	out := ""
	for _, tool := range tools {
		of := selectResults(all, "migrations", tool)
		if len(of) == 0 {
			continue
		}
		alarms, double := 0, 0
		for _, r := range of {
			alarms, double = alarms+r.Alarms, double+countTrue(r.Double)
		}
		out += fmt.Sprintf("| %s | %d | %.0f | %.0f | %d | %d |\n", tool, len(of), *medianOf(of, func(r result) float64 { return r.Seconds }),
			*medianOf(of, func(r result) float64 { return r.DowntimeMS }), alarms, double)
	}
	if out == "" {
		return ""
	}
	return "| | migrations | median time, s | median downtime, ms | alarms | double runs |\n| --- | --: | --: | --: | --: | --: |\n" + out
}

func formatFaults(all []result) string {
	out := ""
	for _, f := range machines.FaultNames() {
		var n, moved, double, lost, leaked int
		var slowest float64
		for _, r := range selectResults(all, "faults", "") {
			if r.Fault != f {
				continue
			}
			n, moved, double, lost, leaked = n+1, moved+countTrue(r.Outcome == "moved"), double+countTrue(r.Double), lost+countTrue(r.Lost), leaked+r.Leaked
			slowest = max(slowest, r.Seconds)
		}
		if n > 0 {
			out += fmt.Sprintf("| %s | %d | %d | %d | %d | %d | %.0f |\n", f, n, moved, double, lost, leaked, slowest)
		}
	}
	if out == "" {
		return ""
	}
	return "| | migrations | completed | double runs | lost VMs | leaked leases | longest recovery, s |\n" +
		"| --- | --: | --: | --: | --: | --: | --: |\n" + out
}

func formatWait(all []result) string {
	of := selectResults(all, "wait", "")
	if len(of) == 0 {
		return ""
	}
	out := "| guest, s | headroom, s | error, % | µs per VM |\n| --: | --: | --: | --: |\n"
	for _, r := range of {
		out += fmt.Sprintf("| %.2f | %.2f | %.2f | %.1f |\n", r.GuestS, r.AgentS, r.waitErrorPercent(), r.SampleUS)
	}
	return out
}

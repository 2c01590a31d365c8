package main

import (
	"slices"

	"headroom/tests/bench/report"
	"headroom/tests/machines"
)

// figures is the last line. What was not measured is null.
type figures struct {
	StealError *float64 `json:"steal_error_percent"`
	Install    *float64 `json:"install_to_status_s"`
	Migrations *float64 `json:"kvm_migrations"`
	Alarms     *float64 `json:"kvm_alarms"`
	DoubleRuns *float64 `json:"kvm_double_runs"`
	LostVMs    *float64 `json:"kvm_lost_vms"`
	xenFigures
}

// xenFigures are those of `make bench-xen`.
type xenFigures struct {
	XenMigrations *float64 `json:"migrations"`
	XenFaults     *float64 `json:"faults"`
	XenDoubleRuns *float64 `json:"double_runs"`
	XenLostVMs    *float64 `json:"lost_vms"`
	LeakedLeases  *float64 `json:"leaked_leases"`
	XenAlarms     *float64 `json:"alarms"` // of undisturbed migrations
	WaitError     *float64 `json:"wait_error_percent"`
	SampleUS      *float64 `json:"sampler_us_per_vm"`
	DowntimeRatio *float64 `json:"blackout_ratio"`
	// EncryptedDowntimeRatio compares with virsh through SSH.
	EncryptedDowntimeRatio *float64 `json:"encrypted_blackout_ratio"`
}

func summarizeXen(all []result) xenFigures {
	steal := selectResults(all, "steal", machines.BookwormXen)
	faults := selectResults(all, "faults", machines.BookwormXen)
	byTool := groupByVariant(selectResults(all, "migrations", machines.BookwormXen))
	undisturbed := byTool[byHeadroom]
	both := slices.Concat(undisturbed, faults)
	return xenFigures{
		XenMigrations: sumFigures(undisturbed, "moved"), XenAlarms: sumFigures(undisturbed, "alarms"),
		XenFaults: sumFigures(faults, "attempts"), LeakedLeases: sumFigures(faults, "leaked"),
		XenDoubleRuns: sumFigures(both, "double"), XenLostVMs: sumFigures(both, "lost"),
		WaitError: medianFigure(steal, "error_percent"), SampleUS: medianFigure(steal, "us_per_vm"),
		DowntimeRatio:          compareDowntimes(undisturbed, byTool[byVirsh]),
		EncryptedDowntimeRatio: compareDowntimes(undisturbed, byTool[byVirshSSH]),
	}
}

// compareDowntimes returns the ratio of the medians, or nil if one is missing.
func compareDowntimes(ours, theirs []result) *float64 {
	a, b := medianFigure(ours, "downtime_ms"), medianFigure(theirs, "downtime_ms")
	if a == nil || b == nil {
		return nil
	}
	return new(*a / *b)
}

func groupByVariant(all []result) map[string][]result {
	groups := map[string][]result{}
	for _, r := range all {
		groups[r.Variant] = append(groups[r.Variant], r)
	}
	return groups
}

// summarizeResults takes the worse of two releases where there is one figure for both.
func summarizeResults(all []result) figures {
	of := func(part string, r machines.Release) []result { return selectResults(all, part, r) }
	worse := func(part, figure string) *float64 {
		a, b := medianFigure(of(part, machines.Bookworm), figure), medianFigure(of(part, machines.Trixie), figure)
		if a == nil || b != nil && *b > *a {
			return b
		}
		return a
	}
	migrations := slices.Concat(of("migrations", machines.Bookworm), of("migrations", machines.Trixie))
	return figures{
		StealError: worse("steal", "error_percent"), Install: worse("install", "s"),
		Migrations: sumFigures(migrations, "moved"), Alarms: sumFigures(migrations, "alarms"),
		DoubleRuns: sumFigures(migrations, "double"), LostVMs: sumFigures(migrations, "lost"),
		xenFigures: summarizeXen(all),
	}
}

func selectResults(all []result, part string, release machines.Release) []result {
	var out []result
	for _, r := range all {
		if r.Part == part && r.Release == release {
			out = append(out, r)
		}
	}
	return out
}

func valuesOf(of []result, figure string) []float64 {
	var out []float64
	for _, r := range of {
		if v, ok := r.Figures[figure]; ok {
			out = append(out, v)
		}
	}
	return out
}

func medianFigure(of []result, figure string) *float64 { return report.Median(valuesOf(of, figure)) }

// sumFigures returns nil if there is no value.
func sumFigures(of []result, figure string) *float64 {
	values := valuesOf(of, figure)
	if len(values) == 0 {
		return nil
	}
	var total float64
	for _, v := range values {
		total += v
	}
	return &total
}

// largestFigure returns nil if there is no value.
func largestFigure(of []result, figure string) *float64 {
	values := valuesOf(of, figure)
	if len(values) == 0 {
		return nil
	}
	return new(slices.Max(values))
}

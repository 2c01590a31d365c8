package main

import (
	"headroom/tests/bench/report"
	"headroom/tests/machines"
)

// figures is the last line. What was not measured is null.
type figures struct {
	Tier12       *string  `json:"debian12_tier"`
	Hot12        *float64 `json:"debian12_hot_us_per_vm"`
	Ratio12      *float64 `json:"debian12_kept_open_ratio"`
	Tier13       *string  `json:"debian13_tier"`
	Hot13        *float64 `json:"debian13_hot_us_per_vm"`
	Ratio13      *float64 `json:"debian13_kept_open_ratio"`
	StealError   *float64 `json:"steal_error_percent"`
	Install      *float64 `json:"install_to_status_s"`
	Migrations   *float64 `json:"kvm_migrations"`
	Alarms       *float64 `json:"kvm_alarms"`
	DoubleRuns   *float64 `json:"kvm_double_runs"`
	LostVMs      *float64 `json:"kvm_lost_vms"`
	AgentPercent *float64 `json:"agent_cpu_percent_100vm"`
	AgentMiB     *float64 `json:"agent_mib_100vm"`
}

// summarizeResults takes the worse of two releases where there is one figure for both.
func summarizeResults(all []result) figures {
	of := func(part string, r machines.Release) []result { return selectResults(all, part, r) }
	sampler12, sampler13 := of("sampler", machines.Bookworm), of("sampler", machines.Trixie)
	worse := func(part, figure string) *float64 {
		a, b := medianFigure(of(part, machines.Bookworm), figure), medianFigure(of(part, machines.Trixie), figure)
		if a == nil || b != nil && *b > *a {
			return b
		}
		return a
	}
	var migrations []result
	for _, r := range all {
		if r.Part == "migrations" {
			migrations = append(migrations, r)
		}
	}
	agent := of("agent", "")
	return figures{
		Tier12: lastTier(sampler12), Hot12: medianFigure(sampler12, "us_per_vm"), Ratio12: medianFigure(sampler12, "ratio"),
		Tier13: lastTier(sampler13), Hot13: medianFigure(sampler13, "us_per_vm"), Ratio13: medianFigure(sampler13, "ratio"),
		StealError: worse("steal", "error_percent"), Install: worse("install", "s"),
		Migrations: sumFigures(migrations, "moved"), Alarms: sumFigures(migrations, "alarms"),
		DoubleRuns: sumFigures(migrations, "double"), LostVMs: sumFigures(migrations, "lost"),
		AgentPercent: medianFigure(agent, "cpu_percent"), AgentMiB: medianFigure(agent, "mib"),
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

func lastTier(of []result) *string {
	if len(of) == 0 {
		return nil
	}
	return &of[len(of)-1].Tier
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

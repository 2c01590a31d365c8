package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/cmd/headroom/traces"
	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/sites"
)

// This file compares what the product says with the ground truth.

const (
	incidentsPart = "incidents"
	// minJudgedBenefit is the benefit above which the report of a site counts, in core-seconds.
	minJudgedBenefit = 3600
)

// answerFigures are part of the last line.
type answerFigures struct {
	ReportError *float64 `json:"report_error_factor"`
	CauseFound  *float64 `json:"cause_found_percent"`
	FalseBlame  *float64 `json:"false_blame_percent"`
}

// askBenefit returns the saving that the report states for the whole replay, in core-seconds.
func askBenefit(h *sites.Host) float64 {
	r := sites.Ask[api.ClusterReport](h, "GET /cluster/report", nil)
	return cmp.Or(r.Assessment.Benefit, &api.Benefit{}).SavedCS
}

func (f *answerFigures) judgeReports(page *report.Page, results []*result) {
	var table strings.Builder
	table.WriteString("| site | true | reported | error factor |\n| --- | --: | --: | --: |\n")
	for _, r := range results {
		truth := r.judgeMigrations(nil).Lost - r.agents.Lost
		if max(truth, r.reportedBenefit) <= minJudgedBenefit {
			continue
		}
		factor := max(truth, r.reportedBenefit) / max(1, min(truth, r.reportedBenefit))
		if f.ReportError == nil || factor > *f.ReportError {
			f.ReportError = &factor
		}
		fmt.Fprintf(&table, "| %s | %.1f | %.1f | %.2f |\n", r.name, truth/3600, r.reportedBenefit/3600, factor)
	}
	if f.ReportError != nil {
		page.ShowSection("The report's benefit", "Core-hours saved, at the sites where either figure exceeds one. "+
			"The report includes the first 30 minutes, and the truth does not.", table.String())
	}
}

// drawIncidentSources returns the sites whose VMs the incidents use: the first one of each trace.
func (o *options) drawIncidentSources() (sources []*site, err error) {
	for _, r := range recipes {
		if slices.ContainsFunc(sources, func(s *site) bool { return s.trace == r.trace }) {
			continue
		}
		trace, err := traces.ReadToCompare(filepath.Join(o.traces, r.trace), nil, 1)
		if err != nil {
			return nil, err
		}
		s, err := drawSite(r, trace)
		if err != nil {
			return nil, fmt.Errorf("site %s: %w", r.name, err)
		}
		sources = append(sources, s)
	}
	return sources, nil
}

func (o *options) measureIncidents(ctx context.Context, page *report.Page, f *answerFigures) error {
	sources, err := o.drawIncidentSources()
	if err != nil {
		return err
	}
	var incidents []*incident
	passed := runner.RunTest(incidentsPart, func(t *testing.T) {
		for n := range incidentsPerKind * len(incidentKinds) {
			in, err := drawIncident(sources, incidentKinds[n%len(incidentKinds)], firstIncidentSeed+uint64(n))
			if err = cmp.Or(err, ctx.Err()); err != nil {
				t.Fatal(err)
			}
			in.playIncident(t)
			incidents = append(incidents, in)
			if o.explain && (!in.isCauseFound() || in.countFalseBlames() > 0) {
				found, _ := json.Marshal([][]api.Incident{in.quiet.Incidents, in.answer.Incidents}) // it was JSON before
				fmt.Printf("%s of %s by %q, seconds %d to %d: %s\n", in.kind, in.VMs[in.victim].ID, in.nameCulprit(), in.start, in.end, found)
			}
		}
	})
	if !passed {
		return errors.New("an incident was not played to its end")
	}
	f.judgeIncidents(page, incidents)
	return nil
}

func (in *incident) nameCulprit() string {
	if in.culprit < 0 {
		return ""
	}
	return in.VMs[in.culprit].ID
}

func listBlamed(incidents []api.Incident) (vms []string) {
	for _, i := range incidents {
		for _, n := range i.Consumers {
			if n.IsCause {
				vms = append(vms, n.VM)
			}
		}
	}
	return vms
}

// isCauseFound reports whether the first finding has the right kind, and names the noisy neighbour if there is one.
func (in *incident) isCauseFound() bool {
	found := in.answer.Incidents
	return len(found) > 0 && found[0].Cause == in.kind && (in.culprit < 0 || slices.Contains(listBlamed(found[:1]), in.nameCulprit()))
}

// countFalseBlames returns how many of the two answers name an innocent VM in any finding.
func (in *incident) countFalseBlames() (count int) {
	if len(listBlamed(in.quiet.Incidents)) > 0 {
		count++
	}
	if slices.ContainsFunc(listBlamed(in.answer.Incidents), func(vm string) bool { return vm != in.nameCulprit() }) {
		count++
	}
	return count
}

const incidentMethod = "Each incident has a host with 7 random VMs of a site, with their bursts, at up to 85 % mean load. " +
	"For 5 to 30 minutes a neighbour or the victim fills its vCPUs, or the host uses 30 to 80 % of its cores; or the victim is migrated. " +
	"The victim of an overload truly loses at least 10 % of its work. `explain --at` is asked about a random time of the incident, " +
	"and about the quiet half hour before it, from history in steps of five minutes. The cause is found if the first finding has it. " +
	"An answer blames falsely if any finding names another VM."

func (f *answerFigures) judgeIncidents(page *report.Page, incidents []*incident) {
	found, blamed := map[api.IncidentCause]int{}, map[api.IncidentCause]int{}
	for _, in := range incidents {
		if in.isCauseFound() {
			found[in.kind]++
		}
		blamed[in.kind] += in.countFalseBlames()
	}
	var table strings.Builder
	table.WriteString("| cause | found | answers that blame an innocent VM |\n| --- | --: | --: |\n")
	var allFound, allBlamed int
	for _, kind := range incidentKinds {
		fmt.Fprintf(&table, "| %s | %d of %d | %d of %d |\n", kind, found[kind], incidentsPerKind, blamed[kind], 2*incidentsPerKind)
		allFound += found[kind]
		allBlamed += blamed[kind]
	}
	f.CauseFound = new(100 * float64(allFound) / float64(len(incidents)))
	f.FalseBlame = new(100 * float64(allBlamed) / float64(2*len(incidents)))
	fmt.Fprintf(&table, "| all | %.0f %% | %.1f %% |\n", *f.CauseFound, *f.FalseBlame)
	page.ShowSection("Why was a VM slow?", incidentMethod, table.String())
}

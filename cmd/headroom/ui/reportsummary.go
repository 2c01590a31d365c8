package ui

import (
	"cmp"
	"slices"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/cmd/headroom/internal/text/historytext"
)

const summaryBars = 5

// reportSummary has what the first page of a report adds to its findings. It is for managers, and has no commands.
type reportSummary struct {
	Failover     string
	MissingHosts int
	Waits        []barChart
	Failures     barChart
	Runway       runwayView
}

type barChart struct {
	Title string
	Bars  []gauge
}

func newReportSummary(r *api.ClusterReport, capacity *api.Capacity) reportSummary {
	s := reportSummary{Failover: "N+1 unknown: the capacity could not be checked.", Runway: newRunwayView(capacity), Failures: drawFailures(capacity.Hosts)}
	if len(capacity.Hosts) > 0 {
		s.Failover = capacity.Summary()
	}
	for _, h := range r.Hosts {
		if h.Report == nil {
			s.MissingHosts++
		}
	}
	if a := r.Assessment; a != nil {
		s.Waits = []barChart{drawBenefit(a.Benefit, "the migrations"), drawBenefit(a.PlanBenefit, "the plan")}
	}
	return s
}

// drawBenefit has no bars if the difference is negligible.
func drawBenefit(b *api.Benefit, change string) barChart {
	if !historytext.IsClear(b) {
		return barChart{}
	}
	newBar := func(name string, wait float64) gauge {
		return gauge{Name: name, Text: display.CoreTime(wait), Percent: tenth(100 * wait / max(b.WithoutCS, b.WithCS))}
	}
	return barChart{"Estimated CPU wait", []gauge{newBar("without "+change, b.WithoutCS), newBar("with "+change, b.WithCS)}}
}

// drawFailures shows the hosts whose failure would be worst.
func drawFailures(losses []api.Loss) barChart {
	chart := barChart{Title: "Load on the remaining hosts, in the worst failures"}
	for _, l := range losses {
		bar := gauge{Name: "without " + l.Name, IsContended: !l.Fits}
		switch {
		case l.HasTimedOut:
			continue
		case !l.Fits:
			bar.Percent, bar.Text = 100, "not all VMs fit"
		case l.Share == nil:
			continue
		default:
			bar.setShare(*l.Share)
			bar.Text += " of " + l.Scarcest
		}
		chart.Bars = append(chart.Bars, bar)
	}
	slices.SortStableFunc(chart.Bars, func(a, b gauge) int { return cmp.Compare(b.Percent, a.Percent) })
	chart.Bars = chart.Bars[:min(summaryBars, len(chart.Bars))]
	return chart
}

package ui

import (
	"context"
	"slices"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/historytext"
	"headroom/cmd/headroom/internal/top"
)

// RunTerminal shows the cluster in this terminal until the user quits or ctx ends, as `headroom top` does.
// With readOnly it gives no orders.
//
// Deprecated: run `headroom top`.
func RunTerminal(ctx context.Context, client *api.Client, readOnly bool) error {
	return top.Run(ctx, client, readOnly)
}

// ReportStory tells a report in words.
type ReportStory struct {
	Title    string
	Findings []string
	Hosts    []ReportedHost
	Moves    []ReportedMove // the latest of all hosts, newest first
	// Unknown is what the report cannot know.
	Unknown []string
}

// ReportedHost is one host that answered.
type ReportedHost struct {
	Name string
	api.Report
}

// ReportedMove is one move from a host, with its result in words.
type ReportedMove struct {
	From string
	api.ReportedMove
	Text string
}

// NewReportStory returns the sentences of a report. At most so many moves are listed.
func NewReportStory(r *api.ClusterReport, migrations int) ReportStory {
	report := historytext.NewReport(r, migrations)
	s := ReportStory{Title: report.Title, Unknown: slices.Concat(report.Notes, report.Limits),
		Findings: slices.Concat(report.Benefit, report.Risks, report.ListSteps(), report.Findings)}
	for _, h := range r.Hosts {
		if h.Report == nil {
			continue
		}
		s.Hosts = append(s.Hosts, ReportedHost{h.Name, *h.Report})
		for _, m := range h.Report.Moves {
			s.Moves = append(s.Moves, ReportedMove{h.Name, m, m.Result})
		}
	}
	slices.SortStableFunc(s.Moves, func(a, b ReportedMove) int { return b.At.Compare(a.At) })
	s.Moves = s.Moves[:min(migrations, len(s.Moves))]
	return s
}

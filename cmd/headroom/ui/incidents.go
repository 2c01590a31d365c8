package ui

import (
	"context"
	"net/http"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

// incidentPeriod is how far a list of incidents looks back.
type incidentPeriod struct {
	choice
	back time.Duration
}

var (
	lastWeek  = incidentPeriod{choice{"7d", "7 days"}, api.IncidentAge}
	lastMonth = incidentPeriod{choice{"30d", "30 days"}, 30 * units.Day}
)

// chooseIncidentPeriod returns a month for an assessment, which has no later occasion to show an incident.
func (s *Server) chooseIncidentPeriod() incidentPeriod {
	if s.assessment != nil {
		return lastMonth
	}
	return lastWeek
}

// incidentView is a list of incidents on any page.
type incidentView struct {
	// IsUnknown is true if the platform records nothing from which incidents could be found.
	IsUnknown bool
	Summary   string
	Lines     []incidentLine
	Failures  display.Table
	// More counts those that are not among the Lines.
	More    int
	Missing []string
	Gap     gap
	list    api.IncidentList
}

type incidentLine struct {
	When, Text, Link string
	// Response is empty without agents.
	Response, ResponseLink string
	IsOngoing              bool
}

// incidentLink leads to the diagnosis of an incident.
func incidentLink(row display.Subject) string {
	const margin = 10 * time.Minute
	from := row.Period.From.Add(-margin)
	length := min(row.Period.To.Sub(from)+margin, api.MaxDiagnosis/2)
	return diagnosisLink(row.VM, from, from.Add(length))
}

// awaitIncidents takes the name of the guest that the answer is about, or "". It shows at most so many lines.
func (s *Server) awaitIncidents(ctx context.Context, a *answer[api.IncidentList], guest string, period incidentPeriod, lines int) incidentView {
	list, err := a.await(ctx)
	if err != nil {
		return incidentView{Gap: newGap("The list of incidents", err)}
	}

	if s.assessment != nil { // one reading does not tell when an outage began; the missing host is named instead
		list.Failures = nil
	}

	v := incidentView{Summary: display.SummariseIncidents(&list, guest, "in the last "+period.Text), list: list,
		Missing: display.DescribeMissing(list.Missing)}
	if s.assessment != nil && !s.assessment.Findings.HasPressure() {
		v.Summary = s.assessment.Findings.FindUnknown(api.SubjectPressure)
		v.IsUnknown = true
	} else if s.assessment != nil && guest != "" && len(list.Incidents) == 0 {
		v.Summary += " Only the times count in which its present node was full."
	}

	v.Failures = display.TabulateFailureIncidents(list.Failures)
	shown := list.Incidents[:min(lines, len(list.Incidents))]
	v.More = len(list.Incidents) - len(shown)
	for i := range shown {
		incident := &shown[i]
		line := incidentLine{When: incident.From.Local().Format(readingTime), Text: verdict.DescribeIncidentOf(incident, guest),
			Link: incidentLink(display.AboutIncident(incident, guest)), IsOngoing: incident.IsOngoing}
		if s.assessment == nil {
			line.Response = "No migration was made or advised."
		}

		if len(incident.Responses) > 0 {
			line.Response = "headroom " + verdict.DescribeResponses(incident) + "."
			if first := incident.Responses[0]; first.DecisionID != "" {
				line.ResponseLink = decisionLink(first.From, first.DecisionID)
			}
		}
		v.Lines = append(v.Lines, line)
	}
	return v
}

// incidentsBody is the page of all incidents.
type incidentsBody struct {
	incidentView
	Tabs   []tab
	Table  display.Table
	Pager  pager
	Method string
}

func (s *Server) showIncidents(r *http.Request) (page, error) {
	c, err := s.loadCluster(r.Context())
	if err != nil {
		return page{}, err
	}

	query, period := r.URL.Query(), s.chooseIncidentPeriod()
	for _, p := range []incidentPeriod{lastWeek, lastMonth} {
		if query.Get("last") == p.Value {
			period = p
		}
	}

	body := incidentsBody{incidentView: s.awaitIncidents(r.Context(), s.askIncidents("", period.back), "", period, 0)}
	for _, p := range []incidentPeriod{lastWeek, lastMonth} {
		body.Tabs = append(body.Tabs, tab{link{p.Text, "?last=" + p.Value}, p == period})
	}

	var shown []api.ClusterIncident
	shown, body.Pager = cutPage(body.list.Incidents, query)
	body.Table = display.TabulateIncidents(shown, "", display.GapsInVerdict)
	body.Method = "An incident is a period in which guests lost 5 % of their time or more, in steps of five minutes. " +
		"A guest at its own limit does not count."

	if s.assessment != nil {
		body.Table, body.Method = body.Table.WithoutColumns("Response"), s.assessment.Findings.PressureLimits
	}
	return page{name: "incidents", Title: "Incidents", Frame: s.newFrame(c, "incidents"), Body: body}, nil
}

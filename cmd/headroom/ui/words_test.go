package ui

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

func TestPeriodWithOnlyAnEndIsTheDayBefore(t *testing.T) {
	end := time.Date(2026, time.March, 3, 12, 0, 0, 0, time.UTC)

	p, err := readPeriod(url.Values{"from": {""}, "to": {end.Format(time.RFC3339)}})
	if err != nil || !p.To.Equal(end) || p.To.Sub(p.From) != 24*time.Hour {
		t.Errorf("the period is %v: %v", p, err)
	}
}

func TestLanesShowEachMigrationOfADrain(t *testing.T) {
	now := time.Now()
	source := &api.Overview{}

	for i := range 7 {
		started := now.Add(-time.Minute + time.Duration(i)*time.Second)
		source.Migrations = append(
			source.Migrations,
			api.Migration{To: "hv2", Started: started, Ended: &now, Outcome: "moved"},
		)
	}

	hosts := []display.Host{
		{ClusterHost: api.ClusterHost{Name: "hv1", Overview: source}},
		{ClusterHost: api.ClusterHost{Name: "hv2"}},
	}

	for _, l := range []layout{wideLanes, narrowLanes} {
		chart := newLaneChart(l, hosts, api.Period{From: now.Add(-time.Hour), To: now}, now)
		if len(chart.Arrows) != len(source.Migrations) {
			t.Errorf("a chart of width %g has %d arrows", l.width, len(chart.Arrows))
		}
	}
}

func newAssessedServer(t *testing.T, result *api.AssessResult) *Server {
	t.Helper()

	s, _, err := NewForAssessment(Options{Logger: slog.New(slog.DiscardHandler), IsShared: true}, result)
	if err != nil {
		t.Fatal(err)
	}

	return s
}

func TestAssessmentDoesNotRefresh(t *testing.T) {
	reply := httptest.NewRecorder()
	newAssessedServer(
		t,
		&api.AssessResult{},
	).Handler().
		ServeHTTP(reply, httptest.NewRequest(http.MethodGet, "/none", nil))

	if page := reply.Body.String(); !strings.Contains(page, " data-static>") || strings.Contains(page, "http-equiv") {
		t.Errorf("the page refreshes:\n%s", page)
	}
}

func TestAssessmentInventsNoOutageAndNeedsNoAgents(t *testing.T) {
	unknown := api.AssessUnknown{Subject: api.SubjectStorage, Text: "The disks are unknown."}
	s := newAssessedServer(t, &api.AssessResult{Findings: api.AssessFindings{Unknowns: []api.AssessUnknown{unknown}}})
	failures := []api.HostFailure{
		{Host: "pve3", Since: time.Now(), Guests: []api.GuestFate{{Name: "web", State: api.GuestDown}}},
	}

	if text := s.describeLostGuest(
		&api.Cluster{Failures: failures},
		"web",
	); !strings.HasPrefix(
		text,
		"web is on pve3",
	) {
		t.Errorf("the guest's page says %q", text)
	}

	list := &answer[api.IncidentList]{done: make(chan struct{}), value: api.IncidentList{Failures: failures}}
	close(list.done)

	if view := s.awaitIncidents(t.Context(), list, "", lastMonth, 1); len(view.Failures.Rows) > 0 {
		t.Errorf("the incidents have the failures %v", view.Failures.Rows)
	}

	if notes := s.listPlanUnknowns(); len(notes) != 1 {
		t.Errorf("the plan has the notes %q", notes)
	}
}

package sites

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

func describeSegments(t api.Timeline) string {
	var parts []string
	for _, s := range t.Segments {
		parts = append(parts, cmp.Or(s.Host, string(s.Origin)))
	}
	return strings.Join(parts, " ")
}

func TestTimelineContinuesAcrossImportsAndMigrations(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		from := time.Now().Add(-20 * time.Minute)
		hv1, hv2 := s.AddHost(newHost("hv1", newVM("web", 4, 2))), s.AddHost(newHost("hv2"))
		time.Sleep(11 * time.Minute)
		Ask[api.ImportReply](hv1, "POST /vms/web/history", api.ImportedHistory{Signal: "cpu_used", From: from, Means: []*float64{new(1.0)}})
		Ask[api.MigrateReply](hv1, "POST /vms/web/migrate", api.MigrateRequest{To: "hv2"})
		time.Sleep(11 * time.Minute)
		got := hv2.AskTimeline("web", from)
		if describeSegments(got) != "imported none hv1 hv2" || len(got.Migrations) != 1 || math.Abs(got.Series[0].Mean[6]-2) > 0.1 {
			s.T.Errorf("%+v", got)
		}
		hv1.StopAgent()
		got = hv2.AskTimeline("web", from)
		if describeSegments(got) != "imported none imported hv2" || len(got.Migrations) != 1 || len(got.Missing) != 1 {
			s.T.Errorf("without its first host: %+v", got)
		}
	})
}

func TestNoisyNeighbourIsNamedAndAppliedAdviceCounts(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		began, noisy := time.Now(), newVM("noisy", 4, 0)
		noisy.Demand = func(age time.Duration) float64 { return min(7, max(0.5, (age-30*time.Minute).Seconds())) }
		hv1 := s.AddHost(newHost("hv1", newVM("web", 4, 6.3).pinned(), newVM("busy", 4, 6.3).pinned(), noisy))
		hv2 := s.AddHost(newHost("hv2", newVM("other", 12, 5).pinned()))
		time.Sleep(45 * time.Minute)
		if quiet := hv2.AskDiagnosis("web", began, began.Add(25*time.Minute)); len(quiet.Incidents) > 0 || len(quiet.Hosts) != 1 {
			s.T.Errorf("before the incident: %+v", quiet)
		}
		d := hv2.AskDiagnosis("web", began.Add(25*time.Minute), time.Now())
		if len(d.Incidents) != 1 || d.Incidents[0].Cause != api.IncidentNeighbour || len(d.Hosts[0].Decisions) == 0 {
			s.T.Fatalf("%+v", d)
		}
		if c := d.Incidents[0].Consumers; c[0].Name != "noisy" || c[1].IsCause {
			s.T.Errorf("consumers: %+v", c)
		}
		a := Ask[api.ClusterReport](hv2, "GET /cluster/report", nil).Assessment
		if len(a.Advice) == 0 || a.Advice[0].State != api.AdviceStanding || a.Benefit != nil || a.Trend != nil || a.SizedVMs > 0 {
			s.T.Fatalf("before the advice is applied: %+v", a)
		}

		Ask[api.AnswerReply](hv1, "POST /decisions/noisy/approve", nil)
		time.Sleep(30 * time.Minute)
		a = Ask[api.ClusterReport](hv2, "GET /cluster/report", nil).Assessment
		if len(a.Migrations) != 1 || a.Migrations[0].Purpose != "contention" || a.Advice[0].State != api.AdviceApplied || a.Benefit == nil {
			s.T.Fatalf("afterwards: %+v", a)
		}
		if truth := (2*6.3 + 7 - 16) * 1800; math.Abs(a.Benefit.SavedCS/truth-1) > 0.1 {
			s.T.Errorf("benefit %+v, want about %.0f core-seconds", a.Benefit, truth)
		}
	})
}

func TestSizingRespectsAPeakBeforeTheReportedPeriod(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		h := s.AddHost(newHost("hv1", newVM("idle", 4, 0.1)))
		time.Sleep(time.Minute)
		importCPU := func(daysAgo, steps int, cores float64) (oversized int) {
			history := api.ImportedHistory{Signal: "cpu_used", From: time.Now().AddDate(0, 0, -daysAgo), Means: slices.Repeat([]*float64{&cores}, steps)}
			Ask[api.ImportReply](h, "POST /vms/idle/history", history)
			return len(Ask[api.ClusterReport](h, "GET /cluster/report", nil).Assessment.Oversized)
		}
		if importCPU(8, 8*288, 0.1) != 1 {
			s.T.Error("a VM that was idle for eight days is not oversized")
		}
		if importCPU(40, 1, 7) != 0 {
			s.T.Error("its peak of 40 days ago is ignored")
		}
	})
}

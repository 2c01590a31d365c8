package sites

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

// beginEvening has three hosts of 128 GiB. hv1 has rds0, which takes 96 GiB by day and has just been shut down.
// hv2 and hv3 run one VM each.
func (s *Site) beginEvening(secondGiB, thirdGiB float64) (first *Host) {
	first = s.addHostWith(32, 128, likeVMs{"rds", 1, 8, 96, 10, loadBetween(7, 19, 1)})
	s.addHostWith(32, 128, likeVMs{"web", 1, 2, secondGiB, 0, loadAlways(0.2)})
	s.addHostWith(32, 128, likeVMs{"app", 1, 2, thirdGiB, 0, loadAlways(0.2)})
	s.startAllAgents()
	s.Pass(3 * time.Minute)
	first.shutDownVMs("rds")
	s.Pass(3 * time.Minute)

	return first
}

// expectPlaces compares the hosts that keep memory for a guest that is off.
func (s *Site) expectPlaces(want string) {
	s.T.Helper()

	var hosts []string
	for _, place := range Ask[api.Reservations](s.Hosts[0], "GET /reservations", nil).Items {
		hosts = append(hosts, place.Host)
	}

	if got := strings.Join(hosts, " "); got != want {
		s.T.Errorf("memory is reserved on %q, want %q", got, want)
	}
}

func (h *Host) migrateOffline(vm string, r api.MigrateRequest) error {
	r.Offline = true
	_, err := Try[api.MigrateReply](h, "POST /vms/"+vm+"/migrate", r)

	return err
}

func TestOfflineDrainKeepsTheMemoryOfAGuestThatIsOff(t *testing.T) {
	runSiteFrom(t, "advise", "01-11 18:57", func(s *Site) {
		first := s.beginEvening(64, 64)

		for query, fits := range map[string]bool{
			"for_s=3600":                  true,
			"for_s=86400":                 false,
			"for_s=86400&overcommit=true": true,
		} {
			if plan := first.AskDryRun("offline=true&" + query); (plan.Moves[0].To != "") != fits {
				t.Errorf("a drain with %s says %s", query, formatJSON(plan.Moves))
			}
		}

		Ask[api.Drain](first, "PUT /drain", api.DrainRequest{Offline: true})
		s.Pass(2 * time.Minute)
		Ask[api.Drain](first, "DELETE /drain", nil)
		s.Pass(time.Minute)

		away := s.Locate("rds0")
		s.expectPlaces(away)

		if c := Ask[api.Capacity](first, "GET /capacity", nil); away == "hv1" || c.Fits {
			t.Errorf("rds0 is on %s: %s", away, c.Summary())
		}

		if err := s.FindHost(away).migrateOffline("rds0", api.MigrateRequest{To: "hv1"}); err != nil {
			t.Fatal(err)
		}

		s.Pass(time.Minute)
		s.expectPlaces("hv1")
	})
}

func TestOfflineMigrationMustFitTheUsualHours(t *testing.T) {
	runSiteFrom(t, "advise", "01-11 18:57", func(s *Site) {
		first := s.beginEvening(64, 16)
		second, third := s.Hosts[1], s.Hosts[2]

		err := first.migrateOffline("rds0", api.MigrateRequest{To: "hv2"})
		if err == nil ||
			!strings.Contains(err.Error(), "needs 96 GiB of memory when it usually runs, on Wednesday at 07:00") {
			t.Fatalf("a migration to a full host: %v", err)
		}

		if err := first.migrateOffline("rds0", api.MigrateRequest{To: "hv3"}); err != nil {
			t.Fatal(err)
		}

		for range 40 { // once it has its lease, its memory is never free
			time.Sleep(500 * time.Millisecond)

			_, err := Try[api.MigrateReply](second, "POST /vms/web0/migrate", api.MigrateRequest{To: "hv3"})
			if err == nil {
				t.Fatal("web0 takes the memory of rds0")
			}
		}

		third.StopAgent()
		third.StartAgent()
		s.Pass(3 * time.Minute)
		s.expectPlaces("hv3")

		if err := third.migrateOffline("rds0", api.MigrateRequest{To: "hv2", Overcommit: true}); err != nil {
			t.Fatal(err)
		}

		s.Pass(time.Minute)
		s.expectPlaces("hv2")

		Ask[api.Reservation](second, "DELETE /reservations/rds0", nil)
		s.Pass(time.Minute)
		s.expectPlaces("")
	})
}

func TestUsualHoursFollowAMigrationByAnotherTool(t *testing.T) {
	runSiteFrom(t, "advise", "01-11 18:57", func(s *Site) {
		s.beginEvening(16, 16)

		rds := s.vms["rds0"]
		s.Hosts[2].AddVM(rds) // a second definition takes nothing
		s.Pass(3 * time.Minute)
		s.expectPlaces("hv1")

		if err := s.Hosts[0].driver.UndefineDomain(t.Context(), "rds0"); err != nil {
			t.Fatal(err)
		}

		s.Hosts[1].AddVM(rds)
		s.Pass(2 * time.Minute)
		s.expectPlaces("hv2")
	})
}

func TestStoppedAgentGivesNoGuestUsualHours(t *testing.T) {
	runSiteFrom(t, "advise", "01-11 02:00", func(s *Site) {
		first := s.addHostWith(32, 128, likeVMs{"old", 2, 8, 16, 10, loadAlways(1)})
		second := s.addHostWith(32, 128)
		s.startAllAgents()
		s.Pass(6 * time.Minute)

		first.StopAgent()
		second.StopAgent()
		time.Sleep(5 * time.Hour)
		s.startAllAgents()
		s.Pass(6 * time.Minute)

		first.sendByHand("old1", second)
		s.Pass(6 * time.Minute)
		first.shutDownVMs("old")
		second.shutDownVMs("old")
		s.Pass(2 * time.Minute)

		if s.Locate("old1") != "hv2" {
			t.Errorf("old1 is on %s", s.Locate("old1"))
		}

		s.expectPlaces("")
	})
}

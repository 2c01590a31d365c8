package sites

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

func TestAnswersCountTheGuestsThatAreOff(t *testing.T) {
	runSiteFrom(t, "advise", "01-11 18:55", func(s *Site) {
		first := s.beginNight(8, 24)
		s.Pass(2 * time.Minute)

		c := Ask[api.Capacity](s.Hosts[1], "GET /capacity", nil)
		if margin := c.Runway.Margin; margin.Memory > 0 {
			t.Errorf("memory may grow by %.2f, although N+1 is not met by day", margin.Memory)
		}

		short, long := s.Hosts[1].AskDryRun("for_s=7200"), s.Hosts[1].AskDryRun("for_s=86400")
		if !short.Fits || long.Fits || !strings.Contains(formatJSON(long.Moves), "keeps 160 GiB for rds0") {
			t.Errorf("a drain for the evening says %s, and one for a day %s", formatJSON(short.Moves), formatJSON(long.Moves))
		}

		large := Ask[api.Placements](first, "POST /place", api.PlaceRequest{VCPUs: 2, MemoryMiB: 80 * gib}).VMs[0]
		if large.Best.Host == "hv1" || !strings.Contains(formatJSON(large.Refused), "keeps 160 GiB for rds0") {
			t.Errorf("place says %s", formatJSON(large))
		}

		for lasts, fits := range map[time.Duration]bool{2 * time.Hour: true, 24 * time.Hour: false} {
			request := api.ReserveRequest{Name: "launch", MemoryMiB: 80 * gib, Until: time.Now().Add(lasts)}
			if _, err := Try[api.Reservation](first, "POST /reservations", request); (err == nil) != fits {
				t.Errorf("a reservation for %s: %v", lasts, err)
			}
		}
	})
}

func TestNPlus1AndSlotsAreTheSameByDayAndByNight(t *testing.T) {
	for name, c := range map[string]struct {
		othersGiB float64
		fits      bool
	}{
		"tight": {othersGiB: 28},
		"ample": {othersGiB: 16, fits: true},
	} {
		t.Run(name, func(t *testing.T) {
			runSiteFrom(t, "advise", "01-11 18:40", func(s *Site) {
				first := s.addHostWith(64, 256, likeVMs{"dns", 1, 4, 24, 0, loadAlways(0.8)}, likeVMs{"rds", 5, 8, 32, 8, loadBetween(7, 19, 1)})
				for _, prefix := range []string{"b", "c"} {
					s.addHostWith(64, 256, likeVMs{prefix, 7, 4, c.othersGiB, 0, loadAlways(0.8)})
				}
				s.startAllAgents()

				check := func(when string) (largestSlots int) {
					s.Pass(20 * time.Minute)
					capacity := Ask[api.Capacity](first, "GET /capacity", nil)
					health := formatJSON(Ask[api.Health](first, "GET /health", nil).Problems)
					if capacity.Fits != c.fits || capacity.Verdict.IsOK() != c.fits || strings.Contains(health, "n_plus_1_lost") == c.fits {
						t.Errorf("%s: %s %s", when, capacity.Summary(), health)
					}

					if share := *capacity.Hosts[0].Share; (share <= 1) != c.fits {
						t.Errorf("%s, the guests need %.2f of the memory that remains without hv1", when, share)
					}

					slots := Ask[api.List[api.Slot]](first, "GET /slots", nil).Items
					return slots[len(slots)-1].Free
				}

				byDay := check("by day")
				first.shutDownVMs("rds")
				if byNight := check("by night"); byNight != byDay {
					t.Errorf("hv1 has %d slots by day, and %d by night", byDay, byNight)
				}
			})
		})
	}
}

// hv1 has 256 GiB, and seven guests of 32 GiB that start at 07:00. No host is overcommitted.
func runBeforeMorning(t *testing.T, mode, begin string, play func(s *Site, first, second *Host)) {
	runSiteFrom(t, mode, begin, func(s *Site) {
		first := s.addHostWith(32, 256, likeVMs{"rds", 7, 8, 32, 8, loadBetween(7, 19, 1)})
		second := s.addHostWith(32, 256, likeVMs{"web", 1, 4, 48, 0, loadAlways(0.8)})
		s.startAllAgents()
		s.Pass(3 * time.Minute)
		first.shutDownVMs("rds")
		s.Pass(2 * time.Minute)

		play(s, first, second)
	})
}

func TestReliefLeavesKeptPlacesUntilTheyAreReleased(t *testing.T) {
	runBeforeMorning(t, "auto", "01-12 05:25", func(s *Site, first, second *Host) {
		second.addLikeVMs(likeVMs{"batch", 2, 24, 96, 0, loadAlways(20)})
		s.Pass(20 * time.Minute)
		if len(first.ListVMs()) > 0 {
			t.Fatalf("relief has taken a kept place: %s", s.DescribeLayout())
		}

		places := Ask[api.Reservations](second, "GET /reservations", nil).Items
		if len(places) != 7 || places[0].Kind != api.ReservationForOffGuest || places[0].From.Local().Hour() != 7 {
			t.Fatalf("the reservations are %s", formatJSON(places))
		}
		if _, err := Try[api.Reservation](second, "DELETE /reservations/rds0", nil); err == nil {
			t.Error("another host has released a place")
		}

		for _, place := range places[:5] {
			Ask[api.Reservation](first, "DELETE /reservations/"+place.Name, nil)
		}
		if left := Ask[api.Reservations](second, "GET /reservations", nil).Items; len(left) != 2 {
			t.Errorf("after five releases, the reservations are %s", formatJSON(left))
		}
		if !s.Await(20*time.Minute, func() bool { return s.hasMigrated("batch") }) {
			t.Errorf("relief has not used the released memory: %s", s.DescribeLayout())
		}
	})
}

func TestDrainTakesAKeptPlaceOnlyUntilItsGuestStarts(t *testing.T) {
	for name, c := range map[string]struct {
		lasts   time.Duration
		isEmpty bool
	}{
		"for the default hour": {isEmpty: true},
		"until six":            {lasts: 11 * time.Hour, isEmpty: true},
		"until noon":           {lasts: 17 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			runBeforeMorning(t, "advise", "01-11 18:55", func(s *Site, first, second *Host) {
				Ask[api.Drain](second, "PUT /drain", api.DrainRequest{ForS: c.lasts.Seconds()})
				s.Pass(5 * time.Minute)

				if isEmpty := len(second.ListVMs()) == 0; isEmpty != c.isEmpty {
					t.Errorf("the layout is %s", s.DescribeLayout())
				}
			})
		})
	}
}

func TestMigrateTakesAKeptPlaceOnlyWithConsent(t *testing.T) {
	runBeforeMorning(t, "advise", "01-11 18:55", func(s *Site, first, second *Host) {
		request := api.MigrateRequest{To: first.Name}
		_, err := Try[api.MigrateReply](second, "POST /vms/web0/migrate", request)
		if err == nil || !strings.Contains(err.Error(), "keeps 224 GiB for rds0") {
			t.Fatalf("without consent: %v", err)
		}

		request.Overcommit = true
		reply := Ask[api.MigrateReply](second, "POST /vms/web0/migrate", request)
		if !strings.Contains(reply.WorstCase, "keeps 224 GiB for rds0") || !strings.Contains(reply.WorstCase, "the kernel could kill a VM") {
			t.Errorf("the worst case is %q", reply.WorstCase)
		}
	})
}

// A host without shared storage has no N+1, and must not begin to warn of it each night.
func TestTiedGuestStaysTiedWhileItIsOff(t *testing.T) {
	runSiteFrom(t, "advise", "01-11 18:50", func(s *Site) {
		first := s.addHostWith(32, 256, likeVMs{"rds", 1, 8, 128, 8, loadBetween(7, 19, 1)})
		pinned := first.ListVMs()[0]
		first.removeVM(pinned)
		pinned.IsPinned = true
		first.AddVM(pinned)
		s.addHostWith(32, 64)
		s.startAllAgents()
		s.Pass(5 * time.Minute)

		first.shutDownVMs("rds")
		first.StopAgent()
		first.StartAgent()
		s.Pass(3 * time.Minute)

		loss := Ask[api.Capacity](first, "GET /capacity", nil).Hosts[0]
		if len(loss.Homeless) != 1 || !loss.Homeless[0].IsTied || loss.VMs != 0 {
			t.Errorf("the loss of hv1 is %s", formatJSON(loss))
		}
	})
}

package proxmox

import (
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/tests/proxmox/judge"
)

func (s *simulation) changeGuests(names []string, change func(*guest)) {
	s.change(func() {
		for _, g := range s.listAll() {
			if slices.Contains(names, g.name()) {
				change(g)
			}
		}
	})
}

// stopForTheNight gives some guests of h0 a week in which they were off for half of each day, and stops them.
func (s *simulation) stopForTheNight(names ...string) {
	var points []history.Point

	for age := 7 * 24 * time.Hour; age > 0; age -= api.ImportStep {
		if age%(24*time.Hour) < 12*time.Hour {
			points = append(points, history.Point{At: time.Now().Add(-age), Mean: 1})
		}
	}

	for _, vm := range must(s.clientOf("h0").Guests(s.ctx)) {
		if slices.Contains(names, vm.Name) {
			s.failOn(s.hosts["h0"].store.Import(history.Key{VM: vm.ID, Signal: history.CPUDemand}, points))
		}
	}

	s.changeGuests(names, (*guest).stop)
	time.Sleep(2 * time.Minute)
}

func TestUsualHoursFollowAGuestThatIsOff(t *testing.T) {
	playSmallSite(t, judge.Ceph, nil, func(s *simulation) {
		names := []string{"files", "dns"} // a VM and a container

		expectPlaces := func(want ...string) {
			t.Helper()

			var got []string
			for _, place := range must(s.clientOf("h0").Reservations(s.ctx)).Items {
				got = append(got, place.Name+" on "+place.Host)
			}

			if slices.Sort(got); !slices.Equal(got, want) {
				t.Fatalf("memory is reserved for %v, want %v", got, want)
			}
		}

		s.stopForTheNight(names...)
		expectPlaces("dns on h0", "files on h0")

		for _, name := range names {
			must(s.clientOf("h0").Migrate(s.ctx, name, api.MigrateRequest{To: "h1", Offline: true}))
			time.Sleep(time.Minute)
		}

		expectPlaces("dns on h1", "files on h1")

		s.changeGuests(names, func(g *guest) { g.node = "h2" }) // as in Proxmox VE's own UI
		time.Sleep(2 * time.Minute)
		expectPlaces("dns on h2", "files on h2")
	})
}

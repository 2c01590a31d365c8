package sites

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/history"
	"headroom/agent/history/historytest"
	"headroom/internal/units"
	"headroom/tests/testutil/require"
)

func importLevels(t *testing.T, store agent.Store, days int) {
	for key, mean := range map[history.Key]float64{
		{VM: history.HostKey, Signal: history.CPUDemand}: 2,
		{VM: history.MachineKey, Signal: history.Memory}: 8 * gib,
	} {
		var points []history.Point
		for at := time.Now().AddDate(0, 0, -days); at.Before(time.Now()); at = at.Add(5 * time.Minute) {
			points = append(points, history.Point{At: at, Mean: mean})
		}

		if err := store.Import(key, points); err != nil {
			t.Fatal(err)
		}
	}
}

func (s *Site) addWebHost(name string) *Host {
	web := VMSpec{Name: "web-" + name, VCPUs: 4, GiB: 8, Cores: 2}
	return s.AddHostWithoutAgent(HostSpec{Name: name, Cores: 16, GiB: 64, VMs: []VMSpec{web}})
}

func (h *Host) countRunwayDays() int {
	return Ask[api.Capacity](h, "GET /capacity", nil).Runway.HistoryDays
}

// bootAt runs an agent with the real history until it has swept that, and returns the days of its runway.
func bootAt(t *testing.T, dir, date string, measuredDays int) (days int) {
	Run(t, "advise", func(s *Site) {
		at, _ := time.Parse(time.DateTime, date)
		time.Sleep(time.Until(at))

		store, err := history.Open(
			history.Options{Dir: dir, KeepsFinestInMemory: true, Logger: slog.New(slog.DiscardHandler)},
		)
		if err != nil {
			s.T.Fatal(err)
		}
		defer store.Close()

		importLevels(s.T, store, measuredDays)
		s.Config.Sampling.Interval = config.DurationOf(30 * time.Second)

		h := s.addWebHost("hv1")
		h.EditOptions = func(o *agent.Options) { o.Store = store }
		h.StartAgent()

		defer h.StopAgent()

		time.Sleep(11 * time.Minute)
		days = h.countRunwayDays()
	})

	return days
}

func TestYearOutlastsAWrongClock(t *testing.T) {
	require.Time(t)

	dir := t.TempDir()
	bootAt(t, dir, "2026-10-20 10:00:00", 85)
	before := bootAt(t, dir, "2027-01-08 10:00:00", 85)
	bootAt(t, dir, "2025-09-01 00:00:00", 0)
	bootAt(t, dir, "2028-01-08 12:00:00", 0)

	if after := bootAt(t, dir, "2027-01-08 13:00:00", 0); before < 160 || after < before {
		t.Errorf("the runway had %d days, and has %d", before, after)
	}
}

func TestCopiesRestoreTheLevelsOfADamagedHistory(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		for _, name := range []string{"hv1", "hv2", "hv3"} {
			h := s.addWebHost(name)
			importLevels(s.T, h.Store, 60)
			h.StartAgent()
		}

		s.WarmUp()

		damaged, peer := s.Hosts[0], s.Hosts[1]
		before := peer.countRunwayDays()

		// The peers renew their copies before the host has asked for them.
		for _, h := range s.Hosts {
			h.StopAgent()
		}

		time.Sleep(2 * time.Hour)

		damaged.Store = &historytest.Recorder{}
		importLevels(s.T, damaged.Store, 1)
		peer.StartAgent()
		s.Hosts[2].StartAgent()
		time.Sleep(time.Minute)
		damaged.StartAgent()
		s.WarmUp()

		if after := peer.countRunwayDays(); before < 59 || after < before {
			s.T.Errorf("the runway had %d days, and has %d", before, after)
		}
	})
}

func TestReservationOutlastsAClockThatPeersContradict(t *testing.T) {
	Run(t, "advise", func(s *Site) {
		var wrongBy atomic.Int64

		start := time.Now()
		clock := history.NewClock(
			func() time.Time { return time.Now().Add(time.Duration(wrongBy.Load())) },
			func() time.Duration { return time.Since(start) },
		)

		h := s.addWebHost("hv1")
		h.Store.SetClock(clock)
		s.addWebHost("hv2")
		s.startAllAgents()
		s.WarmUp()

		Ask[api.Reservation](
			h,
			"POST /reservations",
			api.ReserveRequest{Name: "launch", Cores: 1, Until: start.Add(units.Day)},
		)

		wrongBy.Store(int64(365 * units.Day))
		time.Sleep(2 * time.Minute)

		if kept := Ask[api.Reservations](
			h,
			"GET /reservations",
			nil,
		).Items; len(kept) != 1 ||
			!clock.NeedsConfirmation() {
			s.T.Errorf("a wrong clock is confirmed: %t; reserved: %s", !clock.NeedsConfirmation(), formatJSON(kept))
		}

		wrongBy.Store(0)
		time.Sleep(time.Minute)

		if clock.NeedsConfirmation() {
			s.T.Error("the right clock is not confirmed")
		}
	})
}

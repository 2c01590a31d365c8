package analysis

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/history/historytest"
	"headroom/planner"
)

func newEarlierService(store Store) *Service { return &Service{reader: usageReader{Store: store}} }

func TestEarlierUseHasShortPeaksBeforeTheAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from := time.Now().UTC()
		started := from.AddDate(0, 0, 2).Add(20 * time.Minute)
		time.Sleep(time.Until(started) + time.Hour)

		store := &historytest.Store{}
		store.SetSeries(history.Key{VM: "web", Signal: history.CPUDemand}, func(time.Time) float64 { return 3 })
		store.SetSeries(history.Key{VM: "web", Signal: history.CPUUsed}, func(time.Time) float64 { return 2 })
		store.SetSeries(history.Key{VM: "batch", Signal: history.CPUUsed}, func(at time.Time) float64 {
			switch {
			case !at.Before(started): // the agent has measured this itself
				return 20
			case at.Hour() == 2 && at.Minute() < 10:
				return 5
			}

			return 1
		})

		s := newEarlierService(store)
		h := &planner.Host{
			Capacity: planner.Capacity{CPU: 9},
			Reserve:  planner.Capacity{CPU: 1},
			VMs:      []planner.VM{{ID: "web"}, {ID: "batch"}, {ID: "new"}},
		}

		got, err := s.ReadEarlierUse(t.Context(), h, 0.93, api.Period{From: from, To: started})
		want := &api.EarlierUse{
			From:        from,
			PeakAt:      from.Add(2 * time.Hour),
			PeakCores:   8, // the demand of web, and the use of batch
			UsableCores: 8,
			FullS:       2 * 600,
		}

		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}

		shortly := api.Period{From: started.Add(-time.Hour / 2), To: started}
		if got, err := s.ReadEarlierUse(t.Context(), h, 0.93, shortly); got != nil || err != nil {
			t.Errorf("without a whole hour: %+v, %v", got, err)
		}
	})
}

// stepCountingStore counts the reads of series.
type stepCountingStore struct {
	historytest.Recorder

	steps  int
	onRead func()
}

func (s *stepCountingStore) RangeSignals(
	points map[history.Signal][]history.Point,
	vm string,
	signals []history.Signal,
	from, to time.Time,
	step time.Duration,
) error {
	s.onRead()
	s.steps += int(to.Sub(from) / step)

	return s.Recorder.RangeSignals(points, vm, signals, from, to, step)
}

func TestEarlierUseIsReadAgainOnlyWhereItHasChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &stepCountingStore{onRead: func() {}}
		h := &planner.Host{Capacity: planner.Capacity{CPU: 4}, VMs: []planner.VM{{ID: "web"}, {ID: "db"}}}
		importDay := func(vm string, daysAgo int, cores float64) {
			var points []history.Point
			for i := range 288 {
				at := time.Now().AddDate(0, 0, -daysAgo).Add(time.Duration(i) * coarseStep)
				points = append(points, history.Point{At: at, Mean: cores * float64(i%100) / 100})
			}

			if err := store.Import(history.Key{VM: vm, Signal: history.CPUUsed}, points); err != nil {
				t.Fatal(err)
			}
		}

		cached := newEarlierService(store)

		for _, c := range []struct {
			name      string
			event     func()
			mostSteps int
		}{
			{"first import", func() { importDay("web", 3, 5); importDay("db", 1, 1) }, 2 * 3 * 288},
			{"a while later", func() { time.Sleep(7 * time.Hour) }, 2 * 9 * 12},
			{"late import", func() { importDay("db", 3, 2) }, 2 * 3 * 288},
			{"a VM has left", func() { h.VMs = h.VMs[1:] }, 3 * 288},
		} {
			c.event()

			r := api.Period{From: time.Now().AddDate(0, 0, -3), To: time.Now()}
			want, errWant := newEarlierService(store).ReadEarlierUse(t.Context(), h, 0.9, r)
			store.steps = 0
			got, err := cached.ReadEarlierUse(t.Context(), h, 0.9, r)

			if diff := cmp.Diff(want, got); diff != "" || want == nil || store.steps > c.mostSteps {
				t.Errorf("%s: %d steps were read; %v, %v (-want +got):\n%s", c.name, store.steps, errWant, err, diff)
			}
		}
	})
}

func TestEarlierUseEndsWhenItsCallerLeaves(t *testing.T) {
	ctx, leave := context.WithCancel(t.Context())
	defer leave()

	store, now := &stepCountingStore{onRead: leave}, time.Now()
	h := &planner.Host{VMs: []planner.VM{{ID: "web"}, {ID: "db"}}}

	_, err := newEarlierService(store).ReadEarlierUse(ctx, h, 0.9, api.Period{From: now.AddDate(0, 0, -1), To: now})
	if err == nil || store.steps > 288 {
		t.Errorf("%d steps were read; error %v", store.steps, err)
	}
}

package agent

import (
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
)

// A nightly job is known from two weeks of history. Its VM or a neighbour has left before
// the job begins, although nothing in the hours before it tells of it. In mode approve, an
// operator can approve the migration well before the job.
func TestNightlyJobIsForeseen(t *testing.T) {
	for _, mode := range []string{"auto", "approve"} {
		t.Run(mode, func(t *testing.T) { testNightlyJob(t, mode) })
	}
}

func testNightlyJob(t *testing.T, mode string) {
	inFleet(t, 0, mode, func(f *fleet) {
		time.Sleep(14*24*time.Hour + 2*time.Hour) // the clock began at midnight
		job := time.Now().Add(time.Hour)
		nightly := func(at time.Time) float64 {
			if at.Hour() == job.Hour() {
				return 0.9
			}
			return 0.05
		}
		f.addHosts(2, mode)
		batch := f.addVM(0, "batch", func(time.Duration) float64 { return nightly(time.Now()) })
		web := f.addVM(0, "web", constantDemand(0.4))
		h := f.hosts[0]
		h.store.SetSeries(history.Key{VM: batch, Signal: history.CPUUsed}, nightly)
		h.store.SetSeries(history.Key{VM: web, Signal: history.CPUUsed}, func(time.Time) float64 { return 0.4 })
		var foreseen api.Decision
		f.waitUntil(10*time.Minute, "a migration is decided", func() bool {
			list, err := h.Decisions(api.Query{Limit: 10})
			i := slices.IndexFunc(list.Items, func(d api.Decision) bool { return d.To != "" })
			if i >= 0 {
				foreseen = list.Items[i]
			}
			return err == nil && i >= 0
		}, batch, web)
		if at := foreseen.ContentionAt; at == nil || at.Sub(job).Abs() > 15*time.Minute || foreseen.To != "h1" {
			t.Errorf("decided %+v before the job at %v", foreseen, job)
		}
		if mode == "approve" {
			f.waitUntil(time.Minute, "the migration is approved", func() bool {
				_, err := h.Answer(foreseen.VM, true)
				return err == nil
			}, batch, web)
		}
		f.waitUntil(time.Until(job), "one of the two VMs has left", func() bool { return f.runnersOf(batch) == "h1" || f.runnersOf(web) == "h1" }, batch, web)
		t.Logf("left %v before the job", time.Until(job))
	})
}

// A VM that has moved is foreseen by its new host, which has never seen a night of it.
func TestForesightMovesWithTheVM(t *testing.T) {
	inFleet(t, 0, "advise", func(f *fleet) {
		time.Sleep(14*24*time.Hour + 20*time.Hour) // the clock began at midnight
		f.addHosts(2, "advise")
		batch := f.addVM(0, "batch", constantDemand(0.05))
		f.hosts[0].store.SetSeries(history.Key{VM: batch, Signal: history.CPUDemand}, func(at time.Time) float64 {
			if at.Hour() == 3 {
				return 0.9
			}
			return 0.05
		})
		f.waitUntil(10*time.Minute, "the demand is known", f.hosts[0].knowsDemand, batch)
		if _, err := f.hosts[0].Migrate(f.t.Context(), "batch", api.MigrateRequest{To: "h1"}); err != nil {
			t.Fatal(err)
		}
		var far *api.FarForecast
		f.waitUntil(10*time.Minute, "the new host forecasts the next day", func() bool {
			v, err := f.hosts[1].Forecast("batch")
			far = v.Far
			return err == nil && far != nil && far.CPU.Ready
		}, batch)
		for i, q := range far.CPU.Steps {
			at := far.From.Add(time.Duration(i) * 15 * time.Minute)
			if job := at.Hour() == 3 && at.Add(14*time.Minute).Hour() == 3; job && q[0] < 0.8 || at.Hour() > 4 && q[0] > 0.2 {
				t.Errorf("%.2f cores forecast for %s", q[0], at)
			}
		}
	})
}

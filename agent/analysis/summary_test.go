package analysis

import (
	"bytes"
	"errors"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/agent/trend"
	"headroom/agent/vms"
	"headroom/internal/units"
	"headroom/mesh"
	"headroom/planner"
	"headroom/predict/longterm"
)

// countingStore counts the reads of series, and the points that they return.
type countingStore struct {
	*history.Store

	reads, points atomic.Int64
	// onRead may be nil.
	onRead func(reads int64)
}

func (s *countingStore) RangeSignals(
	points pointsBySignal, vm string, signals []history.Signal, from, to time.Time, step time.Duration,
) error {
	if reads := s.reads.Add(1); s.onRead != nil {
		s.onRead(reads)
	}

	err := s.Store.RangeSignals(points, vm, signals, from, to, step)

	for _, list := range points {
		s.points.Add(int64(len(list)))
	}

	return err
}

// summarySite is a real store with 25 days of the guest web.
type summarySite struct {
	*testing.T

	dir   string
	store *countingStore
}

const siteRetention = 30 * units.Day

func (s *summarySite) open() {
	tiers := history.DefaultTiers()
	tiers[2].Keep = siteRetention

	store, err := history.Open(history.Options{Dir: s.dir, Tiers: tiers, Logger: slog.New(slog.DiscardHandler)})
	s.check(err)
	s.store = &countingStore{Store: store}
}

func (s *summarySite) check(err error) {
	s.Helper()

	if err != nil {
		s.Fatal(err)
	}
}

// importDays gives a guest random demand and losses, with breaks and zeros. Its older half has only the use.
func (s *summarySite) importDays(id string, seed uint64, from, to time.Time) {
	random := rand.New(rand.NewPCG(seed, 0))
	points := pointsBySignal{}

	for at := from.Truncate(coarseStep); at.Before(to); at = at.Add(coarseStep) {
		add := func(signal history.Signal, mean float64) {
			points[signal] = append(points[signal], history.Point{At: at, Mean: mean, P95: 1.2 * mean})
		}
		cores, minute := 4*random.Float64(), at.Unix()/60%(24*60)

		switch {
		case minute < 5*60+20 || random.IntN(50) == 0:
			continue
		case minute > 23*60+5:
			add(history.CPUUsed, 0)
			continue
		case at.Sub(from) > to.Sub(at):
			add(history.CPUDemand, cores)
		}

		add(history.CPUUsed, 0.9*cores)
		add(history.RSS, 1000*cores)
		add(history.CPUWait, drawLoss(random))

		if at.Day()%2 == 0 { // older releases have stored only the wait
			add(lossSignals[random.IntN(len(lossSignals))], drawLoss(random))
		}
	}

	for signal, list := range points {
		s.check(s.store.Import(history.Key{VM: id, Signal: signal}, list))
	}

	s.check(s.store.Flush())
}

// drawLoss returns a share that is seldom above mildShare.
func drawLoss(random *rand.Rand) float64 {
	if random.IntN(200) == 0 {
		return 0.2 * random.Float64()
	}

	return 0.01 * random.Float64()
}

// runSummarySite runs in virtual time, from the middle of an hour on.
func runSummarySite(t *testing.T, test func(*summarySite)) {
	dir := t.TempDir()
	warmUpCompression(t)

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(9*time.Hour + 37*time.Minute)

		s := &summarySite{T: t, dir: dir}
		s.open()

		defer func() { s.check(s.store.Close()) }()

		s.importDays("web", 1, time.Now().Add(-25*units.Day), time.Now())
		test(s)
	})
}

// warmUpCompression lets zstd make its channels, which last, outside virtual time.
func warmUpCompression(t *testing.T) {
	s := &summarySite{T: t, dir: t.TempDir()}
	s.open()

	err := s.store.PutBlob("zeros", make([]byte, 1000))
	_, _, errRead := s.store.Blob("zeros")
	s.check(errors.Join(err, errRead, s.store.Close()))
}

// restartAfter closes the store for some time.
func (s *summarySite) restartAfter(pause time.Duration) {
	s.check(s.store.Close())
	time.Sleep(pause)
	s.open()
}

func (s *summarySite) readSummary(store Store) hourlySummary {
	summary, err := newSummaryKeeper(store).ReadHours(s.Context(), "web", 0, math.MaxInt32)
	s.check(err)

	for len(summary.Hours) > 0 && summary.Hours[0] == (hourSummary{}) {
		summary.Hours = summary.Hours[1:]
	}

	return summary
}

// unrevisedStore makes each reader go to the points.
type unrevisedStore struct{ *countingStore }

func (s unrevisedStore) FindSettled(vm string) history.Settled {
	return history.Settled{From: s.Store.FindSettled(vm).From}
}

func TestStoredSummaryFollowsTheHistory(t *testing.T) {
	for name, event := range map[string]func(*summarySite){
		"late import": func(s *summarySite) {
			s.importDays("web", 2, time.Now().Add(-28*units.Day), time.Now().Add(-20*units.Day))
		},
		"return with its history": func(s *summarySite) {
			s.restartAfter(3 * units.Day)
			s.readSummary(s.store)
			s.importDays("web", 2, time.Now().Add(-3*units.Day), time.Now())
		},
		"retention": func(s *summarySite) { s.restartAfter(10 * units.Day) },
		"deletion":  func(s *summarySite) { s.check(s.store.Forget("web")) },
		"deletion and a namesake": func(s *summarySite) {
			s.check(s.store.Forget("web"))
			s.importDays("web", 2, time.Now().Add(-2*units.Day), time.Now())
		},
		"samples of a clock that was set back": func(s *summarySite) {
			for second := range 600 {
				at := time.Now().Add(time.Duration(second)*time.Second - units.Day)
				s.check(s.store.Append(at, history.Key{VM: "web", Signal: history.CPUDemand}, 9))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runSummarySite(t, func(s *summarySite) {
				before := s.readSummary(s.store)
				event(s)

				want := s.readSummary(unrevisedStore{s.store})
				if slices.Equal(before.Hours, want.Hours) {
					t.Fatal("the event has changed nothing")
				}

				if diff := gocmp.Diff(want, s.readSummary(s.store), cmpopts.EquateEmpty()); diff != "" {
					t.Errorf("-want +got:\n%.2000s", diff)
				}
			})
		})
	}
}

func TestSummaryOfAWrongClockOrOfDamageIsReplaced(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		want := s.readSummary(s.store)
		revision, now := s.store.FindSettled("web").Revision, trend.HourOf(time.Now())
		ahead, _ := storedSummary{Revision: revision, hourlySummary: hourlySummary{End: now + 48}}.MarshalBinary()
		expired, _ := storedSummary{
			Revision:      revision,
			From:          now - 48,
			hourlySummary: hourlySummary{End: now - 1},
		}.MarshalBinary()

		for name, record := range map[string][]byte{"ahead": ahead, "expired too early": expired, "damaged": ahead[1:]} {
			s.check(s.store.PutRecord(kindSummary, time.Now(), "web", record))

			if got := s.readSummary(s.store); !slices.Equal(got.Hours, want.Hours) {
				t.Errorf("%s: %d hours, want %d", name, len(got.Hours), len(want.Hours))
			}
		}
	})
}

func TestRestartReadsOnlyTheLastHours(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		want := s.readSummary(s.store)
		s.restartAfter(time.Minute)

		got, limit := s.readSummary(s.store), int64(2*slotsPerHour*len(history.Signals()))
		if read := s.store.points.Load(); !slices.Equal(got.Hours, want.Hours) || read > limit {
			t.Errorf(
				"%d hours from %d points, want %d hours from at most %d",
				len(got.Hours),
				read,
				len(want.Hours),
				limit,
			)
		}
	})
}

// readSamples is how release 0.9.0 has read the demand for habits.
func (s *summarySite) readSamples() []longterm.Sample {
	samples := map[int64]longterm.Sample{}

	for _, signal := range []history.Signal{history.CPUUsed, history.CPUDemand} {
		for _, p := range s.readPoints(signal, longterm.LoadWindow, coarseStep) {
			if p.Max > 0 {
				samples[p.At.Unix()] = longterm.Sample{At: p.At, Cores: p.Mean}
			}
		}
	}

	return slices.SortedFunc(maps.Values(samples), func(a, b longterm.Sample) int { return a.At.Compare(b.At) })
}

func (s *summarySite) readPoints(signal history.Signal, back, step time.Duration) []history.Point {
	points, err := s.store.Range(history.Key{VM: "web", Signal: signal}, time.Now().Add(-back), time.Now(), step)
	s.check(err)

	return points
}

func TestHabitsAreThoseOfThePoints(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		habits := newHabits(habitsOptions{Store: s.store, Summaries: newSummaryKeeper(s.store)})
		now, samples := time.Now(), s.readSamples()

		got, err := habits.learnGuest(s.Context(), catalogEntry{ID: "web", IsContainer: true}, now)
		s.check(err)

		want := longterm.LearnHabit(samples, coarseStep, nil, now)
		if diff := gocmp.Diff(want, got.habit); diff != "" || want.IfOff == nil || want.IfRunning == nil {
			t.Errorf("habit %+v (-want +got):\n%s", want, diff)
		}

		wantLoad := longterm.LearnLoad(samples, coarseStep, nil, now)
		if diff := gocmp.Diff(wantLoad, got.load, cmpopts.EquateApprox(1e-6, 0)); diff != "" {
			t.Errorf("load (-want +got):\n%s", diff)
		}

		peak := 0.0
		for _, p := range s.readPoints(history.RSS, longterm.HoursWindow, coarseStep) {
			peak = max(peak, p.Max)
		}

		if got.memoryMiB != peak {
			t.Errorf("%v MiB, want %v", got.memoryMiB, peak)
		}
	})
}

// newService knows only the guest web.
func (s *summarySite) newService(store ServiceStore) *Service {
	decisions, errDecisions := records.LoadDecisions(store)
	migrations, errMigrations := records.LoadMigrations(store)

	view := &state.Snapshot{HasVMs: true}
	view.VMs = []vms.VM{{Domain: platform.Domain{ID: "web", Name: "web", State: platform.Running, VCPUs: 4}}}
	view.Resources.Processor.Cores = 4
	members := []mesh.Member{{ID: "a", Name: "a", Status: mesh.StatusAlive}}

	service, err := newQueryService(Options{
		ID: "a", Name: "a", Store: store, Interval: time.Second, Decisions: decisions, Migrations: migrations,
		Logger: slog.New(slog.DiscardHandler),
		View:   func() *state.Snapshot { return view },
		ListHosts: func() []cluster.Host {
			return cluster.Classify(members, "a", func(planner.HostID) bool { return false })
		},
	})
	s.check(errors.Join(errDecisions, errMigrations, err))

	return service
}

func TestLevelsAreThoseOfThePoints(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		now := trend.HourOf(time.Now())
		imported, err := s.newService(s.store).readImportedLevels(s.Context(), now)
		s.check(err)

		demand := s.readPoints(history.CPUDemand, siteRetention, time.Hour)
		want := map[trend.Hour]float64{}

		for _, p := range slices.Concat(s.readPoints(history.CPUUsed, siteRetention, time.Hour), demand) {
			want[trend.HourOf(p.At)] = p.Mean
		}

		for i, cores := range imported.Cores {
			// An hour with both signals has the mean of all its steps, and no longer that of the demand's alone.
			hour := imported.First + trend.Hour(i)
			isMixed := hour == trend.HourOf(demand[0].At) || hour%24 == 23

			if !isMixed && math.Abs(cores-want[hour]) > 1e-6 {
				t.Errorf("hour %d has %v cores, want %v", hour, cores, want[hour])
			}
		}

		if len(imported.Cores) != 25*24 {
			t.Errorf("%d hours were imported", len(imported.Cores))
		}
	})
}

func TestLongTableIsThatOfOneRead(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		reader := usageReader{Store: s.store, Interval: time.Second}
		metrics := []api.Metric{api.MetricCPU, api.MetricLostDisk, api.MetricNetRx}
		signals := []history.Signal{history.CPUWait, history.CPUUsed, history.CPUDemand, history.LostDisk}

		for _, step := range []time.Duration{coarseStep, 15 * time.Minute, units.Day} {
			g := newTimeGrid(time.Now().Add(-29*units.Day), time.Now(), step)
			want, errWant := reader.readPiece("web", signals, history.CPUWait, g, coarseStep, metrics)
			got, err := reader.ReadVM("web", g, metrics...)
			s.check(errors.Join(errWant, err))

			if !gocmp.Equal(want, got, cmpopts.EquateNaNs()) || len(want.Measured) != 2 {
				s.Errorf("the tables in steps of %s differ", step)
			}
		}
	})
}

func TestHostLevelsNeedNearlyTheWholeHour(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		first := trend.HourOf(time.Now()) - 100
		var points []history.Point

		for hour, steps := range []int{12, 11, 10} {
			for step := range steps {
				at := (first + trend.Hour(hour)).Time().Add(time.Duration(step) * coarseStep)
				points = append(points, history.Point{At: at, Mean: float64(step)})
			}
		}

		s.check(s.store.Import(history.Key{VM: history.HostKey, Signal: history.CPUDemand}, points))

		got := api.Values{-1, -1, -1}
		s.check(s.newService(s.store).readLevels(s.Context(), history.HostKey, first, got))

		if want := (api.Values{5.5, 5, -1}); !slices.Equal(got, want) {
			t.Errorf("the levels are %v, want %v", got, want)
		}
	})
}

func TestSlowdownsAreThoseOfThePoints(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		from, to := time.Now().Add(-24*units.Day), time.Now()
		service := s.newService(s.store)

		for seed := range uint64(3) {
			whole := s.newService(unrevisedStore{s.store})
			want, errWant := whole.slowdowns.readDays(s.Context(), whole, from, to)
			got, err := service.slowdowns.readDays(s.Context(), service, from, to)
			s.check(errors.Join(errWant, err))

			if !slices.Equal(got, want) || len(want) < 10 {
				t.Fatalf("%d slowdowns after %d imports, want %d", len(got), seed, len(want))
			}

			s.importDays("web", 2+seed, from, to)
		}
	})
}

func TestDiagnosisOfAnEndedIncidentIsStoredUntilAnImport(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		began := time.Now().Add(-3 * units.Day).Truncate(time.Hour)
		storeSlowHour(t, s.store.Store, history.HostKey, began)
		storeSlowHour(t, s.store.Store, "web", began)

		diagnose := func() (_ *api.Incident, reads int64) {
			s.restartAfter(time.Minute)

			list := []api.ClusterIncident{
				{
					Resource: api.ResourceCPU,
					From:     began,
					To:       began.Add(time.Hour),
					Guests:   []api.SlowedGuest{{VM: "web"}},
				},
			}
			service := s.newService(s.store)
			s.check(service.diagnoses.addDiagnoses(s.Context(), service, list))

			return list[0].Diagnosis, s.store.reads.Load()
		}

		want, _ := diagnose()
		got, reads := diagnose()

		if diff := gocmp.Diff(want, got); diff != "" || reads != 0 || len(want.Consumers) != 1 {
			t.Errorf("%+v took %d reads after a restart (-want +got):\n%s", want, reads, diff)
		}

		storeSlowHour(t, s.store.Store, "web", began.Add(-time.Hour))
		s.importDays("web", 2, began.Add(-7*units.Day), began.Add(-time.Hour))

		if got, _ = diagnose(); *got.Consumers[0].Usual == *want.Consumers[0].Usual {
			t.Errorf("the usual use is still %v after an import", *got.Consumers[0].Usual)
		}
	})
}

func TestPreparedDiagnosesServeTheNextAgent(t *testing.T) {
	runSummarySite(t, func(s *summarySite) {
		began := time.Now().Add(-3 * units.Day).Truncate(time.Hour)
		storeSlowHour(t, s.store.Store, history.HostKey, began)
		storeSlowHour(t, s.store.Store, "web", began)

		s.newService(s.store).prepareDiagnoses(s.Context())
		s.restartAfter(time.Minute)

		week := api.Period{From: time.Now().Add(-api.IncidentAge), To: time.Now()}
		list, err := s.newService(s.store).Incidents(s.Context(), "", week)
		s.check(err)

		stored, err := s.store.Records(kindDiagnosis, time.Time{}, "", 0)
		s.check(err)

		prepared := s.store.points.Swap(0)
		_, err = s.newService(unrevisedStore{s.store}).Incidents(s.Context(), "", week)
		s.check(err)

		if whole := s.store.points.Load(); len(list.Incidents) == 0 || len(stored) == 0 || prepared > whole/2 {
			t.Errorf("%d incidents took %d of %d points", len(list.Incidents), prepared, whole)
		}
	})
}

func FuzzStoredSummary(f *testing.F) {
	valid, _ := storedSummary{
		Revision:      1,
		From:          5,
		hourlySummary: hourlySummary{9, make([]hourSummary, 2)},
	}.MarshalBinary()
	f.Add(valid)

	f.Fuzz(func(t *testing.T, record []byte) {
		var stored storedSummary
		if stored.UnmarshalBinary(record) != nil {
			return
		}

		if again, _ := stored.MarshalBinary(); !bytes.Equal(again, record) {
			t.Errorf("%x became %x", record, again)
		}

		stored.trim(3, 8)
	})
}

package history

import (
	"testing"
	"time"
)

func TestRangeSignalsKeepsNothingOfAnEarlierQuery(t *testing.T) {
	s := openTest(t, t.TempDir(), &clock{now: epoch}, nil)
	at := epoch.Add(-48 * time.Hour)
	stored := map[Key]float64{{"web", NetRx}: 1, {"web", NetTx}: 2, {"db", NetRx}: 3}
	for key, mean := range stored {
		must(t, s.Import(key, []Point{{At: at, Mean: mean}}))
	}
	must(t, s.Flush())
	signals := []Signal{NetRx, NetTx}
	points := map[Signal][]Point{}
	for _, vm := range []string{"web", "db", "unknown", "web"} {
		must(t, s.RangeSignals(points, vm, signals, at.Add(-time.Hour), epoch, 0))
		for _, signal := range signals {
			sum := 0.0
			for _, p := range points[signal] {
				sum += p.Mean
			}
			if want := stored[Key{vm, signal}]; sum != want {
				t.Errorf("%v of %s has the points %v, want a sum of %v", signal, vm, points[signal], want)
			}
		}
	}
}

func TestRestartKeepsTheCurrentBucketsOfEverySignal(t *testing.T) {
	const samples = 25
	start := epoch.Truncate(time.Hour)
	dir, c := t.TempDir(), &clock{now: start}
	s := openTest(t, dir, c, nil)
	for range samples {
		c.Add(time.Second)
		for _, signal := range Signals() {
			must(t, s.Append(c.Now(), Key{"web", signal}, 1))
		}
	}
	must(t, s.Close())
	s = openTest(t, dir, c, nil)
	for _, signal := range Signals() {
		points, err := s.Range(Key{"web", signal}, start, start.Add(time.Hour), 5*time.Minute)
		if err != nil || len(points) != 1 || points[0].N != samples {
			t.Errorf("%v: %+v, %v; want one point of %d samples", signal, points, err, samples)
		}
	}
}

func TestRestartKeepsTheLastHourOfAVMThatHasLeft(t *testing.T) {
	const steps = 12
	dir, c, k := t.TempDir(), &clock{now: epoch}, Key{"web", CPUUsed}
	s := openTest(t, dir, c, func(o *Options) { o.KeepsFinestInMemory = true })
	for range steps {
		must(t, s.Append(c.Now(), k, 1))
		must(t, s.Flush())
		c.Add(coarseStep)
	}
	c.Add(2 * coarseChunk)
	must(t, s.Flush())
	must(t, s.Close())
	s = openTest(t, dir, c, nil)
	for _, step := range []time.Duration{10 * time.Second, coarseStep} {
		if points, err := s.Range(k, epoch, c.Now(), step); len(points) != steps {
			t.Errorf("step %v: %d points, want %d; error %v", step, len(points), steps, err)
		}
	}
}

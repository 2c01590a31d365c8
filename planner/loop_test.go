package planner

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"headroom/predict"
)

var loopSeeds = flag.Uint64("loopseeds", 2, "seeds of each closed loop; raise it for a longer search")

// loop simulates what the lab does with real hypervisors: demand with noise is sampled
// every second and forecast, each host plans every two seconds, and VMs move. No part of
// it knows the future.
type loop struct {
	*world
	t                 testing.TB
	demand            map[VMID]func(sec int) float64
	noise             float64
	noises            *rand.Rand
	predict           map[VMID]*predict.Forecaster
	surges            map[VMID]*predict.SurgeTracker
	contention        float64 // core-seconds that waited
	migrations        []loopMigration
	decisions         int
	roundsWithoutData int // rounds without data
	// highestContention is the most core-seconds that any round expected.
	highestContention float64
	frozen            bool // no planning: the counterfactual run
}

type loopMigration struct {
	sec    int
	vm     VMID
	from   HostID
	to     HostID
	record Decision
}

func (m loopMigration) String() string {
	return fmt.Sprintf("%ds %s %s->%s", m.sec, m.vm, m.from, m.to)
}

func newLoop(t testing.TB, seed uint64, noise float64) *loop {
	l := &loop{
		world: newWorld(), t: t, demand: map[VMID]func(int) float64{}, noise: noise,
		noises: rand.New(rand.NewPCG(seed, 7)), predict: map[VMID]*predict.Forecaster{}, surges: map[VMID]*predict.SurgeTracker{},
	}
	l.rng = rand.New(rand.NewPCG(seed, 8))
	for _, id := range []HostID{"a", "b", "c"} {
		l.hosts[id] = testHost(id, 0.5, 2048)
	}
	return l
}

func (l *loop) vm(host HostID, id VMID, demand func(sec int) float64) {
	h := l.hosts[host]
	h.VMs = append(h.VMs, testVM(id, 128, demandShape{}))
	l.demand[id] = demand
	l.forget(id)
}

// forget restarts a VM's forecast, as at a new host.
func (l *loop) forget(id VMID) {
	f, err := predict.New(predict.Config{Interval: time.Second, Step: 5 * time.Second, Horizon: 12})
	if err != nil {
		l.t.Fatal(err)
	}
	l.predict[id], l.surges[id] = f, predict.NewSurgeTracker(time.Second, nil)
}

func (l *loop) run(seconds int) {
	for sec := range seconds {
		l.now = epoch.Add(time.Duration(sec) * time.Second)
		for _, id := range l.ids() {
			l.playSecond(l.hosts[id], sec)
		}
		if sec%2 == 0 && !l.frozen {
			for _, id := range l.ids() {
				l.planHost(id, sec)
			}
		}
	}
}

// playSecond runs one host's VMs for a second.
func (l *loop) playSecond(h *Host, sec int) {
	sum := 0.0
	for i := range h.VMs {
		vm := &h.VMs[i]
		x := math.Max(0, l.demand[vm.ID](sec)+l.noise*l.noises.NormFloat64())
		sum += x
		l.predict[vm.ID].Observe(x)
		l.surges[vm.ID].Observe(x)
		vm.NowCPU, vm.Observed.CPU.Now = Cores(x), l.surges[vm.ID].Present()
	}
	l.contention += math.Max(0, sum-float64(h.Capacity.CPU))
}

func (l *loop) planHost(id HostID, sec int) {
	for _, h := range l.hosts {
		for i := range h.VMs {
			h.VMs[i].CPU = l.predict[h.VMs[i].ID].Forecast()
		}
	}
	d := l.round(id)
	l.decisions++
	if d.Action == ActionFrozen {
		l.roundsWithoutData++
	}
	l.highestContention = math.Max(l.highestContention, float64(d.Inputs.Contention))
	if d.Action == ActionMove && d.To != "" {
		l.migrations = append(l.migrations, loopMigration{sec, d.VM, d.Host, d.To, d})
		l.apply(d)
		l.forget(d.VM)
	}
}

func constant(v float64) func(int) float64 { return func(int) float64 { return v } }

// rampBetween rises from low to high between two seconds, and stays there.
func rampBetween(low, high float64, from, to int) func(int) float64 {
	return func(sec int) float64 {
		share := math.Min(1, math.Max(0, float64(sec-from)/float64(to-from)))
		return low + (high-low)*share
	}
}

// spikes is high for a few seconds of each period, and low otherwise.
func spikes(low, high float64, length, period int) func(int) float64 {
	return func(sec int) float64 {
		if sec%period >= period-length {
			return high
		}
		return low
	}
}

// This is the lab's first scenario: on half a core, db rises from 0.15 to 0.40 cores
// beside web with 0.20. Demand exceeds capacity from second 192 on.
func TestLoopMovesBeforeContention(t *testing.T) {
	const crosses = 192
	scenario := func(seed uint64, frozen bool) *loop {
		l := newLoop(t, seed, 0.01)
		l.frozen = frozen
		l.vm("a", "web", constant(0.20))
		l.vm("a", "db", rampBetween(0.15, 0.40, 120, 240))
		l.vm("b", "cache", constant(0.05))
		l.run(420)
		return l
	}
	for seed := uint64(1); seed <= 2**loopSeeds; seed++ {
		with, without := scenario(seed, false), scenario(seed, true)
		if len(with.migrations) != 1 || with.migrations[0].from != "a" {
			t.Errorf("seed %d: moves %v, want exactly one, from a", seed, with.migrations)
			continue
		}
		m := with.migrations[0]
		if m.sec >= crosses || m.sec <= 120 {
			t.Errorf("seed %d: moved at %d s, want after the ramp begins at 120 s and before contention at %d s", seed, m.sec, crosses)
		}
		if with.contention > 0.1*without.contention {
			t.Errorf("seed %d: %.2f core-seconds waited with the move, %.2f without: want at most a tenth", seed, with.contention, without.contention)
		}
		t.Logf("seed %d: %v, waited %.2f instead of %.2f core-seconds; predicted start +%s, predicted gain %.2f",
			seed, m, with.contention, without.contention, m.record.ContentionAt, m.record.PredictedContentionDrop)
	}
}

// Hosts that are busy but sufficient, with much noise, for twenty minutes each.
func TestLoopNeverMovesForNoise(t *testing.T) {
	cases := []struct {
		name  string
		noise float64
		web   func(int) float64
		db    float64
	}{
		{"half full, heavy noise", 0.05, constant(0.12), 0.12},
		{"at the limit of destinations, noise", 0.02, constant(0.17), 0.17},
		{"near the limit, light noise", 0.01, constant(0.20), 0.20},
		{"near the limit, heavy noise", 0.03, constant(0.20), 0.20},
		{"lone spikes of 4 s", 0.01, spikes(0.15, 0.45, 4, 300), 0.15},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			for seed := uint64(1); seed <= *loopSeeds; seed++ {
				l := newLoop(t, seed, c.noise)
				l.vm("a", "web", c.web)
				l.vm("a", "db", constant(c.db))
				l.vm("b", "cache", constant(0.05))
				l.run(1200)
				t.Logf("seed %d: at most %.2f core-seconds expected to wait", seed, l.highestContention)
				if share := float64(l.roundsWithoutData) / float64(l.decisions); share > 0.05 {
					t.Errorf("seed %d: %.0f %% of the rounds had no data: the test shows nothing", seed, 100*share)
				}
				if len(l.migrations) != 0 {
					t.Errorf("seed %d: moved for noise: %v\n%s", seed, l.migrations, explain(l.migrations[0].record))
				}
			}
		})
	}
}

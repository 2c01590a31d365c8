package simulate

import (
	"math"
	"slices"
	"testing"
)

// rampingSetup returns lopsided for ten minutes, second by second. The VMs need 0.3 cores each, and
// from the fourth minute on two of them rise to a whole one within five minutes.
func rampingSetup() Setup {
	s := lopsided()
	s.Step, s.Steps, s.Warmup = 1, 600, 120
	for i := range s.VMs {
		s.VMs[i].Demand = slices.Repeat([]float32{0.3}, s.Steps)
		for k := 240; i < 2 && k < s.Steps; k++ {
			s.VMs[i].Demand[k] = min(1, 0.3+0.7*float32(k-240)/300)
		}
	}
	return s
}

func TestNearForecastMovesEarlierOnARamp(t *testing.T) {
	firstMigration := func(without Parts) MoveSummary {
		var migrations []MoveSummary
		r, err := Run(rampingSetup(), Options{Policy: "headroom", Without: without, OnMove: func(m MoveSummary) { migrations = append(migrations, m) }})
		if err != nil || len(migrations) == 0 || len(migrations) != r.Migrations {
			t.Fatalf("without %b: %d moves were told of %d: %v", without, len(migrations), r.Migrations, err)
		}
		return migrations[0]
	}
	const contentionBegins = 240 + 300*0.4/0.7
	with, without := firstMigration(0), firstMigration(NearForecast)
	if with.End >= contentionBegins || with.Start >= without.Start || with.From != 0 || with.Reason == "" {
		t.Errorf("contention begins at %.0f s; with the forecast %+v, without %+v", contentionBegins, with, without)
	}
}

// On two cores, two VMs need 0.3 and two 0.8. These get 0.7, and then seem to need a quarter more.
func TestMetersSeeOnlyWhatIsServed(t *testing.T) {
	s := rampingSetup()
	st, meters := newStage(&s), make([]meter, len(s.VMs))
	st.hosts[0].vms = []int{0, 1, 2, 3}
	measure := func(busy float64) (estimates []float64) {
		for v, cores := range []float64{busy, busy, 0.3, 0.3} {
			st.vms[v].requested = cores * s.CoreMIPS
		}
		st.readMeters(&st.hosts[0], meters)
		for _, m := range meters {
			estimates = append(estimates, math.Round(1000*m.estimate)/1000)
		}
		return estimates
	}
	if got := measure(0.8); !slices.Equal(got, []float64{0.875, 0.875, 0.3, 0.3}) {
		t.Errorf("on a full host: %v", got)
	}
	if got := measure(0.2); !slices.Equal(got, []float64{0.3, 0.3, 0.3, 0.3}) {
		t.Errorf("while the queued work is done: %v", got)
	}
	if got := measure(0.2); !slices.Equal(got, []float64{0.2, 0.2, 0.3, 0.3}) {
		t.Errorf("afterwards: %v", got)
	}
}

func TestNoPolicyMovesVMsOfUnmanagedHosts(t *testing.T) {
	for _, p := range []string{"headroom", "reactive", "balance-15"} {
		r, err := Run(rampingSetup(), Options{Policy: p, Faults: Faults{UnmanagedHosts: 1}})
		if err != nil || r.Migrations+r.RefusedMoves > 0 || r.Contention == 0 {
			t.Errorf("%s: %d moves, %d refused, %.0f core-seconds, %v", p, r.Migrations, r.RefusedMoves, r.Contention, err)
		}
	}
}

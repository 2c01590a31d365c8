package workload

import (
	"math"
	"slices"
	"testing"

	"gonum.org/v1/gonum/floats"
)

func TestJudgeCountsContentionCostsAndReversals(t *testing.T) {
	s := NewCrowdedSite(10000)
	move := func(from, to int, end float64) Migration {
		return Migration{From: from, To: to, Start: end - 8, End: end}
	}
	const cost = 3 // of 8 s of copying, and the downtime
	for name, c := range map[string]struct {
		migrations []Migration
		want       Score
	}{
		"none":           {nil, Score{Lost: 2 * 8200}},
		"while settling": {[]Migration{move(0, 1, 100)}, Score{}},
		"late return":    {[]Migration{move(0, 1, 1900), move(1, 0, 9900)}, Score{400 + 2*cost, 2, 0}},
		"circle":         {[]Migration{move(2, 0, 9000), move(0, 1, 1900), move(1, 2, 2000)}, Score{2200 + 3*cost, 3, 1}},
	} {
		if got := s.JudgeMigrations(c.migrations); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestBurstsKeepTheRecordedMean(t *testing.T) {
	s := NewCrowdedSite(0)
	s.Burst = 3
	peak := 0.0
	for step := range 50 {
		cores := s.SeriesOf(0).DrawStep(step)
		peak = max(peak, slices.Max(cores))
		if mean := floats.Sum(cores) / StepSeconds; math.Abs(mean-3) > 0.06 {
			t.Errorf("step %d has a mean of %.3f cores, want 3", step, mean)
		}
	}
	if peak != 4 {
		t.Errorf("bursts reach %v cores, want all 4 vCPUs", peak)
	}
}

func TestLocalDiskSlowsNoVM(t *testing.T) {
	s := NewCrowdedSite(20000).WithHardware(LocalDisks)
	disk, memory := s.CopySeconds(0)
	got := s.ComputeCost(Migration{To: 1, Start: 100, End: 100 + disk + memory})
	if want := 3 * (0.1*memory + 0.2); math.Abs(got-want) > 1e-6 || disk < 900 {
		t.Errorf("a copy of %.0f + %.0f s costs %.1f core-seconds, want %.1f", disk, memory, got, want)
	}
}

func TestOracleAndBaselinesRelieveACrowdedHost(t *testing.T) {
	s := NewCrowdedSite(6 * 3600).WithHardware(LocalDisks)
	if migrations := s.PlayOracle(); len(migrations) != 1 || s.JudgeMigrations(migrations).Lost != 0 {
		t.Errorf("the oracle makes %+v", migrations)
	}
	var player BaselinePlayer
	disk, memory := s.CopySeconds(0)
	_, late, err := player.Play(s, FixedBaseline)
	if err != nil || len(late) != 1 || math.Abs(late[0].End-late[0].Start-disk-memory) > 1 {
		t.Errorf("the baseline makes %+v, want one copy of %.0f s; error %v", late, disk+memory, err)
	}
	early := FixedBaseline
	early.HasHeadStart = true
	placed, migrations, err := player.Play(s, early)
	if err != nil || len(migrations) > 0 || placed.Start[0] == placed.Start[1] {
		t.Errorf("after a head start the baseline still makes %+v; error %v", migrations, err)
	}
}

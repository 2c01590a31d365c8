package main

import (
	"math"
	"path/filepath"
	"slices"
	"testing"

	"gonum.org/v1/gonum/floats"

	"headroom/planner"
	"headroom/planner/simulate"
	"headroom/tests/bench/report"
)

// newCrowdedSite has three hosts of 4 cores. Two VMs need 3 cores each on the first.
func newCrowdedSite(seconds int) *site {
	s := &site{recipe: recipe{shape: shape{hosts: 3, burst: 1, cpuShare: 0.5, memoryShare: 0.1}}}
	s.Start, s.CoreMIPS, s.KeepIdle = []int{0, 0}, coreMIPS, true
	for _, id := range []string{"a", "b"} {
		s.VMs = append(s.VMs, simulate.VM{ID: id, VCPUs: 4, MIPS: 4 * coreMIPS, Memory: gib,
			Demand: slices.Repeat([]float32{0.75}, historySteps+daySteps+1)})
		s.demand = append(s.demand, slices.Repeat([]float32{3}, seconds))
	}
	s.Hosts = s.sizeHosts(simulate.Host{Power: &simulate.Power{}}, s.VMs)
	return s
}

func TestJudgeCountsContentionCostsAndReversals(t *testing.T) {
	s := newCrowdedSite(10000)
	move := func(from, to int, end float64) migration {
		return migration{from: from, to: to, start: end - 8, end: end}
	}
	const cost = 3 // of 8 s of copying, and the downtime
	for name, c := range map[string]struct {
		migrations []migration
		want       score
	}{
		"none":           {nil, score{Lost: 2 * 8200}},
		"while settling": {[]migration{move(0, 1, 100)}, score{}},
		"late return":    {[]migration{move(0, 1, 1900), move(1, 0, 9900)}, score{400 + 2*cost, 2, 0}},
		"circle":         {[]migration{move(2, 0, 9000), move(0, 1, 1900), move(1, 2, 2000)}, score{2200 + 3*cost, 3, 1}},
	} {
		if got := s.judgeMigrations(c.migrations); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestBurstsKeepTheRecordedMean(t *testing.T) {
	s := newCrowdedSite(0)
	s.burst = 3
	peak := 0.0
	for step := range 50 {
		cores := s.seriesOf(0).drawStep(step)
		peak = max(peak, slices.Max(cores))
		if mean := floats.Sum(cores) / stepSeconds; math.Abs(mean-3) > 0.06 {
			t.Errorf("step %d has a mean of %.3f cores, want 3", step, mean)
		}
	}
	if peak != 4 {
		t.Errorf("bursts reach %v cores, want all 4 vCPUs", peak)
	}
}

func TestAgentsAndBaselinesRelieveACrowdedHost(t *testing.T) {
	s := newCrowdedSite(settleSeconds + 60)
	done := s.runAgents(t.Context(), t, planner.ModeAuto)
	if got := s.judgeMigrations(done.migrations); len(done.migrations) != 1 || got.Lost != 0 {
		t.Errorf("agents: %+v after %+v", got, done.migrations)
	}
	if all, _, err := s.scoreBaselines(); err != nil || findBestBaseline(all).Lost != 0 {
		t.Errorf("baselines: %+v, %v", all, err)
	}
	advised := s.runAgents(t.Context(), t, planner.ModeAdvise)
	if changes := advised.countAdviceChanges(); changes != 1 {
		t.Errorf("%d changes of advice, want only the first advice", changes)
	}
}

func TestFiguresKeepTheRolesApart(t *testing.T) {
	newResult := func(r role, agents score) *result {
		return &result{Role: r, Agents: audit{score: agents}, AdviceChanges: 2, Baselines: []baseline{{score: score{Lost: 1000, Migrations: 10}}}}
	}
	f := computeFigures([]*result{newResult(tuning, score{250, 5, 0}), newResult(heldOut, score{750, 10, 1}),
		newResult(overloaded, score{2000, 5, 1}), newResult(ordinary, score{Lost: 9000})})
	got := []float64{*f.Contention, *f.HeldOutContention, *f.WorstContention, *f.Migrations, *f.Reversed, *f.AdviceChanges}
	if want := []float64{0.5, 0.75, 2, 0.75, 10, 2}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAuditCountsSlowMinutesAndUselessMigrations(t *testing.T) {
	s := newCrowdedSite(12000)
	got := s.auditMigrations([]migration{{from: 0, to: 1, start: 2392, end: 2400}, {from: 1, to: 2, start: 2992, end: 3000},
		{from: 2, to: 1, start: 8992, end: 9000}})
	if got.SlowMinutes != 2*10 || got.Useless != 1 || got.Judged != 2 {
		t.Errorf("got %+v, want 20 slow minutes, and 1 of 2 useless", got)
	}
}

func TestStoredPartsAddUp(t *testing.T) {
	file := filepath.Join(t.TempDir(), "results")
	for _, r := range []resourceResult{
		{Name: "disk-1", Role: tuning, Agents: outcome{Lost: 900}}, // the next run replaces it
		{Name: "disk-1", Role: tuning, Agents: outcome{Lost: 0}},
		{Name: "disk-held-out", Role: heldOut, Agents: outcome{Lost: 500}},
	} {
		r.Kind, r.None.Lost, r.Fixed.Lost = diskKind, 1000, 125
		if err := report.AppendResult(file, record{Part: r.Name, Resource: &r}); err != nil {
			t.Fatal(err)
		}
	}
	records, err := report.ReadResults[record](file)
	if err != nil {
		t.Fatal(err)
	}
	f := showRecords(report.NewPage("", "", ""), keepLatest(records))
	got := []float64{*f.Disk, *f.HeldOut.Disk, *f.FixedBaseline.Disk, *f.ResourcesFixed}
	if want := []float64{75, 50, 87.5, 2}; !slices.Equal(got, want) || f.Memory != nil {
		t.Errorf("got %v, want %v and no figure for memory", got, want)
	}
}

// Two groups of VMs send at different times, so two VMs of each on each host avoid all shortage.
func TestFixedBaselineRelievesAQualifiedSite(t *testing.T) {
	recorded := make([]recordedDay, resourceVMs)
	for vm := range recorded {
		recorded[vm].vcpus = 2
		for c := range columnCount {
			recorded[vm].columns[c] = make([]float32, historySteps+daySteps+1)
		}
		for step := range recorded[vm].columns[sendColumn] {
			if step/24%3 == vm%2 {
				recorded[vm].columns[sendColumn][step] = 1e6
			}
		}
	}
	s := drawResourceSite(t.Context(), t, findResourceRecipe("network-1"), recorded)
	if got := s.playReactive(t.Context(), t); got.Migrations == 0 || got.Lost > s.none.Lost/2 {
		t.Errorf("the baseline has %v, and no migrations %v", got, s.none)
	}
}

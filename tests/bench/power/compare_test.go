package main

import (
	"math"
	"slices"
	"testing"

	"headroom/planner/simulate"
)

func TestBaselineCountsWithItsBestSettings(t *testing.T) {
	r := setResult{Baselines: []outcome{{Hours: 0.9, Lost: 10}, {Hours: 0.7, Lost: 5000}, {Hours: 0.5, Lost: 1000}, {Hours: 1, Lost: 50}}}
	for hours, want := range map[float64]float64{0.4: 1000, 0.5: 1000, 0.7: 100, 0.9: 10, 1: 10} {
		if r.Ours.Hours = hours; math.Abs(r.findBaselineLoss()-want) > 1e-6 {
			t.Errorf("at %v of the hours: got %v, want %v", hours, r.findBaselineLoss(), want)
		}
	}
}

func TestBoundKeepsAHostToSpare(t *testing.T) {
	s := simulate.Setup{Step: 300, Steps: 4, Warmup: 1, CoreMIPS: 1000, Hosts: slices.Repeat([]simulate.Host{{PEs: 1, MIPS: 1000, Memory: 100}}, 5),
		VMs: []simulate.VM{{MIPS: 10000, Memory: 150, Demand: []float32{1, float32(math.NaN()), 0.25, 1}}}}
	if b := findBounds(&s); math.Abs(b.LeastHours-(3+4+5)/15.0) > 1e-9 || b.Demand != 12.5*300 {
		t.Errorf("got %+v", b)
	}
}

func TestBoundByWeekKeepsHostsForAPeakThatHasPassed(t *testing.T) {
	for peakSteps, want := range map[int]float64{20: 0.4, 21: 0.8} { // a hundredth of a week has 20 steps
		demand := slices.Concat(slices.Repeat([]float32{1}, peakSteps), slices.Repeat([]float32{0.1}, 50-peakSteps))
		s := simulate.Setup{Step: 300, Steps: 50, Warmup: 30, CoreMIPS: 1000, Hosts: slices.Repeat([]simulate.Host{{PEs: 1, MIPS: 1000, Memory: 100}}, 5),
			VMs: []simulate.VM{{MIPS: 3000, Memory: 50, Demand: demand}}}
		if b := findBounds(&s); math.Abs(b.LeastHours-0.4) > 1e-9 || math.Abs(b.LeastHoursByWeek-want) > 1e-9 {
			t.Errorf("a peak of %d steps: got %+v", peakSteps, b)
		}
	}
}

func TestFiguresLeaveOutOnlySetsWithoutASpareHost(t *testing.T) {
	set := func(least, hours, lost float64) setResult {
		return setResult{Hosts: 4, Days: 7, bounds: bounds{LeastHours: least, LeastHoursByWeek: 1, Demand: 1000},
			Ours: outcome{Hours: hours, Lost: lost, MigrationLoss: 1.5}, Baselines: []outcome{{Hours: 1, Lost: 4}}}
	}
	f := sumUp([]setResult{set(0.5, 0.5, 2), set(0.5, 1, 4), set(1, 0, 100)})
	if *f.SavingShare != 0.5 || *f.ContentionRatio != 0.75 || *f.WorstContention != 0.4 || *f.HoursSaved != 25 {
		t.Errorf("got %v, %v, %v, %v", *f.SavingShare, *f.ContentionRatio, *f.WorstContention, *f.HoursSaved)
	}
	if f.SavingShareByWeek != nil || *f.ContendedRatio != 1 {
		t.Errorf("got %v, %v", f.SavingShareByWeek, *f.ContendedRatio)
	}
}

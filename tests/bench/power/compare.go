package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"headroom/planner/simulate"
)

// outcome is the mean of one policy over the placements.
type outcome struct {
	Setting string
	// Hours is the share of all host-hours in which hosts drew power.
	Hours float64
	// Lost is the contention with what moves have cost the VMs, in core-seconds.
	Lost, Migrations, Wakes float64
	// MigrationLoss is the part of Lost that moves have cost.
	MigrationLoss float64
}

// setResult is what was measured on one set.
type setResult struct {
	Trace             string
	VMs, Hosts, Cores int
	GiB, Days         float64
	bounds
	Ours      outcome
	Baselines []outcome
}

// canSave says whether the bound allows at least a hundredth of the host-hours to be saved.
func (r *setResult) canSave() bool { return r.LeastHours <= 0.99 }

func (r *setResult) savingShare() float64 { return (1 - r.Ours.Hours) / (1 - r.LeastHours) }

// canSaveByWeek is canSave for the N+1 that headroom keeps.
func (r *setResult) canSaveByWeek() bool { return r.LeastHoursByWeek <= 0.99 }

func (r *setResult) savingShareByWeek() float64 { return (1 - r.Ours.Hours) / (1 - r.LeastHoursByWeek) }

// isContended says whether headroom's VMs have lost more by contention than by moves.
func (r *setResult) isContended() bool { return r.canSave() && r.Ours.Lost > 2*r.Ours.MigrationLoss }

func (r *setResult) contentionPercent() float64 { return 100 * r.Ours.Lost / r.Demand }

func (r *setResult) contentionRatio() float64 { return max(1, r.Ours.Lost) / r.findBaselineLoss() }

func (r *setResult) weeklyWakes() float64 { return r.Ours.Wakes / float64(r.Hosts) / r.Days * 7 }

// listFront returns the rival's settings that no other one beats in both hours and contention, the fewest hours first.
func (r *setResult) listFront() (front []outcome) {
	byHours := func(a, b outcome) int { return cmp.Or(cmp.Compare(a.Hours, b.Hours), cmp.Compare(a.Lost, b.Lost)) }
	for _, o := range slices.SortedFunc(slices.Values(r.Baselines), byHours) {
		if o.Lost = max(1, o.Lost); len(front) == 0 || o.Lost < front[len(front)-1].Lost {
			front = append(front, o)
		}
	}
	return front
}

// findBaselineLoss returns the rival's contention at headroom's hours: geometrically between two settings of its
// front, or that of the nearest one.
func (r *setResult) findBaselineLoss() float64 {
	front := r.listFront()
	switch i := slices.IndexFunc(front, func(o outcome) bool { return o.Hours >= r.Ours.Hours }); i {
	case -1:
		return front[len(front)-1].Lost
	case 0:
		return front[0].Lost
	default:
		a, b := front[i-1], front[i]
		return a.Lost * math.Pow(b.Lost/a.Lost, (r.Ours.Hours-a.Hours)/(b.Hours-a.Hours))
	}
}

// listBaselines returns the settings of the rival. With a Low of 0 no host sleeps.
func listBaselines() (out []simulate.Options) {
	const shortWindow = 8
	for _, group := range []struct {
		policy  string
		window  int
		byMeans bool
		bands   [][2]float64
	}{
		{"balance-30", shortWindow, false, [][2]float64{{0.60, 0.95}, {0.45, 0.81}, {0.30, 0.60}, {0.20, 0.45}, {0, 0.81}}},
		{"balance-30", daySteps, false, [][2]float64{{0.70, 1.20}, {0.60, 0.95}, {0.45, 0.81}, {0.30, 0.60}}},
		{"reactive-95", daySteps, false, [][2]float64{{0.60, 0.95}, {0.45, 0.81}, {0, 0.81}}},
		{"reactive-100", shortWindow, true, [][2]float64{{0.75, 0.95}, {0.65, 0.85}, {0.45, 0.81}, {0, 0.81}}},
	} {
		for _, band := range group.bands {
			out = append(out, simulate.Options{Policy: group.policy,
				Sleep: &simulate.Sleep{Low: band[0], High: band[1], Window: group.window, ByMeans: group.byMeans}})
		}
	}
	return out
}

func describeBaseline(o simulate.Options) string {
	if o.Sleep.Low == 0 {
		return o.Policy + ", always on"
	}
	return fmt.Sprintf("%s, %.0f–%.0f %%, %d min", o.Policy, 100*o.Sleep.Low, 100*o.Sleep.High, 5*o.Sleep.Window)
}

// listCases returns a policy on each placement of a set.
func listCases(placed []simulate.Setup, o simulate.Options) (cases []simulate.Case) {
	for i, s := range placed {
		o.Seed, o.NoVerdicts, o.OnlyLosses = uint64(i+1), true, true
		cases = append(cases, simulate.Case{Setup: s, Options: o})
	}
	return cases
}

func averageResults(setting string, results []simulate.Result) outcome {
	out, n := outcome{Setting: setting}, float64(len(results))
	for _, r := range results {
		out.Hours, out.Lost = out.Hours+r.AwakeShare/n, out.Lost+r.Lost()/n
		out.Migrations, out.Wakes = out.Migrations+float64(r.Migrations)/n, out.Wakes+float64(r.Wakes)/n
		out.MigrationLoss += r.MoveLoss / n
	}
	return out
}

// compareOnSets runs headroom and the rival on those sets in which a host can be saved. The sets have the same VMs,
// whose demand is forecast once.
func (o *options) compareOnSets(sets []simulate.Setup) ([]setResult, error) {
	out := make([]setResult, len(sets))
	var ours []simulate.Case
	for i, s := range sets {
		r := &out[i]
		*r = setResult{Trace: s.Name, VMs: len(s.VMs), Hosts: len(s.Hosts), Cores: s.Hosts[0].PEs, GiB: s.Hosts[0].Memory / 1024,
			Days: float64(s.Steps-s.Warmup) / daySteps}
		if r.bounds = findBounds(&s); !r.canSave() {
			continue
		}
		placed := make([]simulate.Setup, o.placements)
		var err error
		for k := range placed {
			if placed[k], err = placeRandomly(s, uint64(k+1)); err != nil {
				return nil, err
			}
		}
		if r.Baselines, err = runBaselines(placed); err != nil {
			return nil, err
		}
		ours = append(ours, listCases(placed, simulate.Options{Policy: "headroom", Without: simulate.LSTM, Sleep: &simulate.Sleep{Price: o.findPrice()}})...)
	}
	results, err := simulate.RunTogether(ours, runParallel)
	for i := 0; err == nil && i < len(out); i++ {
		if out[i].canSave() {
			out[i].Ours, results = averageResults("headroom", results[:o.placements]), results[o.placements:]
		}
	}
	return out, err
}

func runBaselines(placed []simulate.Setup) ([]outcome, error) {
	baselines := listBaselines()
	out, errs := make([]outcome, len(baselines)), make([]error, len(baselines))
	runParallel(len(baselines), func(i int) {
		var results []simulate.Result
		results, errs[i] = simulate.RunTogether(listCases(placed, baselines[i]), nil)
		out[i] = averageResults(describeBaseline(baselines[i]), results)
	})
	return out, errors.Join(errs...)
}

// runParallel calls do(0) .. do(n-1) on all cores.
func runParallel(n int, do func(i int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	workers.Wait()
}

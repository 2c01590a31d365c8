package main

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"headroom/planner"
	"headroom/planner/simulate"
)

const (
	nights      = 20
	burstTrials = 20
	mixedDays   = 8 // on one day, where the bursts happen to meet decides much
	// calm is the contention in core-seconds up to which a time counts as free of it.
	calm = 1
)

var (
	overloadMemory = []float64{4, 16, 64} // GiB
	overloadLinks  = []float64{1, 10, 25} // Gbit/s
)

// played is a scenario after all policies have run it. headroom has the strategy relieve, under which
// a crowded host stays so until something happens. blind is the same without forecasts, and spread is what ships.
type played struct{ headroom, blind, spread, reactive *outcome }

// playAll runs scenarios under all policies, on all processors.
func playAll(all []scenario) ([]played, error) {
	for i := range all {
		if err := learnHistory(all[i].vms, all[i].begin-warmUp); err != nil {
			return nil, err
		}
	}
	relieve := simulate.Options{Policy: "headroom", Strategy: planner.StrategyRelieve}
	blind := relieve
	blind.Without = simulate.NearForecast | simulate.FarForecast
	out, errs := make([]played, len(all)), make([][4]error, len(all))
	forEach(len(all), func(i int) {
		s, p, err := &all[i], &out[i], &errs[i]
		setup := s.buildSetup()
		p.headroom, err[0] = s.play(setup, relieve)
		p.blind, err[1] = s.play(setup, blind)
		p.spread, err[2] = s.play(setup, simulate.Options{Policy: "headroom"})
		p.reactive, err[3] = s.play(setup, simulate.Options{Policy: "reactive-85"})
	})
	for _, of := range errs {
		if err := errors.Join(of[:]...); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// forEach calls do(0) .. do(n-1) on all processors.
func forEach(n int, do func(i int)) {
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i := range n {
		g.Go(func() error {
			do(i)
			return nil
		})
	}
	_ = g.Wait() // do returns no error
}

// usualVMs returns the VMs of the crowded clusters, which know their past.
func (r *results) usualVMs() ([]vmSpec, error) {
	if r.usual == nil {
		r.usual = steadyVMs()
	}
	return r.usual, learnHistory(r.usual, begins-warmUp)
}

// playNights measures how often a nightly job is foreseen: there is no contention while it
// runs, and all moves are over before it starts.
func playNights(r *results) error {
	vms, err := r.usualVMs()
	if err != nil {
		return err
	}
	var all []scenario
	var jobs []window
	for i := range nights {
		s, job := nightlyTrial(uint64(i), vms)
		all, jobs = append(all, s), append(jobs, job)
	}
	done, err := playAll(all)
	if err != nil {
		return err
	}
	foreseen, ours, theirs := 0, 0.0, 0.0
	for i, p := range done {
		left := p.headroom.sumContention(jobs[i])
		if left <= calm && p.headroom.lastMigration() <= jobs[i].from {
			foreseen++
		}
		ours, theirs = ours+left, theirs+p.reactive.sumContention(jobs[i])
	}
	r.NightlyForeseen = new(100 * float64(foreseen) / nights)
	r.NightlyContention = new(ours / theirs)
	r.addScenario("a nightly job of 6 cores", done)
	return nil
}

// playBursts counts the moves that bursts cause.
func playBursts(r *results) error {
	vms, err := r.usualVMs()
	if err != nil {
		return err
	}
	for _, kind := range []struct {
		name       string
		known      bool
		migrations **float64
	}{{"a burst that was never seen", false, &r.BurstMigrations}, {"a known burst", true, &r.KnownBurstMigrations}} {
		var all []scenario
		for i := range burstTrials {
			s := crowdedCluster(uint64(i), vms)
			s.end = begins + 15*minute
			s.addBurst(i, kind.known)
			all = append(all, s)
		}
		done, err := playAll(all)
		if err != nil {
			return err
		}
		r.addScenario(kind.name, done)
		*kind.migrations = new(float64(r.Scenarios[len(r.Scenarios)-1].Headroom.Migrations))
		if kind.known {
			r.countBurstMigrations(all, done)
		}
	}
	return nil
}

// countBurstMigrations counts the moves that begin while a known burst lasts, under both strategies, and the
// most of one trial that are not for load balancing.
func (r *results) countBurstMigrations(all []scenario, done []played) {
	during, most := 0, 0
	for i, p := range done {
		most = max(most, len(p.headroom.migrations))
		for _, m := range slices.Concat(p.headroom.migrations, p.spread.migrations) {
			if slices.ContainsFunc(all[i].bursts, func(w window) bool { return m.from >= w.from && m.from < w.to }) {
				during++
			}
		}
	}
	r.MigrationsDuringBurst, r.MigrationsPerBurst = new(float64(during)), new(float64(most))
}

// playOverloads measures how often contention that would stay is gone within an hour.
func playOverloads(r *results) error {
	vms, err := r.usualVMs()
	if err != nil {
		return err
	}
	var all []scenario
	for _, memory := range overloadMemory {
		for _, link := range overloadLinks {
			s := crowdedCluster(uint64(len(all)), vms)
			s.link, s.end = link, overloadAt+2*hour
			s.setMemory(memory)
			s.addOverload()
			all = append(all, s)
		}
	}
	done, err := playAll(all)
	if err != nil {
		return err
	}
	solved := 0
	for _, p := range done {
		c, lasted := p.headroom, "stays"
		r.LargeOverload = nil // that of the last trial remains, which has most memory and the fastest link
		if c.sumContention(window{overloadAt + hour, c.span.to}) <= calm {
			solved++
			lasted = fmt.Sprintf("%d s", max(0, c.lastContention()-overloadAt))
			r.LargeOverload = new(float64(max(0, c.lastContention()-overloadAt)))
		}
		r.Overloads = append(r.Overloads, lasted)
	}
	r.OverloadSolved = new(100 * float64(solved) / float64(len(all)))
	r.addScenario("a sustained overload", done)
	return nil
}

// playDays plays whole days with all kinds of demand.
func playDays(r *results) error {
	var all []scenario
	for i := range mixedDays {
		all = append(all, mixedDay(uint64(i)))
	}
	done, err := playAll(all)
	if err != nil {
		return err
	}
	r.addScenario("a mixed day", done)
	line := r.Scenarios[len(r.Scenarios)-1]
	r.MixedDay = new(line.Spread.Contention / line.Others.Contention)
	r.MixedDayRelieve = new(line.Headroom.Contention / line.Others.Contention)
	r.DayRatios = map[planner.Strategy][]float64{}
	for _, p := range done {
		for strategy, c := range map[planner.Strategy]*outcome{planner.StrategyRelieve: p.headroom, planner.StrategySpread: p.spread} {
			r.DayRatios[strategy] = append(r.DayRatios[strategy], c.sumLost()/p.reactive.sumLost())
		}
	}
	return nil
}

// addScenario adds a line to the table of scenarios, and counts the moves of each VM.
func (r *results) addScenario(name string, done []played) {
	line := scenarioResult{Name: name, Trials: len(done)}
	for i, p := range done {
		line.Headroom.add(p.headroom)
		line.Blind.add(p.blind)
		line.Spread.add(p.spread)
		line.Others.add(p.reactive)
		if r.explain {
			fmt.Printf("%s, trial %d:\n%swithout forecasts:\n%s", name, i+1, p.headroom.describeEvents(), p.blind.describeEvents())
		}
		most := 0.0
		if r.MigrationsPerVMDay != nil {
			most = *r.MigrationsPerVMDay
		}
		r.MigrationsPerVMDay = new(math.Max(most, float64(max(p.headroom.mostMigrations(), p.spread.mostMigrations()))))
	}
	r.Scenarios = append(r.Scenarios, line)
	with, without := 0.0, 0.0
	for _, s := range r.Scenarios {
		with, without = with+s.Headroom.Contention, without+s.Blind.Contention
	}
	r.Forecast = new(with / max(calm, without))
}

func (t *policyResult) add(c *outcome) {
	t.Contention += c.sumLost()
	t.Migrations += len(c.migrations)
}

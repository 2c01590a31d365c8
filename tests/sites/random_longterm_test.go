package sites_test

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/sites"
	"headroom/tests/sites/poolmodel"
	"headroom/tests/sites/verdicts"
)

var (
	falsePurchases  = rate{"purchases without growth", 0.1}
	missedShortages = rate{"shortages without a date, or outside its range", 0.25}
)

// playEvents judges the long-term advice for a history with events, such as holidays or replaced hosts.
func playEvents(t *testing.T, seed uint64, sum *tally) {
	events := drawEvents(seed)
	grows := seed%4 >= 2

	for _, s := range verdicts.PlayHistory(t, sites.DrawEventful(seed, grows, events...)) {
		if s.IsFaulty() {
			t.Logf("after %q: %v", events, s)
		}

		switch s.Kind {
		case verdicts.NoPurchase:
			sum.count(falsePurchases, s.IsFaulty())
		case verdicts.Shortage:
			sum.count(missedShortages, s.IsFaulty())
		default:
			if s.IsFaulty() {
				t.Errorf("the advice is unstable or unsafe: %s", s.Kind)
			}
		}

		if s.Kind == verdicts.StableAdvice {
			sum.expect("compared purchases", countIf(s.IsEventful))
		}
	}
}

// drawEvents gives four successive seeds the same event, and some seeds a combination.
func drawEvents(seed uint64) (events []sites.Event) {
	const combined = 3

	if seed%3 == 0 {
		events = append(events, sites.LongHistory)
	}

	index := int(seed / 4 % uint64(len(sites.Events)+1))
	if index < len(sites.Events) {
		return append(events, sites.Events[index])
	}

	for _, i := range rand.New(rand.NewPCG(seed, 1)).Perm(len(sites.Events))[:combined] {
		events = append(events, sites.Events[i])
	}

	return events
}

var (
	missedDates = rate{"growing sites whose true date lies outside the range", 0.25}
	falseDates  = rate{"dates without growth", 0.1}
	rangeWidth  = ratio{"width of the range, against the true runway", 2}
)

// playRunway asks when a site with steady growth loses N+1. Every seventh site does not grow.
func playRunway(t *testing.T, seed uint64, sum *tally) {
	grows := seed%7 != 0
	site := sites.DrawGrowing(seed, grows)
	trueDays := float64(site.EndDay - site.HistoryDays)

	sites.Run(t, "advise", func(s *sites.Site) {
		s.StartGrowing(site)
		runway := sites.Ask[api.Capacity](s.Hosts[0], "GET /capacity", nil).Runway
		hasDate := runway.State == api.RunwayEnds
		t.Logf("grows: %t, loses N+1 in %g days: %s", grows, trueDays, runway.Explain())

		switch {
		case !grows:
			sum.count(falseDates, hasDate)
		case hasDate:
			earliest := countDays(runway, runway.Trends[0].EarliestAt)
			latest := countDays(runway, runway.Trends[0].LatestAt)
			sum.count(missedDates, trueDays < earliest || min(trueDays, float64(runway.HorizonDays)) > latest)
			sum.add(rangeWidth, latest-earliest, trueDays)
		default:
			sum.count(missedDates, !isRightWithoutDate(runway, trueDays))
		}

		sum.expect("dates", countIf(hasDate))
	})
}

// countDays returns the days until a date of a runway. One beyond the horizon counts as the horizon.
func countDays(r *api.Runway, at time.Time) float64 {
	if at.IsZero() {
		return float64(r.HorizonDays)
	}

	return math.Floor(time.Until(at).Hours() / 24)
}

// isRightWithoutDate reports whether the runway has found the growth, and has promised no more days than there are.
func isRightWithoutDate(r *api.Runway, trueDays float64) bool {
	promised := float64(r.HorizonDays)
	for _, trend := range r.Trends {
		promised = min(promised, countDays(r, trend.EarliestAt))
	}

	return r.HasGrowth() && r.State != api.RunwayExhausted && promised <= trueDays
}

var (
	unwarnedPools     = rate{"pools that fill without a warning in time", 0.25}
	falsePoolWarnings = rate{"warnings about pools that do not fill", 0.1}
)

// playPools follows the storage pools of a host for six weeks.
func playPools(t *testing.T, seed uint64, sum *tally) {
	var pools []poolmodel.Pool
	for i := range uint64(sites.MaxWatchedPools) {
		pools = append(pools, poolmodel.Draw(seed*sites.MaxWatchedPools+i))
	}

	for i, warnings := range sites.WatchPools(t, pools) {
		isWarned := pools[i].IsWarned(warnings)
		if pools[i].Kind.Fills() {
			sum.count(unwarnedPools, !isWarned)
		} else {
			sum.count(falsePoolWarnings, isWarned)
		}
	}
}

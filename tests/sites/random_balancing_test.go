package sites_test

import (
	"math/rand/v2"
	"testing"

	"headroom/tests/sites"
)

// playIncidents balances or packs a site while its hosts crash, reboot or are emptied by hand.
func playIncidents(t *testing.T, seed uint64, sum *tally) {
	r := sites.PlayMessy(t, sites.DrawMessy(seed))
	reportFindings(t, &r)
	t.Logf("%d optional migrations", r.OptionalMigrations)

	sum.expect("optional migrations", r.OptionalMigrations)
}

// playSleep lets hosts sleep, and then needs them.
func playSleep(t *testing.T, seed uint64, sum *tally) {
	r := sites.PlaySleeping(t, sites.DrawSleeping(seed))
	reportFindings(t, &r.Result)
	t.Logf("%d sleeps, %d needs", r.Sleeps, r.Needs)

	sum.expect("sleeps", r.Sleeps)
	sum.expect("needs of a sleeping host", r.Needs)
}

// playSituation provokes a fault that users have reported, with sizes that the seed draws.
func playSituation(t *testing.T, seed uint64, sum *tally) {
	situation := sites.Situations[seed%uint64(len(sites.Situations))]
	r := situation.Play(t, seed)

	faults := r.MovedForLow + r.NeedlessHighMigrations + r.HostsAsleep + r.DelayedReliefs + r.SlowDestinations
	starvesLowVMs := r.LowLostCS > 2*r.ControlLostCS

	if faults > 0 || starvesLowVMs || r.RestoredPreferences < r.BrokenPreferences {
		t.Errorf("%s: %+v", situation.Name, r)
	}

	sum.expect("broken preferences", r.BrokenPreferences)
}

var remainingGap = ratio{"points of memory between the hosts at rest, beyond the least possible gap", 12}

// playSpread balances the memory of a site that begins unbalanced, or gets an empty host.
func playSpread(t *testing.T, seed uint64, sum *tally) {
	site := sites.DrawUnbalanced(seed)
	r := sites.PlayUnbalanced(t, site)
	reportFindings(t, &r.Result)

	if r.RestlessMigrations > 0 {
		t.Errorf("%d migrations after the site had come to rest", r.RestlessMigrations)
	}

	progress, err := site.Replay(r.Migrations)
	if err != nil {
		t.Fatal(err)
	}

	before := progress[0].Gap
	after := progress[len(progress)-1].Gap
	forced := site.FindForcedGap()
	t.Logf("the gap goes from %.0f to %.0f points; %.0f are forced", before, after, forced)

	sum.add(remainingGap, max(0, after-forced), 1)
	sum.expect("migrations", len(r.Migrations))
}

var (
	restlessSites = rate{"sites that still migrate after 90 minutes", 0.1}
	disturbance   = ratio{"core-seconds that a VM asks for during its migration", 60}
	peakSpread    = ratio{"points of memory between the hosts at their fullest hours", 35}
)

// playConsiderate balances a site on which it matters which VM migrates, and when.
func playConsiderate(t *testing.T, seed uint64, sum *tally) {
	site := sites.DrawConsiderateSite(seed)
	r := sites.PlayConsiderateSite(t, site)
	t.Logf("%q: %+v", site.Traits, r)

	forbid(t, "shortages that the history foretold", r.ForetoldShortages)
	forbid(t, "evictions for low priority", r.Evictions)
	forbid(t, "empty plans in quiet hours", r.EmptyPlans)

	sum.count(restlessSites, !r.IsAtRest)
	sum.add(disturbance, r.DisturbanceCS, float64(r.BalanceMigrations))
	sum.add(peakSpread, r.PeakSpreadPoints, 1)
	sum.expect("migrations for load balancing", r.BalanceMigrations)
}

var reweighedPlans = rate{"plans with a step that its source drops", 0.2}

// playPlan applies a whole plan on a site with zones and rules.
func playPlan(t *testing.T, seed uint64, sum *tally) {
	r := sites.ApplyRandomPlan(t, seed)
	reportFindings(t, &r.Result)

	sum.count(reweighedPlans, r.Reweighed > 0)
	sum.expect("steps", r.Steps)
}

var (
	wrongPlanSizes = rate{"plans with over twice or under half the migrations of mode auto", 0.25}
	wrongBenefits  = rate{"reported benefits of over twice or under half what mode auto saves", 0.25}
)

// playAdvice runs a site in mode auto and in mode advise, where an operator approves the plan.
func playAdvice(t *testing.T, seed uint64, sum *tally) {
	// The report mentions no benefit of fewer core-seconds.
	const leastBenefit = 60

	var shuffle *rand.Rand
	if seed%8 >= 4 { // independently of the kind of site
		shuffle = rand.New(rand.NewPCG(seed, 0))
	}

	r := sites.CompareModes(t, sites.DrawAdvised(seed), shuffle)
	reportFindings(t, &r.Result)
	t.Logf("%d migrations planned, %d in mode auto", r.PlannedMigrations, r.AutoMigrations)
	t.Logf("%.0f core-seconds reported, %.0f saved", r.ReportedCS, r.SavedCS)

	sum.count(wrongPlanSizes, differsTwofold(float64(r.PlannedMigrations), float64(r.AutoMigrations), 0.5))

	if max(r.ReportedCS, r.SavedCS) >= leastBenefit {
		sum.count(wrongBenefits, differsTwofold(r.ReportedCS, r.SavedCS, leastBenefit))
	}

	sum.expect("approved steps", r.Approved)
	sum.expect("compared answers", r.Comparisons)
}

// differsTwofold takes the smaller figure to be at least floor.
func differsTwofold(a, b, floor float64) bool {
	return max(a, b) > 2*max(floor, min(a, b))
}

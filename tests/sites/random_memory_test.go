package sites_test

import (
	"testing"

	"headroom/tests/sites"
)

var (
	refusedDrains = rate{"incomplete drains where the peaks fill at most 70 % of the other hosts", 0.1}
	remainingLoss = ratio{"CPU loss on sites with free memory, against that without migrations", 0.2}
	shortageRisk  = ratio{"chance that a host runs out if guests grow beyond their history", 0.25}
)

// playMemory overloads one host of a site that may be overcommitted, and then drains one.
// Odd seeds set planner.memory_overcommit.
func playMemory(t *testing.T, seed uint64, sum *tally) {
	ceiling := 2 * float64(seed%2)
	hasCeiling := ceiling > 0
	site := sites.DrawMemorySite(seed)
	r := sites.PlayMemorySite(t, site, ceiling)
	allocated, used := site.FindShares()
	t.Logf("%.2f allocated, %.2f used: %+v", allocated, used, r)

	if len(r.LackedGiB) > 0 {
		t.Errorf("hosts have run out of memory: %v", r.LackedGiB)
	}

	if r.Failover == sites.FailoverWronglyOK {
		t.Error("N+1 is called OK, but the lost guests cannot boot at full size")
	}

	if r.WasDrainPromised && !r.WasDrained {
		t.Error("the dry run has promised a drain that is incomplete")
	}

	if !hasCeiling && !r.WasOvercommitted && r.BecameOvercommitted {
		t.Error("the site has become overcommitted without consent")
	}

	isForbidden := hasCeiling && r.DrainRatio > ceiling
	if r.DrainShare <= 0.7 && !isForbidden {
		sum.count(refusedDrains, !r.WasDrained)
	}

	if canRelieveOvercommitted(&site) {
		sum.add(remainingLoss, r.LostCS, r.UnrelievedCS)
	}

	sum.expect("migrations", r.Migrations)
}

// playConsent overloads each host in turn. Odd seeds have an operator who changes the site meanwhile.
func playConsent(t *testing.T, seed uint64, sum *tally) {
	site := sites.DrawConsentSite(seed)
	if seed%2 == 0 {
		site = drawOvercommittedSite(seed).WithRecurringOverloads()
	}

	r := sites.PlayConsentSite(t, site)
	t.Logf("%+v", r)

	forbid(t, "migrations beyond the ceiling", r.Exceeded)

	if len(r.LackedGiB) > 0 {
		t.Errorf("hosts have run out of memory: %v", r.LackedGiB)
	}

	sum.add(remainingLoss, r.LostCS, r.UnrelievedCS)
	sum.add(shortageRisk, r.RunsOut.Relieved, 1)
	sum.expect("migrations", r.Migrations)
}

func drawOvercommittedSite(seed uint64) *sites.MemorySite {
	for attempt := uint64(0); ; attempt++ {
		site := sites.DrawMemorySite(seed + attempt<<32)
		if canRelieveOvercommitted(&site) {
			return &site
		}
	}
}

// canRelieveOvercommitted reports whether a site is overcommitted, and has the memory for relief.
func canRelieveOvercommitted(site *sites.MemorySite) bool {
	allocated, used := site.FindShares()
	return allocated >= 1 && allocated <= 1.3 && used >= 0.4 && used <= 0.6
}

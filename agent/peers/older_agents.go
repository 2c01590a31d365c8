package peers

import "headroom/planner"

// limitOvercommit applies the automatic ceiling to a probe of release 0.8.0, which claims the consent to overcommit
// for any relief of an overcommitted host.
func limitOvercommit(need *planner.Need) {
	isDrainOrReturn := need.Drain && need.Home.Overcommit // a broken rule sets Drain too
	hasConsent := isDrainOrReturn || need.Operator || need.RelievesMemory
	if need.Overcommit == planner.OvercommitAnywhere && !hasConsent {
		need.Overcommit = planner.OvercommitToCeiling
	}
}

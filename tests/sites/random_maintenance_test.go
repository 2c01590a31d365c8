package sites_test

import (
	"fmt"
	"testing"

	"headroom/tests/sites"
)

var roundMigrations = ratio{"migrations of a round of drains, against two for each VM", 1.1}

// playMaintenance lets an operator ask, migrate and drain, and then drain and return each host in turn.
func playMaintenance(t *testing.T, seed uint64, sum *tally) {
	r := sites.Play(t, sites.Draw(seed))
	reportFindings(t, &r)

	if len(r.Findings) > 0 {
		failsAlike := func(s sites.Scenario) bool { return new(sites.Play(t, s)).Count(r.Findings[0].Fault) > 0 }
		small := sites.Shrink(sites.Draw(seed), failsAlike)
		t.Logf("This small test fails in the same way:\n\n%s", small.FormatTest(fmt.Sprint("Seed", seed)))
	}

	sum.add(roundMigrations, float64(r.RoundMigrations), 2*float64(r.RoundVMs))
	sum.expect("previews", r.Previews)
	sum.expect("questions with a packing", r.Packable)
	sum.expect("migrations", r.RoundMigrations)
}

// playRolling runs `headroom maintain` with one fault, and follows the printed remedies.
func playRolling(t *testing.T, seed uint64, sum *tally) {
	r := sites.PlayRolling(t, seed)

	isFaulty := len(r.Unsafe) > 0 || r.Stuck != "" || r.NotHome > 0
	hasStopped := r.Stops > 0

	if isFaulty || hasStopped != r.Fault.NeedsOperator() {
		t.Errorf("%+v", r)
	}

	sum.expect("updates", r.Updates)
}

var settlingMigrations = ratio{"migrations with --no-return, against two for each guest", 0.7}

// playSettling updates ten hosts with --no-return, and on every fourth site with all returns.
func playSettling(t *testing.T, seed uint64, sum *tally) {
	if seed%4 == 0 {
		forbid(t, "failures with returns", sites.PlaySettling(t, seed, false).Failures)
		return
	}

	r := sites.PlaySettling(t, seed, true)
	if r.IsFaulty() {
		t.Errorf("%+v", r)
	}

	sum.add(settlingMigrations, float64(r.Migrations), 2*float64(r.Guests))
	sum.expect("migrations", r.Migrations)
}

var (
	unrepaired  = rate{"sites that stay without N+1", 0.05}
	repairSteps = ratio{"steps of a repair, against the fewest", 1.25}
)

// playRepair approves the plan's steps on a site whose free memory is too fragmented for N+1.
func playRepair(t *testing.T, seed uint64, sum *tally) {
	hosts, fewestSteps := sites.DrawFragmented(seed)
	r := sites.PlayRepair(t, hosts)
	reportFindings(t, &r.Result)
	t.Logf("%d steps, of at least %d; repaired: %t", r.Steps, fewestSteps, r.IsRepaired)

	sum.count(unrepaired, !r.IsRepaired)

	if r.IsRepaired {
		sum.add(repairSteps, float64(r.Steps), float64(fewestSteps))
	}
}

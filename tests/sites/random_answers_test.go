package sites_test

import (
	"fmt"
	"testing"

	"headroom/tests/sites"
	"headroom/tests/sites/capacitypages"
	"headroom/tests/sites/verdicts"
)

// playAlerts lets hosts, the network and the target of the notifications fail.
func playAlerts(t *testing.T, seed uint64, sum *tally) {
	incident := sites.DrawAlertIncident(seed)
	r := sites.PlayAlerts(t, incident)
	t.Logf("%+v: %q", incident, r.Messages)

	forbid(t, "lost alerts", r.Lost)
	forbid(t, "false all-clears", r.FalseAllClears)
	forbid(t, "missing ends", r.MissingEnds)

	sum.expect("alerts that were due", r.Due)
}

func wrongVerdicts(kind verdicts.Kind) rate { return rate{fmt.Sprint("wrong: ", kind), 0.05} }

func unknownVerdicts(kind verdicts.Kind) rate {
	limit := 0.05
	if kind == verdicts.Relief { // about one in eight is unknown
		limit = 0.35
	}

	return rate{fmt.Sprint("unknown: ", kind), limit}
}

// playVerdicts holds the answers of two hours against the ground truth, and against each other.
func playVerdicts(t *testing.T, seed uint64, sum *tally) {
	made := map[verdicts.Kind]int{}

	for _, s := range verdicts.PlaySite(t, seed) {
		made[s.Kind]++

		if len(s.Contradictions) > 0 {
			t.Error(s)
		} else if len(s.Errors) > 0 {
			t.Log(s)
		}

		sum.count(wrongVerdicts(s.Kind), len(s.Errors) > 0)

		if !s.MissesHost {
			sum.count(unknownVerdicts(s.Kind), s.IsUnknown)
		}
	}

	for _, kind := range append([]verdicts.Kind{verdicts.Agreement}, verdicts.Kinds...) {
		sum.expect(fmt.Sprint("statements: ", kind), made[kind])
	}
}

// playPages reads the web UI while a host is overloaded.
func playPages(t *testing.T, seed uint64, sum *tally) {
	r := verdicts.PlayPages(t, seed)
	t.Logf("%s: %q, %d remedies", r.Shape, r.Headlines, r.Remedies)

	if faults := r.String(); faults != "" {
		t.Error(faults)
	}

	sum.expect("pages", len(r.Statements))
	sum.expect("remedies", r.Remedies)
}

// playChanges reads the web UI after each action, at each second of a migration, and while a host drops requests.
func playChanges(t *testing.T, seed uint64, sum *tally) {
	r := verdicts.PlayChanges(t, seed)
	t.Logf("%d pages: %q", r.Pages, r.Story)

	for figure, faults := range map[string][]string{
		"stale_claims":        r.StaleClaims,
		"hidden_gaps":         r.HiddenGaps,
		"page_contradictions": r.Contradictions,
		"wrong_page_figures":  r.WrongFigures,
	} {
		sum.count(rate{"sites with " + figure, 0}, len(faults) > 0)

		for _, fault := range faults {
			t.Errorf("%s: %s", figure, fault)
		}
	}

	sum.expect("pages", r.Pages)
	sum.expect("pages during a copy", r.PagesInCopies)
	sum.expect("pages that lacked an answer", r.PartialPages)
}

// playCapacityPages reads Capacity and Report, and carries out the remedy that they advise.
func playCapacityPages(t *testing.T, seed uint64, _ *tally) {
	r := capacitypages.Play(t, seed)

	for what, found := range map[string]capacitypages.Tally{
		"contradictions":  r.Contradictions,
		"wrong figures":   r.WrongFigures,
		"failed remedies": r.FailedRemedies,
	} {
		forbid(t, what, found.Failures)

		if found.Comparisons == 0 {
			t.Errorf("%s: nothing was compared", what)
		}
	}
}

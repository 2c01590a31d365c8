package capacitypages

import (
	"strings"
	"testing"

	"headroom/tests/testutil/require"
)

func TestJudgeNoticesFalsePages(t *testing.T) {
	require.Time(t)

	const oneNode, repairable = 3, 1

	for name, test := range map[string]struct {
		seed     uint64
		old, new string
		tally    func(Outcome) Tally
	}{
		"headline": {oneNode, "N+1 not met", "N+1 OK", func(o Outcome) Tally { return o.Contradictions }},
		"figure":   {oneNode, `"Memory:">`, `"Memory:">1`, func(o Outcome) Tally { return o.WrongFigures }},
		"purchase": {oneNode, "add 2 hosts", "add 1 host", func(o Outcome) Tally { return o.FailedRemedies }},
		"command":  {repairable, "hv3-b", "hv2-a", func(o Outcome) Tally { return o.FailedRemedies }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			distort := func(markup string) string { return strings.ReplaceAll(markup, test.old, test.new) }
			if tally := test.tally(playDistorted(t, test.seed, distort)); len(tally.Failures) == 0 {
				t.Errorf("%d comparisons miss that %q has become %q", tally.Comparisons, test.old, test.new)
			}
		})
	}
}

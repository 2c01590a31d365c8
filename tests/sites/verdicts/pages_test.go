package verdicts

import (
	"fmt"
	"testing"
)

// The first page is that of release 0.9.0 during an upload.
func TestJudgeFindsAPageThatContradictsItself(t *testing.T) {
	uplink := shownGauge{"73 %", "eth0 out: 850 MB/s of 1.2 GB/s"}
	hosts := map[string]shownHost{"hv1": {state: "OK", gauges: [resources]shownGauge{network: uplink}}}
	chart := shownChart{
		name:     "hv1",
		caption:  "eth0 out",
		limit:    "1.2 GB/s",
		present:  "774 MB/s (66 %)",
		forecast: []string{"2 GB/s (160 %)"},
	}

	for verdict, want := range map[string]string{
		"hv1 is short of network bandwidth.": `["the chart's present, 774 MB/s (66 %)" "a gauge far below the limit"]`,
		"All hosts have enough capacity.":    `["the chart's present, 774 MB/s (66 %)" "a forecast above the limit"]`,
	} {
		page := frontPage{verdict: verdict, hosts: hosts, charts: []shownChart{chart}, charted: network}
		s := &Statement{IsEventful: verdict[0] == 'h'}
		compareChart(s, chart, uplink)
		compareVerdict(s, &page)

		if got := fmt.Sprintf("%q", s.Contradictions); got != want {
			t.Errorf("%s: %s, want %s", verdict, got, want)
		}
	}
}

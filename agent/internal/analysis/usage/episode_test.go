package usage

import (
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/units"
)

// sumWaits returns the totals of a VM that needs one core, and waits for these shares of successive steps.
func sumWaits(from time.Time, shares ...float64) *Totals {
	g := Grid{From: from, Step: CoarseStep, Len: len(shares)}
	var used, seconds api.Values
	for _, share := range shares {
		used, seconds = append(used, 1-share), append(seconds, CoarseStep.Seconds())
	}

	table := Table{Seconds: seconds, Measured: Columns{api.MetricCPU: {Mean: used}, api.MetricCPUWait: {Mean: shares}}}
	return &sumTable(table, g, g.Len, &Entry{})[0]
}

func TestIncidentIsJudgedByItsDepthAndLength(t *testing.T) {
	now := time.Date(2027, 1, 30, 0, 0, 0, 0, time.UTC)
	yesterday := now.Add(-units.Day)
	for name, c := range map[string]struct {
		part *Totals
		want time.Duration
	}{
		"a quarter of an hour": {sumWaits(yesterday, 0, 0.19, 0.19, 0.19, 0), 15 * time.Minute},
		"short and deep":       {sumWaits(yesterday, 0, 0.5, 0), 5 * time.Minute},
		"single blips":         {sumWaits(yesterday, 0.12, 0, 0.12, 0, 0.12), 0},
		"long and shallow":     {sumWaits(yesterday, 0.05, 0.05, 0.05, 0.05, 0.05), 0},
	} {
		var account Account
		account.addTotals(sumWaits(now.Add(-20*units.Day), 0.9, 0.9, 0.9, 0.9), now) // worse, but not recent
		account.addTotals(c.part, now)

		if account.Incident.Seconds != c.want.Seconds() {
			t.Errorf("%s: %+v, want %v", name, account.Incident, c.want)
		}
	}
}

package assessment

import (
	"math"
	"reflect"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/analysis/usage"
	"headroom/agent/units"
)

func TestOnlySteadyGrowthIsATrend(t *testing.T) {
	for name, c := range map[string]struct {
		daily api.Values
		want  float64
	}{
		"steady, with an outage and a gap": {api.Values{10, 12, 14, 0, 18, math.NaN(), 22, 24, 26, 28}, 2},
		"a single step":                    {api.Values{10, 10, 10, 10, 10, 30, 30, 30, 30}, 0},
		"shrinking":                        {api.Values{9, 8, 7, 6, 5, 4, 3}, 0},
		"less than a week":                 {api.Values{1, 2, 3, 4, 5, 6}, 0},
	} {
		if got := fitTrend(c.daily).perDay; got != c.want {
			t.Errorf("%s: %v per day, want %v", name, got, c.want)
		}
	}
}

func TestOnlyHeadroomsOwnMigrationsDisplaceAVM(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	got := FindStays([]api.PastMigration{
		{From: "a", To: "b", Ended: at(1), Purpose: "contention"},
		{From: "b", To: "c", Ended: at(2), Purpose: "drain"},
		{From: "c", To: "b", Ended: at(3), Purpose: "return"},
		{From: "b", To: "a", Ended: at(4), Purpose: "balance", Failed: true},
		{From: "b", To: "c", Ended: at(5), Purpose: "manual"},
	}, at(9))
	want := map[Displacement][]Stay{{Actual: "b", Home: "a"}: {{From: at(1), To: at(2)}, {From: at(3), To: at(5)}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCopiesOfAnImportDoNotAddUpToAWeek(t *testing.T) {
	for days, want := range map[float64]int{4: 0, 8: 1} {
		account := usage.Account{Entry: usage.Entry{ID: "idle", IsRunning: true, Sizes: []usage.Size{{VCPUs: 16}}}}
		account.Totals.Imported.CPU = usage.Sum{Seconds: days * units.Day.Seconds(), Peak: 0.1}
		var a api.Assessment
		AssessVMs(&a, MergeAccounts(map[string][]usage.Account{"a": {account}, "b": {account}}), time.Time{})
		if len(a.Oversized) != want {
			t.Errorf("%v days: %+v", days, a.Oversized)
		}
	}
}

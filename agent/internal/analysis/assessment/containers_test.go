package assessment

import (
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/analysis/usage"
)

func TestContainersStayOutOfTheListsOfVMs(t *testing.T) {
	accounts := []usage.Account{{Entry: usage.Entry{ID: "vm"}}, {Entry: usage.Entry{ID: "container", IsContainer: true}}}
	for i := range accounts {
		totals := &accounts[i].Totals
		totals.Measured.CPU = usage.Sum{Seconds: 60, Total: 60}
		totals.Wait = usage.Sum{Seconds: 60, Total: float64(10 + i)}
		totals.Worst.CoreSeconds = 10
	}
	var a api.Assessment
	AssessVMs(&a, MergeAccounts(map[string][]usage.Account{"a": accounts}), time.Time{})
	if len(a.Waited) != 1 || a.Waited[0].ID != "vm" {
		t.Errorf("VMs that waited: %+v", a.Waited)
	}
	if waited, _, _ := a.ListGuests(); len(waited) != 2 || waited[0].ID != "container" {
		t.Errorf("guests that waited: %+v", waited)
	}
}

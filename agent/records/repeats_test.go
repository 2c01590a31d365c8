package records

import (
	"fmt"
	"testing"
	"time"

	"headroom/agent/history/historytest"
	"headroom/planner"
)

// Later rounds overwrite the reasons of a repeated decision, so a peak that was sat out needs a record of its own.
func TestSatOutPeakIsADecisionOfItsOwn(t *testing.T) {
	l, err := LoadDecisions(&historytest.Store{})
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 9, 1, 20, 0, 0, 0, time.UTC)
	end := at.Add(time.Hour)
	for i, c := range []struct {
		peakEndsAt time.Time
		isNew      bool
	}{{time.Time{}, true}, {end, true}, {end.Add(5 * time.Minute), false}, {time.Time{}, true}} {
		d := planner.Decision{ID: fmt.Sprint("a-", i), At: at.Add(time.Duration(i) * time.Minute), Action: planner.ActionStay, PeakEndsAt: c.peakEndsAt}
		if isNew := l.Add(d); isNew != c.isNew {
			t.Errorf("round %d is a new decision: %v", i, isNew)
		}
	}
}

func TestDecisionIsAnswerableByItsVM(t *testing.T) {
	l, err := LoadDecisions(&historytest.Store{})
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 9, 1, 20, 0, 0, 0, time.UTC)
	l.Add(planner.Decision{ID: "a-b1", At: at, Action: planner.ActionApprove, VM: "id1", VMName: "web", To: "b"})
	l.Add(planner.Decision{ID: "a-9", At: at.Add(time.Hour), Action: planner.ActionStay})
	for _, vm := range []string{"web", "id1"} {
		if d, ok := l.FindAnswerable(vm); !ok || d.Decision.ID != "a-b1" {
			t.Errorf("answerable decision about %s: %+v, %v", vm, d, ok)
		}
	}
	if d, ok := l.FindAnswerable("db"); ok {
		t.Errorf("a decision about a VM without one: %+v", d)
	}
}

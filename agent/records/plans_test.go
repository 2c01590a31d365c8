package records

import (
	"testing"
	"time"

	"headroom/agent/history/historytest"
	"headroom/planner"
)

// A plan is one decision while it stands, whoever is asked to take the VM. An operator can
// answer it by the name of the VM.
func TestPlannedMigrationIsOneDecision(t *testing.T) {
	l, err := LoadDecisions(&historytest.Store{})
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2026, 9, 1, 20, 0, 0, 0, time.UTC)
	for i, to := range []planner.HostID{"b", "c", ""} {
		d := planner.Decision{ID: "a-" + string(to) + "1", At: at.Add(time.Duration(i) * time.Minute),
			Action: planner.ActionPlan, VM: "id1", VMName: "web", To: to}
		if isNew := l.Add(d); isNew != (i == 0) {
			t.Errorf("plan to %q is a new decision: %v", to, isNew)
		}
	}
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

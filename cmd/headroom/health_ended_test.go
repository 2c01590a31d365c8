package main

import (
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"headroom/agent/api"
)

func TestEndedProblemIsNoAlarmAndHasNoRemedy(t *testing.T) {
	for _, endedAt := range []time.Time{{}, time.Now()} {
		problem := api.HealthProblem{Severity: api.SeverityCritical, Remedy: "keep it off", ClearSince: endedAt}
		got := renderTable(func(w *tabwriter.Writer) { writeProblem(w, problem) })

		isOpen := endedAt.IsZero()
		if strings.Contains(got, "CRITICAL") != isOpen || strings.Contains(got, "keep it off") != isOpen {
			t.Errorf("open: %t\n%s", isOpen, got)
		}
	}
}

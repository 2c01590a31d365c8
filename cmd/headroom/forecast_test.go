package main

import (
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"headroom/agent/api"
)

// TestForecastShowsBothForecasts: the next day by the hour, and by its quarters where the
// demand changes.
func TestForecastShowsBothForecasts(t *testing.T) {
	loss := 0.5
	near := api.Forecast{Unit: "cores", Ready: true, Method: "blend", StepS: 10, Levels: []float64{0.5, 0.9}, Steps: [][]float64{{1, 2}}, Peak: []float64{1, 2}}
	far := near
	far.StepS, far.Steps, far.Peak = 900, nil, []float64{6, 6.5}
	far.Members = []api.ForecasterMember{{Name: "similar-day", Loss: &loss, Weight: 0.9}, {Name: "lstm", Off: true, Why: "loses to naive"}}
	for i := range 96 {
		q := []float64{0.5, 0.6}
		if i >= 5 && i < 9 {
			q = []float64{6, 6.5}
		}
		far.Steps = append(far.Steps, q)
	}
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	forecastTable(w, api.VMForecast{Name: "web1", CPU: near, Far: &api.FarForecast{From: time.Date(2026, 1, 5, 2, 0, 0, 0, time.Local), CPU: far}})
	w.Flush()
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"10 s 1.00 2.00", "Mon 02:00 0.50 0.60 Mon 03:00 0.50 0.60 Mon 03:15 6.00 6.50",
		"Mon 04:15 0.50 0.60", "Mon 05:00 0.50 0.60 Mon 06:00",
		"peak 6.00 6.50", "similar-day 0.5000 0.90 on", "lstm - 0.00 off: loses to naive", "Tue 01:00"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

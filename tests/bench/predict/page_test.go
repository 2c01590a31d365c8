package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/bench/report"
)

// TestPage writes a page with one table of each kind.
func TestPage(t *testing.T) {
	all := results{
		tables: []setTable{{set: &traceSet{title: "CPU"}, rows: []summary{{name: "selected", mase: 0.5}}}},
		hosts:  []hostTable{{set: "CPU", hosts: 3}},
		spots:  hotSpotTable{series: 1, windows: 2, days: 3, rows: []hotSpotRow{{kind: "rise", found: 1}}},
		costs:  section{"Cost", "Less is better.", "| what | cost |\n"},
	}
	file := filepath.Join(t.TempDir(), "forecasts.md")
	filled := report.NewPage("Forecasts", "What.", "make bench-predict")
	all.fillPage(filled)
	if err := filled.WriteFile(file); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| selected | 0.500 |", "3 hosts", "| rise | 0.50 |", "## Cost\n\nLess is better.", "## Data"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

package display

import (
	"fmt"
	"time"

	"headroom/agent/api"
)

// TabulateRecord compares the expected CPU peaks of the last weeks with those that came.
func TabulateRecord(weeks []api.PastWeek) Table {
	table := Table{
		Title: "Expected and actual CPU peaks",
		Note: api.SummarizeRecord(
			weeks,
		) + " Each week was expected from up to five before it. Figures are hourly means, in cores.",
		Head: []string{"Week from", "Usual", "High", "Actual"},
	}

	formatCores := func(cores float64) string { return fmt.Sprintf("%.1f", cores) }

	for _, week := range weeks {
		from := week.From.UTC().Format(time.DateOnly)
		table.addRow("", from, formatCores(week.UsualCores), formatCores(week.HighCores), formatCores(week.Cores))
	}

	return table
}

package display

import (
	"fmt"
	"time"

	"headroom/agent/api"
)

// TabulateRecord compares the expected CPU peaks of the last weeks with those that came.
func TabulateRecord(weeks []api.PastWeek) Table {
	formatCores := func(cores float64) string { return fmt.Sprintf("%.1f", cores) }
	columns := Columns[api.PastWeek]{
		{Head: "Week from", Cell: func(w api.PastWeek) string { return w.From.UTC().Format(time.DateOnly) }},
		{Head: "Usual", Cell: func(w api.PastWeek) string { return formatCores(w.UsualCores) }},
		{Head: "High", Cell: func(w api.PastWeek) string { return formatCores(w.HighCores) }},
		{Head: "Actual", Cell: func(w api.PastWeek) string { return formatCores(w.Cores) }},
	}

	const method = " Each week was expected from up to five before it. Figures are hourly means, in cores."

	table := columns.Tabulate(weeks, GapsInVerdict).WithTitle("Expected and actual CPU peaks")
	table.Note = api.SummarizeRecord(weeks) + method

	return table
}

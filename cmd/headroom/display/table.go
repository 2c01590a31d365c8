package display

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

// Table is a list with a heading. [Columns.Tabulate] builds it.
type Table struct {
	Title string
	Note  string
	Head  []string
	Rows  []Row
	// Gaps are shown with the table, also if it has no rows.
	Gaps Gaps
}

// Gaps are sentences about the hosts whose data a list lacks.
type Gaps []string

var (
	// NoGaps is for a list that a single source has given, or that has a row for each host which has not answered.
	NoGaps Gaps
	// GapsInVerdict is for one of several parts of an answer whose verdict names the missing hosts.
	GapsInVerdict Gaps
)

// Row is a line of a Table.
type Row struct {
	Cells []string
	Subject
}

// Subject is what a Row is about.
type Subject struct {
	// VM is the UUID of the VM in the first cell. Period is the time that the row is about, and At a moment that is
	// worth a diagnosis. All may be empty.
	VM     string
	Period api.Period
	At     time.Time
	// Guests are those in the first cell of a row that has no VM.
	Guests []api.PlanName
	// IsIncident is true if the first cell is the start of Period, in which the VM was slow.
	IsIncident bool
}

// WithoutColumns returns a copy of the table.
func (t Table) WithoutColumns(heads ...string) Table {
	keep := func(cells []string) (kept []string) {
		for i, cell := range cells {
			if !slices.Contains(heads, t.Head[i]) {
				kept = append(kept, cell)
			}
		}

		return kept
	}

	out := t
	out.Head, out.Rows = keep(t.Head), slices.Clone(t.Rows)
	for i := range out.Rows {
		out.Rows[i].Cells = keep(t.Rows[i].Cells)
	}

	return out
}

// WithTitle returns a copy of the table.
func (t Table) WithTitle(title string) Table {
	t.Title = title
	return t
}

// InCapitals returns a copy of the table with the headings that a terminal shows.
func (t Table) InCapitals() Table {
	t.Head = slices.Clone(t.Head)
	for i, head := range t.Head {
		t.Head[i] = strings.ToUpper(head)
	}

	return t
}

// limitRows keeps the first rows, and says so in the title.
func (t *Table) limitRows(limit int) {
	if len(t.Rows) > limit {
		t.Title += fmt.Sprintf(" (%d of %d; `headroom report --json` has all)", limit, len(t.Rows))
		t.Rows = t.Rows[:limit]
	}
}

// DescribeMissing returns a sentence for each host whose data is not included.
func DescribeMissing(missing []api.SilentHost) (sentences Gaps) {
	for _, m := range missing {
		sentences = append(sentences, fmt.Sprintf("Data of %s is missing: %s.", m.Host, m.Problem))
	}

	return sentences
}

// ContinueRow inserts a line below a row, with text in the last columns only.
func (t *Table) ContinueRow(row int, cells ...string) {
	indent := make([]string, len(t.Head)-len(cells))
	t.Rows = slices.Insert(t.Rows, row+1, Row{Cells: append(indent, cells...)})
}

package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"headroom/cmd/headroom/display"
)

// PrintResult writes v as JSON if the user gave --json, and the table otherwise.
func PrintResult(out io.Writer, asJSON bool, v any, table func(w *tabwriter.Writer)) error {
	if asJSON {
		return WriteJSON(out, v)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	table(w)
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// WriteJSON writes indented JSON.
func WriteJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// WriteRow writes one line of a table. The tabwriter aligns the cells.
func WriteRow(w io.Writer, cells ...string) {
	escaped := make([]string, len(cells))
	for i, cell := range cells {
		escaped[i] = strings.ReplaceAll(cell, "\t", `\t`) // a tab in a name would begin a column
	}
	fmt.Fprintln(w, display.Printable(strings.Join(escaped, "\t")))
}

// WriteTable writes the headings, the rows, the note and the gaps of a table.
func WriteTable(w io.Writer, t display.Table) {
	WriteRow(w, t.Head...)

	for _, row := range t.Rows {
		var cells []string
		for _, cell := range row.Cells {
			cells = append(cells, strings.ReplaceAll(cell, "\n", `\n`)) // a line break in a name would begin a row
		}

		WriteRow(w, cells...)
	}

	if t.Note != "" {
		WriteRow(w, t.Note)
	}

	WriteGaps(w, t.Gaps)
}

// WriteGaps names the hosts that a list lacks.
func WriteGaps(w io.Writer, gaps display.Gaps) {
	for _, sentence := range gaps {
		WriteRow(w, sentence)
	}
}

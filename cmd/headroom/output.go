package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"headroom/cmd/headroom/internal/retro"
	"headroom/cmd/headroom/internal/words"
)

// printResult writes v as JSON if the user gave --json, and the table otherwise.
func (e *env) printResult(v any, table func(w *tabwriter.Writer)) error {
	if e.json {
		return writeJSON(e.out, v)
	}
	w := tabwriter.NewWriter(e.out, 0, 0, 2, ' ', 0)
	table(w)
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

func writeJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// writeRow writes one line of a table. The tabwriter aligns the cells.
func writeRow(w io.Writer, cells ...string) {
	fmt.Fprintln(w, words.Printable(strings.Join(cells, "\t")))
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func itoa(n int) string { return strconv.Itoa(n) }

// joinNotes joins two notes, either of which may be empty.
func joinNotes(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

// cellEscapes keep a name within its cell.
var cellEscapes = strings.NewReplacer("\t", `\t`, "\n", `\n`)

// writeTables writes the tables that have rows, each after an empty line.
func writeTables(w io.Writer, tables ...retro.Table) {
	for _, t := range tables {
		if len(t.Rows) == 0 {
			continue
		}
		writeRow(w)
		if t.Title != "" {
			writeRow(w, t.Title+":")
		}
		writeRow(w, strings.ToUpper(strings.Join(t.Head, "\t")))
		for _, row := range t.Rows {
			var cells []string
			for _, cell := range row.Cells {
				cells = append(cells, cellEscapes.Replace(cell))
			}
			writeRow(w, cells...)
		}
		if t.Note != "" {
			writeRow(w, t.Note)
		}
	}
}

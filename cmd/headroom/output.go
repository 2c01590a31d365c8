package main

import (
	"io"
	"strconv"
	"text/tabwriter"

	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

func (e *env) printResult(v any, table func(w *tabwriter.Writer)) error {
	return cli.PrintResult(e.out, e.json, v, table)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func itoa(n int) string { return strconv.Itoa(n) }

// writeTables writes the tables that have rows, each after an empty line, and the gaps of all.
func writeTables(w io.Writer, tables ...display.Table) {
	for _, t := range tables {
		if len(t.Rows) == 0 {
			cli.WriteGaps(w, t.Gaps)
			continue
		}

		cli.WriteRow(w)

		if t.Title != "" {
			cli.WriteRow(w, t.Title+":")
		}

		cli.WriteTable(w, t.InCapitals())
	}
}

// writeTableOr writes a sentence in place of a table without rows.
func writeTableOr(w io.Writer, t display.Table, ifEmpty string) {
	if len(t.Rows) > 0 {
		cli.WriteTable(w, t)
		return
	}

	cli.WriteRow(w, ifEmpty)
	cli.WriteGaps(w, t.Gaps)
}

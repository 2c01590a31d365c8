package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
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
func writeRow(w io.Writer, cells ...string) { fmt.Fprintln(w, printable(strings.Join(cells, "\t"))) }

// printable writes control characters as escapes, but for tabs and line ends: the name of a VM must
// not steer the terminal.
func printable(text string) string {
	isControl := func(r rune) bool {
		return unicode.IsControl(r) && r != '\t' && r != '\n' || unicode.Is(unicode.Bidi_Control, r)
	}
	if !strings.ContainsFunc(text, isControl) {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if isControl(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

const absent = "-" // stands in tables for an unknown value

func formatCores(v float64) string { return fmt.Sprintf("%.2f", v) }
func formatMiB(v float64) string   { return fmt.Sprintf("%.0f", v) }

// formatOptional formats a value that may be nil.
func formatOptional(v *float64, format string) string {
	if v == nil {
		return absent
	}
	return fmt.Sprintf(format, *v)
}

func formatOptionalTime(t *time.Time) string {
	if t == nil {
		return absent
	}
	return formatTime(*t)
}

// formatTime returns the local time of day. It adds the date if t is more than 20
// hours away.
func formatTime(t time.Time) string {
	t = t.Local()
	if time.Since(t) > 20*time.Hour || time.Until(t) > 20*time.Hour {
		return t.Format("2006-01-02 15:04:05")
	}
	return t.Format("15:04:05")
}

func formatSeconds(s float64) string {
	return time.Duration(s * float64(time.Second)).Round(time.Second).String()
}

func orDash(s string) string {
	if s == "" {
		return absent
	}
	return s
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

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
)

// series has the values of one figure, one for each round.
type series []float64

// quantile interpolates between the values. It is NaN if there are none.
func (s series) quantile(q float64) float64 {
	if len(s) == 0 {
		return math.NaN()
	}
	v := slices.Sorted(slices.Values(s))
	at := q * float64(len(v)-1)
	low := int(at)
	if low+1 == len(v) {
		return v[low]
	}
	return v[low] + (at-float64(low))*(v[low+1]-v[low])
}

func (s series) median() float64 { return s.quantile(0.5) }

// dividedBy divides round by round, so that a disturbance of both in the same round
// cancels out.
func (s series) dividedBy(t series) series {
	out := make(series, min(len(s), len(t)))
	for i := range out {
		out[i] = s[i] / t[i]
	}
	return out
}

// minus subtracts round by round.
func (s series) minus(t series) series {
	out := make(series, min(len(s), len(t)))
	for i := range out {
		out[i] = s[i] - t[i]
	}
	return out
}

// jsonNames are the names of the figures in the last line, in this order.
var jsonNames = []string{
	"pass_hot_us_per_vm", "pass_cold_us_per_vm", "kept_open_ratio", "readfile_ratio", "libvirt_ratio",
	"loop_10hz_cpu_percent", "tail_ns_per_switch", "textbook_ns_per_switch", "io_ns_per_io", "net_us_per_tap",
	"accuracy_sd_percent", "allocs_per_pass",
}

// row is one figure of a table.
type row struct {
	what, unit string
	values     series
}

// section is one table, with one sentence that says how to read it.
type section struct {
	title, howToRead string
	rows             []row
}

// results collects what the stages measure.
type results struct {
	sections []section
	figures  map[string]float64 // of the last line, by name
}

func newResults() *results { return &results{figures: map[string]float64{}} }

// startSection begins a new table. The following rows belong to it.
func (r *results) startSection(title, howToRead string) {
	r.sections = append(r.sections, section{title: title, howToRead: howToRead})
}

// addRow adds a figure to the current table. If key is not empty, the figure is also
// part of the last line, under that name.
func (r *results) addRow(key, what, unit string, values series) {
	s := &r.sections[len(r.sections)-1]
	s.rows = append(s.rows, row{what, unit, values})
	if key != "" {
		r.figures[key] = values.median()
	}
}

func (s *section) table() string {
	var b strings.Builder
	b.WriteString("| figure | unit | median | quartiles | rounds |\n| --- | --- | --: | --: | --: |\n")
	for _, w := range s.rows {
		fmt.Fprintf(&b, "| %s | %s | %s | %s .. %s | %d |\n", w.what, w.unit, formatFigure(w.values.median()),
			formatFigure(w.values.quantile(0.25)), formatFigure(w.values.quantile(0.75)), len(w.values))
	}
	return b.String()
}

// formatFigure prints three significant digits, or a whole number from 100 on.
func formatFigure(v float64) string {
	if math.Abs(v) >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

// json returns the last line of the output. A figure that was not measured is null.
func (r *results) json() (string, error) {
	var parts []string
	for _, k := range jsonNames {
		value := "null"
		if v, ok := r.figures[k]; ok && !math.IsNaN(v) && !math.IsInf(v, 0) {
			text, err := json.Marshal(math.Round(v*1e4) / 1e4)
			if err != nil {
				return "", err
			}
			value = string(text)
		}
		parts = append(parts, fmt.Sprintf("%q:%s", k, value))
	}
	return "{" + strings.Join(parts, ",") + "}", nil
}

// MarshalJSON returns the last line.
func (r *results) MarshalJSON() ([]byte, error) {
	line, err := r.json()
	return []byte(line), err
}

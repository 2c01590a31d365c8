package main

import (
	"fmt"
	"math"
	"strings"

	"headroom/predict"
)

// section is one table, for the terminal and for the page in the docs.
type section struct{ title, howToRead, table string }

// summary holds one method's means over the series of a set. Each series counts the same.
type summary struct {
	name                                      string
	mase, rmse, pin95, q95, peakPin, peakHeld float64
	fitMS                                     float64
}

func summariseResult(r result) summary {
	out := summary{name: r.name, fitMS: math.NaN()}
	mean := func(read func(*predict.Score) float64) float64 {
		var sum float64
		for i := range r.scores {
			sum += read(&r.scores[i]) / float64(len(r.scores))
		}
		return sum
	}
	out.mase = mean((*predict.Score).MASE)
	out.rmse = math.Sqrt(mean(func(s *predict.Score) float64 { return s.RMSE() * s.RMSE() }))
	out.pin95 = mean((*predict.Score).Pinball95)
	out.q95 = mean((*predict.Score).Coverage)
	out.peakPin = mean((*predict.Score).PeakPinball95)
	out.peakHeld = mean((*predict.Score).PeakCoverage)
	if len(r.fit) > 0 {
		out.fitMS = 0
		for _, v := range r.fit {
			out.fitMS += 1000 * v / float64(len(r.fit))
		}
	}
	return out
}

// setTable compares the methods on one set.
type setTable struct {
	set  *traceSet
	rows []summary
}

func newSetTable(s *traceSet, rs []result) setTable {
	t := setTable{set: s}
	for _, r := range rs {
		t.rows = append(t.rows, summariseResult(r))
	}
	return t
}

// findRow returns the row of a method.
func (t *setTable) findRow(name string) (summary, bool) {
	for _, r := range t.rows {
		if r.name == name {
			return r, true
		}
	}
	return summary{}, false
}

// bestR returns the smallest value of any method of R.
func (t *setTable) bestR(read func(summary) float64) float64 {
	best := math.Inf(1)
	for _, r := range t.rows {
		if strings.HasPrefix(r.name, "R ") {
			best = min(best, read(r))
		}
	}
	return best
}

func (t *setTable) section() section {
	var b strings.Builder
	b.WriteString("| method | MASE | RMSE | pinball 0.95 | at or below q95 | peak pinball 0.95 | peak at or below q95 | fit, ms |\n")
	b.WriteString("| --- | --: | --: | --: | --: | --: | --: | --: |\n")
	for _, r := range t.rows {
		fit := "-"
		if !math.IsNaN(r.fitMS) {
			fit = fmt.Sprintf("%.1f", r.fitMS)
		}
		fmt.Fprintf(&b, "| %s | %.3f | %.2f | %.3f | %.3f | %.3f | %.3f | %s |\n",
			r.name, r.mase, r.rmse, r.pin95, r.q95, r.peakPin, r.peakHeld, fit)
	}
	return section{
		title: fmt.Sprintf("%s, %d series", t.set.title, len(t.set.series)),
		howToRead: fmt.Sprintf("MASE is the mean absolute error of the median forecast, divided by the mean change between samples. "+
			"Lower is better for MASE, RMSE and the pinball losses. "+
			"The share of values at or below the 0.95 quantile should be 0.950 (%d forecasts of each series).", t.set.origins),
		table: b.String(),
	}
}

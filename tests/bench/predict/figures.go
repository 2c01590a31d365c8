package main

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"headroom/predict"
	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
)

// results are all tables, and the figures of the last line of output.
type results struct {
	tables  []setTable
	hosts   []hostTable
	spots   hotSpotTable
	costs   section
	figures map[string]float64
}

// sections returns the tables that were made.
func (r *results) sections() (out []section) {
	for i := range r.tables {
		out = append(out, r.tables[i].section())
	}
	for i := range r.hosts {
		out = append(out, r.hosts[i].section())
	}
	if r.spots.series > 0 {
		out = append(out, r.spots.section())
	}
	if r.costs.table != "" {
		out = append(out, r.costs)
	}
	return out
}

func (r *results) print(out io.Writer) {
	for _, s := range r.sections() {
		fmt.Fprintf(out, "\n## %s\n\n%s\n\n%s", s.title, s.howToRead, s.table)
	}
}

// collectFigures compares the selected forecast with the best method of R.
func (r *results) collectFigures() {
	r.figures = map[string]float64{"q95_coverage_min": math.Inf(1), "q95_coverage_max": 0}
	for i := range r.tables {
		t := &r.tables[i]
		ours, _ := t.findRow(predict.Selected)
		r.figures[t.set.name+"_mase_ratio"] = round(ours.mase / t.bestR(func(s summary) float64 { return s.mase }))
		r.figures["q95_coverage_min"] = min(r.figures["q95_coverage_min"], round(ours.q95))
		r.figures["q95_coverage_max"] = max(r.figures["q95_coverage_max"], round(ours.q95))
		if t.set.name == "google_cpu" || t.set.name == "bitbrains_cpu" {
			r.figures[t.set.name+"_pin95_ratio"] = round(ours.pin95 / t.bestR(func(s summary) float64 { return s.pin95 }))
		}
		if stl, ok := t.findRow("R stl_ets"); ok && t.set.name == "bitbrains_cpu" {
			r.figures["bitbrains_cpu_peak_pin95_ratio"] = round(ours.peakPin / stl.peakPin)
		}
		if t.set.name == "google_cpu" {
			own, _ := t.findRow(ownAuto)
			theirs, _ := t.findRow("R auto_arima")
			r.figures["autoarima_fit_ratio"] = own.fitMS / theirs.fitMS
		}
	}
}

func round(v float64) float64 { return math.Round(v*1e4) / 1e4 }

// measureCosts adds what forecasting costs.
func (r *results) measureCosts() error {
	alone, err := updateCost(predict.Config{Step: sampleTime, Season: 24 * time.Hour}, 2*day)
	if err != nil {
		return err
	}
	lstm, err := updateCost(predict.Config{Step: sampleTime, Season: 24 * time.Hour, LSTM: true}, 2*day)
	if err != nil {
		return err
	}
	percents, kb, err := fleetCost()
	if err != nil {
		return err
	}
	r.figures["update_ms"] = alone
	percent := percents[len(percents)/2]
	r.figures["cpu_percent_200vm_4signals"] = percent
	r.costs = section{"Cost", "The CPU time and memory that forecasting uses.", fmt.Sprintf(`| what | cost |
| --- | --: |
| one sample and one forecast, with a daily season | %.4f ms |
| the same with the LSTM | %.4f ms |
| 200 VMs with 4 signals each, a sample a second: median of five runs | %.2f %% of a CPU (%.2f to %.2f) |
| memory of one forecaster in that setting | %.0f KiB |
`, alone, lstm, percent, percents[0], percents[len(percents)-1], kb)}
	return nil
}

// updateCost returns the mean time of one Observe and one Forecast in ms, over n samples
// after a warm-up of as many. Searches for ARIMA models are included.
func updateCost(c predict.Config, n int) (float64, error) {
	f, err := predict.New(c)
	if err != nil {
		return 0, err
	}
	rng := rand.New(rand.NewPCG(7, 7))
	feed := func() {
		for range n {
			f.Observe(1 + 0.3*rng.NormFloat64()*rng.Float64())
			_ = f.Forecast()
		}
	}
	feed()
	begin := runner.CPUTime()
	for range 4 {
		feed()
	}
	return (runner.CPUTime() - begin).Seconds() * 1000 / float64(4*n), nil
}

// fleetCost runs forecasters for 200 VMs with 4 signals each. After forty simulated
// minutes it measures five times two minutes. The forecasters start at different times,
// and each makes a forecast once in a step. It returns the percentages of one CPU in
// order, and the KiB of each forecaster.
func fleetCost() (percents []float64, kb float64, err error) {
	const n, warm, run, runs = 800, 2400, 120, 5
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	fleet := make([]*predict.Forecaster, n)
	for i := range fleet {
		if fleet[i], err = predict.New(predict.Config{Interval: time.Second, Step: 5 * time.Second}); err != nil {
			return nil, 0, err
		}
	}
	rng := rand.New(rand.NewPCG(3, 3))
	level := make([]float64, n)
	second := func(t int) {
		for i, f := range fleet {
			if t < i%warm/2 {
				continue // not started yet
			}
			level[i] = min(max(0.1, level[i]+0.01*rng.NormFloat64()), 4)
			f.Observe(level[i] * (1 + 0.05*rng.NormFloat64()))
			if (t+i)%5 == 0 {
				_ = f.Forecast()
			}
		}
	}
	for t := range warm {
		second(t)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	for t := warm; t < warm+runs*run; {
		begin := runner.CPUTime()
		for range run {
			second(t)
			t++
		}
		percents = append(percents, 100*(runner.CPUTime()-begin).Seconds()/run)
	}
	slices.Sort(percents)
	return percents, float64(after.HeapAlloc-before.HeapAlloc) / 1024 / n, nil
}

// fillPage fills the page of results.
func (r *results) fillPage(page *report.Page) {
	page.AddSection("Methods", "These rows appear in the tables below.", `| row | what it is |
| --- | --- |
| selected | the members of the ensemble, combined and calibrated. On Bitbrains it has a daily season, unlike the agent's near forecast |
| naive, ses, holt, decay, theta, ar, arima, seasonal, blend, rise | its members |
| lstm, selected with lstm | a small neural network, and the forecast when it takes part |
| `+ownAuto+` | package predict/arima by itself, fitted once as R's auto.arima is |
| R ... | the methods of R's package forecast, fitted once, with their states updated for each forecast |
`)
	for _, s := range r.sections() {
		page.AddSection(s.title, s.howToRead, s.table)
	}
	page.AddSection("Data", "All series are public.", `| data | where |
| --- | --- |
| Google cluster data 2011 | <https://github.com/google/cluster-data> |
| Bitbrains, GWA-T-12 of the Grid Workloads Archive | <https://atlarge-research.com/gwa-t-12/> |
| Numenta Anomaly Benchmark, for the hot spots | <https://github.com/numenta/NAB> |
`)
}

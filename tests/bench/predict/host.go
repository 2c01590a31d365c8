package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"gonum.org/v1/gonum/stat"

	"headroom/predict"
)

// hostTable compares forecasts of the sum of several VMs with simple rules on the past of
// the sum, or of each VM.
type hostTable struct {
	set   string
	hosts int
	rows  []hostRow
}

type hostRow struct {
	name   string
	scores []predict.Score
}

const (
	hostVMs        = 8
	hostsGoogle    = 200 // VMs sampled for hosts
	hostsBitbrains = 64  // windows
	hostHistory    = 24  // samples that the simple rules look back on: two hours
	hostTrain      = 200
	hostResidue    = 96 // one-step errors from which the correlation is estimated
)

// scoreHostsOfSet makes hosts of hostVMs series each, at random.
func scoreHostsOfSet(s *traceSet, rng *rand.Rand) (hostTable, error) {
	t := hostTable{set: s.title}
	order := rng.Perm(len(s.series))
	for ; len(order) >= hostVMs; order = order[hostVMs:] {
		vms := make([][]float64, hostVMs)
		for i := range vms {
			vms[i] = s.series[order[i]]
		}
		if err := t.addHost(s, vms); err != nil {
			return t, err
		}
		t.hosts++
	}
	return t, nil
}

func (t *hostTable) addHost(s *traceSet, vms [][]float64) error {
	fs := make([]*predict.Forecaster, len(vms))
	errors := make([][]float64, len(vms))
	for i := range fs {
		f, err := predict.New(forecastConfig(s, false))
		if err != nil {
			return err
		}
		fs[i] = f
	}
	sum := make([]float64, len(vms[0]))
	scores := map[string]*predict.Score{}
	var names []string
	add := func(name string, steps []predict.Quantiles, peak predict.Quantiles, truth []float64) {
		if scores[name] == nil {
			scores[name] = &predict.Score{Name: name, Unit: meanChange(sum[:s.train])}
			names = append(names, name)
		}
		scores[name].Add(steps, peak, truth)
	}
	for _, x := range vms {
		for t, v := range x {
			sum[t] += v
		}
	}
	for now := range sum[:len(sum)-horizon] {
		parts := make([]predict.Forecast, len(fs))
		for i, f := range fs {
			if fc := f.Forecast(); len(fc.Steps) > 0 {
				errors[i] = append(errors[i], vms[i][now]-fc.Steps[0][0])
			}
			f.Observe(vms[i][now])
			parts[i] = f.Forecast()
		}
		if now+1 < s.train || (now+1-s.train)%s.every != 0 {
			continue
		}
		truth := sum[now+1 : now+1+horizon]
		host := predict.Sum(parts, errorCorrelation(errors))
		add("sum of forecasts, residual correlation", host.Steps, host.Peak, truth)
		alone := predict.Sum(parts, nil)
		add("sum of forecasts, independent", alone.Steps, alone.Peak, truth)
		for name, level := range historyBaselines(vms, sum, now) {
			add(name, flatForecast(level), flatForecast(level)[0], truth)
		}
	}
	slices.Sort(names)
	for _, n := range names {
		i := slices.IndexFunc(t.rows, func(r hostRow) bool { return r.name == n })
		if i < 0 {
			i = len(t.rows)
			t.rows = append(t.rows, hostRow{name: n})
		}
		t.rows[i].scores = append(t.rows[i].scores, *scores[n])
	}
	return nil
}

// errorCorrelation returns the correlation of the last one-step errors.
func errorCorrelation(errors [][]float64) func(i, j int) float64 {
	return func(i, j int) float64 {
		n := min(len(errors[i]), len(errors[j]), hostResidue)
		if n < hostResidue/2 {
			return 0
		}
		// NaN when one of them is constant, which Sum takes for 0.
		return stat.Correlation(errors[i][len(errors[i])-n:], errors[j][len(errors[j])-n:], nil)
	}
}

// historyBaselines are two rules from the literature: the mean of the sum plus N standard
// deviations (Bashir et al., EuroSys 2021), for several N so that the best one can be
// compared, and the sum of the percentiles of each VM, as in Resource Central (Cortez et
// al., SOSP 2017).
func historyBaselines(vms [][]float64, sum []float64, now int) map[string]float64 {
	out := map[string]float64{}
	mean, sd := stat.PopMeanStdDev(sum[now+1-hostHistory:now+1], nil)
	for _, n := range []float64{1.645, 2, 3, 5} {
		out[fmt.Sprintf("N-sigma, N = %.4g", n)] = mean + n*sd
	}
	for _, p := range []float64{0.9, 0.95, 0.99} {
		var total float64
		for _, x := range vms {
			history := slices.Clone(x[now+1-hostHistory : now+1])
			slices.Sort(history)
			total += stat.Quantile(p, stat.Empirical, history, nil)
		}
		out[fmt.Sprintf("sum of percentiles, P%.0f", 100*p)] = total
	}
	return out
}

// flatForecast returns a forecast of the same value for all steps and quantiles.
func flatForecast(level float64) []predict.Quantiles {
	out := make([]predict.Quantiles, horizon)
	for h := range out {
		for l := range out[h] {
			out[h][l] = level
		}
	}
	return out
}

func (t *hostTable) section() section {
	var b strings.Builder
	b.WriteString("| method | peak pinball 0.95 | peak at or below q95 | step pinball 0.95 | step at or below q95 |\n")
	b.WriteString("| --- | --: | --: | --: | --: |\n")
	for _, r := range t.rows {
		m := summariseResult(result{name: r.name, scores: r.scores})
		fmt.Fprintf(&b, "| %s | %.3f | %.3f | %.3f | %.3f |\n", r.name, m.peakPin, m.peakHeld, m.pin95, m.q95)
	}
	return section{
		title: fmt.Sprintf("Sum of %d series: %s, %d hosts", hostVMs, t.set, t.hosts),
		howToRead: "Forecasts of a whole host's demand for the next hour. " +
			"A lower pinball loss is better, and the share of values at or below the 0.95 quantile should be 0.950.",
		table: b.String(),
	}
}

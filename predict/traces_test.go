package predict

import (
	"bufio"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"gonum.org/v1/gonum/stat"
)

// TestTraces forecasts traces with samples of 5 minutes one hour ahead. It expects what must be so
// on every set: quantiles that are calibrated, and a smaller loss than naive's. It makes one set
// itself. If HEADROOM_TRACES names a folder with the unpacked public traces (20110303, GCD_VMs,
// fastStorage), it takes these too.
func TestTraces(t *testing.T) {
	t.Run("made", func(t *testing.T) { checkForecasts(t, makeTraces(), 200) })
	root := os.Getenv("HEADROOM_TRACES")
	if root == "" {
		return
	}
	for _, set := range []struct {
		name, glob string
		column     int
		separator  string
		from, to   int
		mean, sd   float64 // series below are left out
	}{
		{"planetlab", "20110303/*", 0, " ", 200, 288, 10, 3},
		{"google-cpu", "GCD_VMs/*", 0, ",", 200, 288, 0, 0.1},
		{"google-mem", "GCD_VMs/*", 1, ",", 200, 288, 0, 0.1},
		{"bitbrains-cpu", "*/*.csv", 4, ";", 2016, 2304, 10, 3},
	} {
		t.Run(set.name, func(t *testing.T) {
			names, err := filepath.Glob(filepath.Join(root, set.glob))
			if err != nil {
				t.Fatal(err)
			}
			var traces [][]float64
			for i := 1; i < len(names) && len(traces) < 60; i += 2 { // the others served to choose constants
				x := readColumn(t, names[i], set.column, set.separator)
				if len(x) < set.to {
					continue
				}
				if mean, sd := stat.PopMeanStdDev(x[:set.from], nil); mean >= set.mean && sd >= set.sd {
					traces = append(traces, x[:set.to])
				}
			}
			checkForecasts(t, traces, set.from)
		})
	}
}

// makeTraces returns days of demand in percent: a daily wave, a level that wanders, noise and rare bursts.
func makeTraces() [][]float64 {
	rng := rand.New(rand.NewPCG(1, 2))
	traces := make([][]float64, 24)
	for i := range traces {
		base, noise, phase, level := 20+30*rng.Float64(), 1+4*rng.Float64(), rng.Float64(), 0.0
		for step := range 288 {
			level = 0.9*level + rng.NormFloat64()
			x := base + 8*math.Sin(2*math.Pi*(float64(step)/288+phase)) + level + noise*rng.NormFloat64()
			if rng.IntN(50) == 0 {
				x += 15 * rng.ExpFloat64()
			}
			traces[i] = append(traces[i], max(0, x))
		}
	}
	return traces
}

// checkForecasts scores the forecasts from the given sample on.
func checkForecasts(t *testing.T, traces [][]float64, from int) {
	var skill, steps, peaks []float64
	for _, x := range traces {
		scores, err := Backtest(Config{Step: 5 * time.Minute}, x, from, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		skill = append(skill, 1-scores[0].Pinball()/scores[1].Pinball())
		steps = append(steps, scores[0].Coverage())
		peaks = append(peaks, scores[0].PeakCoverage())
	}
	s, c, p := stat.Mean(skill, nil), stat.Mean(steps, nil), stat.Mean(peaks, nil)
	t.Logf("%d series: skill %.3f; at or below the 0.95 quantile: steps %.3f, peaks %.3f", len(steps), s, c, p)
	if !(s > 0) {
		t.Errorf("skill %.3f: naive is no worse", s)
	}
	if !(c > 0.92 && c < 0.98 && p > 0.9) {
		t.Errorf("coverage of the 0.95 quantile: steps %.3f, peaks %.3f", c, p)
	}
}

func readColumn(t *testing.T, name string, i int, separator string) (out []float64) {
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	last := ""
	for s := bufio.NewScanner(f); s.Scan(); {
		cells := strings.FieldsFunc(s.Text(), func(r rune) bool { return strings.ContainsRune(separator+"\t ", r) })
		if len(cells) <= i || len(cells) > 2 && cells[0] == last {
			continue // Bitbrains repeats some timestamps
		}
		if v, err := strconv.ParseFloat(cells[i], 64); err == nil {
			out, last = append(out, v), cells[0]
		}
	}
	return out
}

// indicator is 1 for true, so that shares can be added up.
func indicator(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

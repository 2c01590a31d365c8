package traces

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"headroom/planner/simulate"
)

// daySteps is the number of lines in a PlanetLab file: one every five minutes.
const daySteps = 288

const hourSteps = daySteps / 24

// readPlanetLab reads files of one day or of several.
func readPlanetLab(dir string, names []string) (simulate.Setup, error) {
	ids := make([]string, len(names))
	demand := make([][]float32, len(names))
	for i, name := range names {
		text, err := readFile(name)
		if err != nil {
			return simulate.Setup{}, err
		}
		if demand[i], err = parsePercents(text); err != nil {
			return simulate.Setup{}, fmt.Errorf("read trace %s: %w", name, err)
		}
		ids[i] = filepath.Base(name)
	}
	steps := len(slices.MinFunc(demand, func(a, b []float32) int { return len(a) - len(b) }))
	for i := range demand {
		if len(demand[i]) >= steps+hourSteps {
			return simulate.Setup{}, fmt.Errorf("read trace %s: it has %d values, and another file %d: give files of the same time",
				names[i], len(demand[i]), steps)
		}
		demand[i] = demand[i][:steps] // a recording may have ended a moment later
	}
	return simulate.PlanetLab(filepath.Base(dir), ids, demand, 800, 4096), nil
}

// parsePercents parses a file of 288 lines with integers from 0 to 100.
func parsePercents(text string) ([]float32, error) {
	words := strings.Fields(text)
	if first, _, _ := strings.Cut(text, "\n"); len(strings.Fields(first)) == 2 {
		return parseTwoColumns(words)
	}
	if len(words) < daySteps {
		return nil, fmt.Errorf("%d values, want %d: %w", len(words), daySteps, ErrNoTrace)
	}
	out := make([]float32, len(words))
	for k, word := range words {
		v, err := strconv.Atoi(word)
		if err != nil || v < 0 || v > 100 {
			return nil, fmt.Errorf("line %d: %q is not a percentage: %w", k+1, word, ErrNoTrace)
		}
		out[k] = float32(v) / 100
	}
	return out, nil
}

// parseTwoColumns parses a file of the Google cluster's VMs: 288 lines with the percents of CPU and
// of memory. It returns those of CPU.
func parseTwoColumns(words []string) ([]float32, error) {
	if len(words) < 2*daySteps {
		return nil, fmt.Errorf("%d lines, want %d: %w", len(words)/2, daySteps, ErrNoTrace)
	}
	out := make([]float32, daySteps)
	for i := range out {
		x, err := strconv.ParseFloat(words[2*i], 64)
		if err != nil || !(x >= 0 && x < 1000) {
			return nil, fmt.Errorf("line %d: %.20q is not a percentage: %w", i+1, words[2*i], ErrNoTrace)
		}
		out[i] = float32(min(100, x) / 100)
	}
	return out, nil
}

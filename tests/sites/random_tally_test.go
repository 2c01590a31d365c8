package sites_test

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
)

// rate is the share of cases that an estimate or a search misses, as it sometimes does by its nature.
type rate struct {
	name  string
	limit float64
}

// ratio is a cost divided by its reference, each summed over all sites.
type ratio struct {
	name  string
	limit float64
}

type fraction struct{ part, whole float64 }

// tally adds up the sites of a kind. They may add to it concurrently, and it is read after the last.
type tally struct {
	mu     sync.Mutex
	rates  map[rate]fraction
	ratios map[ratio]fraction
	acts   map[string]int
}

func newTally() *tally {
	return &tally{rates: map[rate]fraction{}, ratios: map[ratio]fraction{}, acts: map[string]int{}}
}

// count adds one case to a rate.
func (t *tally) count(r rate, isMissed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	sum := t.rates[r]
	t.rates[r] = fraction{sum.part + float64(countIf(isMissed)), sum.whole + 1}
}

func (t *tally) add(r ratio, cost, reference float64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	sum := t.ratios[r]
	t.ratios[r] = fraction{sum.part + cost, sum.whole + reference}
}

// expect counts something that must happen on some site. Agents that do nothing would break no invariant.
func (t *tally) expect(act string, times int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.acts[act] += times
}

func countIf(holds bool) int {
	if holds {
		return 1
	}

	return 0
}

// judge returns a line for each figure, and whether that figure is acceptable.
func (t *tally) judge() map[string]bool {
	lines := map[string]bool{}

	for r, sum := range t.rates {
		// This allows one miss among few cases, but never all of them.
		allowed := math.Ceil(r.limit * (sum.whole - 1))
		line := fmt.Sprintf("%s: %g of %g, at most %g", r.name, sum.part, sum.whole, allowed)
		lines[line] = sum.part <= allowed
	}

	for r, sum := range t.ratios {
		line := fmt.Sprintf("%s: %.3g, at most %g", r.name, sum.part/sum.whole, r.limit)
		lines[line] = sum.part <= r.limit*sum.whole
	}

	for act, times := range t.acts {
		lines[fmt.Sprintf("%s: %d, at least 1", act, times)] = times > 0
	}

	return lines
}

func (t *tally) listViolations() []string {
	lines := t.judge()
	maps.DeleteFunc(lines, func(_ string, isAcceptable bool) bool { return isAcceptable })

	return slices.Sorted(maps.Keys(lines))
}

func (t *tally) String() string {
	return strings.Join(slices.Sorted(maps.Keys(t.judge())), "\n")
}

func TestTallyHoldsEachFigureToItsLimit(t *testing.T) {
	sum := newTally()

	for i := range 40 {
		sum.count(rate{"at its limit", 0.05}, i < 2)
		sum.count(rate{"above its limit", 0.05}, i < 3)
	}

	sum.count(rate{"only case", 0.5}, true)
	sum.add(ratio{"cheap", 2}, 4, 2)
	sum.add(ratio{"dear", 2}, 5, 2)
	sum.expect("once", 1)
	sum.expect("once", 0)
	sum.expect("never", 0)

	want := []string{
		"above its limit: 3 of 40, at most 2",
		"dear: 2.5, at most 2",
		"never: 0, at least 1",
		"only case: 1 of 1, at most 0",
	}
	if got := sum.listViolations(); !slices.Equal(got, want) {
		t.Errorf("the violations are %q, want %q", got, want)
	}
}

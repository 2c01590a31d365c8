package predict

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestExpectedExcess(t *testing.T) {
	exact := Quantiles{2, 2, 2, 2, 2}
	if below, at := exact.ExpectedExcess(1.5), exact.ExpectedExcess(2); below != 0.5 || at != 0 {
		t.Errorf("a certain demand of 2 exceeds 1.5 by %v and 2 by %v", below, at)
	}
	// For a normal demand it is known: sd * (phi(z) - z*(1-Phi(z))).
	normal := Quantiles{10, 10.6745, 11.2816, 11.6449, 12.3263}
	for _, z := range []float64{-3, -1, 0, 0.5, 1, 1.5, 3} {
		want := math.Exp(-z*z/2)/math.Sqrt(2*math.Pi) - z*math.Erfc(z/math.Sqrt2)/2
		if got := normal.ExpectedExcess(10 + z); math.Abs(got-want) > 0.025 {
			t.Errorf("normal demand, capacity at z=%v: %.3f in excess, exact %.3f", z, got, want)
		}
	}
	if got := normal.Mean(); math.Abs(got-10) > 0.001 {
		t.Errorf("mean of a normal demand around 10: %v", got)
	}
}

// The expected excess is the integral of the probability, also where quantiles are equal.
func TestExpectedExcessAgreesWithTheProbability(t *testing.T) {
	for _, q := range []Quantiles{{2, 3, 4, 5, 7}, {1, 1, 1, 4, 9}, {0, 0, 2, 2, 2}} {
		const dx = 0.001
		sum := 0.0
		for i := 60_000; i >= 0; i-- {
			level := dx * float64(i)
			if sum += dx * q.ExceedProbability(level+dx/2); math.Abs(q.ExpectedExcess(level)-sum) > 0.002 {
				t.Fatalf("%v above %v: %v, the integral is %v", q, level, q.ExpectedExcess(level), sum)
			}
		}
	}
}

func TestExceedProbabilityInvertsTheQuantile(t *testing.T) {
	q := Quantiles{20, 21, 23, 24, 27}
	for p := 0.001; p < 1; p += 0.002 {
		if got := 1 - q.ExceedProbability(q.At(p)); math.Abs(got-p) > 1e-9 {
			t.Errorf("probability %v comes back as %v", p, got)
		}
	}
}

func TestRemovingWhatWasAddedLeavesTheSame(t *testing.T) {
	a, b := Quantiles{1, 1.1, 1.3, 1.5, 2}, Quantiles{3, 3.1, 4, 5.5, 9}
	s := NewRunningSum(2, 0.2)
	s.Add([]Quantiles{a, a}, &b, 1)
	want := s.Clone()
	for range 1000 {
		s.Add([]Quantiles{b}, &b, 1)
		s.Add([]Quantiles{b}, &b, -1)
	}
	if diff := cmp.Diff(append(want.Steps(), want.Peak()), append(s.Steps(), s.Peak()), cmpopts.EquateApprox(0, 1e-6)); diff != "" {
		t.Errorf("adding and removing 1000 times changed the sum:\n%s", diff)
	}
}

package limit

import (
	"math"
	"testing"
)

type recorder struct {
	testing.TB
	hasFailed bool
}

func (r *recorder) Errorf(string, ...any) { r.hasFailed = true }

func TestOnlyFiguresWithinTheLimitPass(t *testing.T) {
	for _, c := range []struct {
		got                 float64
		isAtMost, isAtLeast bool
	}{
		{got: 2, isAtMost: true},
		{got: 3, isAtMost: true, isAtLeast: true},
		{got: 4, isAtLeast: true},
		{got: math.NaN()},
	} {
		upper := &recorder{TB: t}
		AtMost(upper, "figure", c.got, 3)

		lower := &recorder{TB: t}
		AtLeast(lower, "figure", c.got, 3)

		if upper.hasFailed == c.isAtMost || lower.hasFailed == c.isAtLeast {
			t.Errorf("%v: AtMost fails: %t, AtLeast fails: %t", c.got, upper.hasFailed, lower.hasFailed)
		}
	}
}

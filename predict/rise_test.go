package predict

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestOnlyASteadyRiseIsContinued(t *testing.T) {
	for name, c := range map[string]struct {
		added       func(second float64) float64
		least, most float64 // of the highest Rise
	}{
		"noise":               {func(float64) float64 { return 0 }, 0, 0},
		"a step":              {func(float64) float64 { return 1 }, 0, 0},
		"a step within 4 s":   {func(s float64) float64 { return min(1, s/4) }, 0, 0},
		"a ramp of a minute":  {func(s float64) float64 { return min(1, s/60) }, 0.6, 1.3},
		"a ramp of 5 minutes": {func(s float64) float64 { return s / 300 }, 0.1, 0.6},
	} {
		f, err := New(Config{Interval: time.Second, Step: 10 * time.Second, Horizon: 12})
		if err != nil {
			t.Fatal(err)
		}
		rng, highest := rand.New(rand.NewPCG(1, 2)), 0.0
		for second := -600.0; second < 150; second++ {
			x := 0.5
			if second > 0 {
				x += c.added(second)
			}
			f.Observe(x * (1 + 0.02*rng.NormFloat64()))
			highest = max(highest, f.Forecast().Rise)
		}
		if highest < c.least || highest > c.most {
			t.Errorf("%s: a rise of up to %.2f, want %v to %v", name, highest, c.least, c.most)
		}
	}
}

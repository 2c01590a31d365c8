package predict

import (
	"math"
	"testing"
)

func TestDemandOfAVMThatIsHeldBack(t *testing.T) {
	type sample struct{ used, most, want float64 }
	for name, samples := range map[string][]sample{
		"all is served":                    {{0.2, 0.2, 0.2}, {0.7, 0.7, 0.7}, {0.1, 0.1, 0.1}},
		"a small VM whose work queues up":  {{0.2, 0.2, 0.2}, {0.2, 1, 0.25}, {0.2, 1, 0.25}, {0.2, 0.2, 0.2}},
		"a busy VM that neighbours crowd":  {{4, 4, 4}, {1, 4, 4}, {1, 4, 4}},
		"and that then needs less":         {{4, 4, 4}, {1, 4, 4}, {1, 2, 2}, {1, 4, 2}},
		"a sample that is missing between": {{4, 4, 4}, {math.NaN(), math.NaN(), math.NaN()}, {1, 4, 4}},
	} {
		var e DemandEstimator
		for i, s := range samples {
			if got := e.Estimate(s.used, s.most); math.Abs(got-s.want) > 1e-9 || math.IsNaN(got) != math.IsNaN(s.want) {
				t.Errorf("%s, sample %d: %v cores, want %v", name, i, got, s.want)
			}
		}
	}
}

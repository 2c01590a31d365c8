package predict

import (
	"cmp"
	"math"
	"slices"
)

// decayingHistogram forecasts the distribution of the recent past for every step. It wins
// on noise around a constant level. The past is the step means of the last eight
// horizons, and a value that is one horizon older weighs half as much. The half-life is
// that of the histograms in Google's Autopilot (Rzadca et al., EuroSys 2020), but there
// are no buckets: the values themselves are kept in order.
type decayingHistogram struct {
	s      *series
	stride int
	ring   []float64 // the newest value is at next-1
	next   int
	sorted []agedValue
	weight []float64 // by age in strides
	cached Quantiles
}

type agedValue struct {
	value float64
	slot  int
}

const decayHorizons = 8

func newDecayingHistogram(s *series) *decayingHistogram {
	span := s.perStep * s.horizon
	m := &decayingHistogram{s: s, stride: max(1, s.perStep/2, span/48), cached: unknownQuantiles()}
	n := max(8, decayHorizons*span/m.stride)
	m.weight = make([]float64, n)
	for i := range m.weight {
		m.weight[i] = math.Exp2(-float64(i*m.stride) / float64(max(span, 4)))
	}
	return m
}

func (m *decayingHistogram) Name() string { return "decay" }

func (m *decayingHistogram) Observe(float64) {
	y := m.s.stepMean(0)
	if m.s.t%int64(m.stride) != 0 || math.IsNaN(y) {
		return
	}
	m.insert(y)
	m.cached = m.weightedQuantiles()
}

func (m *decayingHistogram) insert(y float64) {
	slot := m.next
	if len(m.ring) < len(m.weight) {
		slot = len(m.ring)
		m.ring = append(m.ring, y)
	} else {
		i, _ := slices.BinarySearchFunc(m.sorted, agedValue{m.ring[slot], slot}, compareAged)
		m.sorted = slices.Delete(m.sorted, i, i+1)
		m.ring[slot] = y
		m.next = (slot + 1) % len(m.ring)
	}
	i, _ := slices.BinarySearchFunc(m.sorted, agedValue{y, slot}, compareAged)
	m.sorted = slices.Insert(m.sorted, i, agedValue{y, slot})
}

func compareAged(a, b agedValue) int {
	if a.value != b.value {
		return cmp.Compare(a.value, b.value)
	}
	return a.slot - b.slot
}

// weightedQuantiles returns the quantiles of the values, which count less the older they are.
func (m *decayingHistogram) weightedQuantiles() Quantiles {
	n := len(m.ring)
	newest := (m.next + n - 1) % n
	var all quantileSum
	for _, w := range m.weight[:n] {
		all.total += w
	}
	for _, v := range m.sorted {
		age := newest - v.slot
		if age < 0 {
			age += n
		}
		all.add(v.value, m.weight[age])
	}
	return all.quantiles()
}

func (m *decayingHistogram) Forecast(h int, dst []Quantiles) bool {
	if len(m.ring) == 0 {
		return false
	}
	for i := range dst[:h] {
		dst[i] = m.cached
	}
	return true
}

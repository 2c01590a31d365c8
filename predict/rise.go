package predict

import (
	"fmt"
	"math"
)

// rise extrapolates demand that climbs now. It sees a climb while it is young, before the
// other members lose enough to change their weights. Only while demand climbs does it
// have a forecast.
//
// A climb is the slope of a line fitted to the last 4, 8, .. 64 samples. Single jumps are
// removed first, so that a step or a burst is not taken for a climb. It counts as a rise
// when it is far outside of the climbs that noise causes and that are usual for this
// series.
//
// Nobody knows how long a rise will last. Given that it has lasted for a time a, it lasts
// for another a*p/(1-p) with the probability 1-p (Gott, Nature 363, 1993). So the median
// rise goes on for as long as it has lasted, and one in ten for nine times as long. A
// young rise therefore raises the high quantiles at once and the median hardly.
type rise struct {
	s      *series
	ring   [longestRise + 1]float64 // known samples only
	n      int64
	usual  [len(riseSpans)]runningMoments             // climbs of each span
	recent [len(riseSpans)][riseLearningDelay]float64 // climbs that usual does not contain yet
	noise  runningMoments                             // variance, from second differences
	jumped int64                                      // time of the last jump; 0: never
	active bool
	age    float64 // samples
	slope  float64 // per sample
	from   float64 // demand when it began
	score  float64 // climb over the usual one when the rise was detected
}

const (
	longestRise = 64
	// riseLearningDelay is the number of samples after which a climb counts as usual. Until
	// then a new rise can be detected.
	riseLearningDelay = 8
	minRiseSamples    = 8 // needed to know what is usual
	riseThreshold     = 5 // standard deviations
)

// riseSpans are the numbers of samples over which climbs are measured.
var riseSpans = [...]int{4, 8, 16, 32, 64}

func newRise(s *series) *rise { return &rise{s: s} }

func (m *rise) Name() string { return "rise" }

func (m *rise) sampleAt(i int) float64 { return m.ring[(m.n-int64(i))%int64(len(m.ring))] }

func (m *rise) Observe(x float64) {
	if math.IsNaN(x) {
		if m.s.gap > m.s.perStep+3 {
			m.active = false
		}
		if m.active {
			m.age++
		}
		return
	}
	m.n++
	m.ring[m.n%int64(len(m.ring))] = x
	m.updateNoise(x)
	if m.active {
		m.updateRise()
	}
	m.detectRise()
}

// updateNoise estimates the noise from second differences, in which a steady climb does
// not show. A jump is not noise. But the noise of demand grows with demand, so the
// estimate grows with the square of the jump.
func (m *rise) updateNoise(x float64) {
	if m.n <= 2 {
		return
	}
	before := m.sampleAt(1)
	if m.n > 8 && x-before > 6*m.noiseLevel() {
		grown := min(10, x/max(before, 0.1*x))
		m.noise.mean *= grown * grown
		m.noise.n = min(m.noise.n, 10)
		m.jumped = m.n
	}
	if m.jumped > 0 && m.n-m.jumped < 2 {
		return
	}
	d := x - 2*before + m.sampleAt(2)
	m.noise.addBounded(d*d/6, errorMemory)
}

// noiseLevel returns the change between two samples that noise alone causes. A small
// share of the demand is added, so that rounding in a series without noise is not taken
// for a climb.
func (m *rise) noiseLevel() float64 { return math.Sqrt(2*m.noise.mean) + 0.005*m.sampleAt(0) }

// fittedClimb returns by how much a line through the last samples climbs, without jumps. The
// times are evenly spaced, which makes this faster than gonum's regression (BenchmarkClimb).
func (m *rise) fittedClimb(samples int) float64 {
	var path [longestRise + 1]float64
	for i := range samples {
		path[i] = m.sampleAt(samples-i-1) - m.sampleAt(samples-i)
	}
	m.removeJumps(path[:samples])
	var sum, cross float64
	n := float64(samples)
	for i, d := range path[:samples] {
		sum += d
		cross += (float64(i+1) - n/2) * sum
	}
	// Least squares: the times are 0..n, and the sum of their squared deviations is
	// n(n+1)(n+2)/12.
	return cross * 12 / ((n + 1) * (n + 2))
}

// removeJumps sets single jumps among the differences d to 0: the largest ones, and at
// most a quarter of all. A jump is far larger than the noise and than the other
// differences. In a steep climb all differences are alike, and none is removed.
func (m *rise) removeJumps(d []float64) {
	least := 5 * m.noiseLevel()
	var total float64
	for _, v := range d {
		total += math.Abs(v)
	}
	for n := len(d); n > len(d)-max(2, len(d)/8); n-- {
		top := 0
		for i, v := range d {
			if math.Abs(v) > math.Abs(d[top]) {
				top = i
			}
		}
		jump := math.Abs(d[top])
		total -= jump
		if jump < least || jump < 2.5*total/float64(n-1) {
			return
		}
		d[top] = 0
	}
}

// detectRise compares the present climbs with the usual ones and then updates what is
// usual.
func (m *rise) detectRise() {
	for i, span := range riseSpans {
		if m.n <= int64(span) {
			return
		}
		usual, climb := &m.usual[i], m.fittedClimb(span)
		byNoise := m.noiseLevel() * math.Sqrt(6/float64(span))
		sd := max(usual.sd(), byNoise)
		if m.n > minRiseSamples && climb > riseThreshold*sd && sd > 0 && !m.active {
			m.startRise(span, climb, min(climb/sd, maxDemand))
		}
		late := &m.recent[i][m.n%riseLearningDelay]
		if m.n > int64(span+riseLearningDelay) && (!m.active || m.n%8 == 0) {
			usual.add(*late, 4*errorMemory)
		}
		*late = climb
	}
}

func (m *rise) startRise(samples int, climb, score float64) {
	m.active, m.score = true, score
	m.age = float64(samples)
	m.slope = climb / float64(samples)
	m.from = m.sampleAt(samples)
}

// updateRise updates the slope of the rise, and ends the rise when the last samples no
// longer climb.
func (m *rise) updateRise() {
	m.age++
	span := int(min(m.age, longestRise, float64(m.n-1)))
	// The slope between the first two and the last two of eight samples.
	recent := (m.sampleAt(0) + m.sampleAt(1) - m.sampleAt(6) - m.sampleAt(7)) / 12
	if m.n > 8 && recent < 0.3*m.slope {
		m.active = false
		return
	}
	m.slope = m.fittedClimb(span) / float64(span)
	if m.slope <= 0 {
		m.active = false
	}
}

// remainingSamples returns for how many more samples the rise lasts, at quantile level p.
func (m *rise) remainingSamples(p float64) float64 { return m.age * p / (1 - p) }

func (m *rise) Forecast(h int, dst []Quantiles) bool {
	if !m.active {
		return false
	}
	k := float64(m.s.perStep)
	level := (m.sampleAt(0) + m.sampleAt(1) + m.slope) / 2 // mean of two samples, moved to now
	noise := math.Sqrt(m.noise.mean / k)
	for i := range dst[:h] {
		ahead := float64(i+1)*k - (k-1)/2 // the middle of the step
		for j, p := range Levels {
			dst[i][j] = level + m.slope*min(ahead, m.remainingSamples(p)) + normalQuantiles[j]*noise
		}
		dst[i].makeValid()
	}
	return true
}

// steadyClimb returns the mean of what the rise will add within some samples. It is 0 unless each
// of the last three stretches of samples climbed. A step lies within two.
func (m *rise) steadyClimb(samples float64) float64 {
	const stretch = 6
	if !m.active || m.n < 3*stretch+2 {
		return 0
	}
	for _, ago := range [...]int{0, stretch, 2 * stretch} {
		climb := (m.sampleAt(ago) + m.sampleAt(ago+1) - m.sampleAt(ago+stretch) - m.sampleAt(ago+stretch+1)) / 2
		if !(climb > m.slope*stretch/3) {
			return 0
		}
	}
	return m.slope * m.age * math.Log1p(samples/m.age)
}

// forecastPeak returns the last step, which is the highest while demand rises.
func (m *rise) forecastPeak(dst *Quantiles) bool {
	steps := make([]Quantiles, m.s.horizon)
	if !m.Forecast(len(steps), steps) {
		return false
	}
	*dst = steps[len(steps)-1]
	return true
}

func (m *rise) explain(sample float64) string {
	if m.sampleAt(0) <= m.from { // single samples are noisier than the trend
		return fmt.Sprintf("demand rose by %.3g a second on average over %.4g s, %.1f times its usual change, and is now %.4g",
			m.slope/sample, m.age*sample, m.score, m.sampleAt(0))
	}
	return fmt.Sprintf("demand rose from %.4g to %.4g in %.4g s (%.3g a second), %.1f times its usual change",
		m.from, m.sampleAt(0), m.age*sample, m.slope/sample, m.score)
}

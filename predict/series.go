package predict

import "math"

// series is the recent past, which all members share: the samples, and the mean over one
// step that ends at each of them. That mean is the quantity that is forecast.
type series struct {
	perStep, horizon  int
	t                 int64     // samples seen, missing ones included
	samples, means    []float64 // rings of samples and of step means
	observed, missing int64
	gap               int // samples missing in a row until now
}

func newSeries(c Config) *series {
	means := c.horizonSamples() + 1
	if c.LSTM { // it trains on inputs from before the last horizon
		means += lstmSteps * c.perStep()
	}
	s := &series{perStep: c.perStep(), horizon: c.Horizon,
		samples: make([]float64, max(fitWindow, c.perStep())), means: make([]float64, means)}
	for _, ring := range [][]float64{s.samples, s.means} {
		for i := range ring {
			ring[i] = math.NaN()
		}
	}
	return s
}

// addSample takes the next sample, NaN when missing. The step mean is known when at least
// half of its samples are.
func (s *series) addSample(x float64) {
	s.t++
	s.samples[s.t%int64(len(s.samples))] = x
	if math.IsNaN(x) {
		s.missing++
		s.gap++
	} else {
		s.observed++
		s.gap = 0
	}
	var sum float64
	var n int
	for back := range s.perStep {
		if v := s.sampleAt(back); !math.IsNaN(v) {
			sum += v
			n++
		}
	}
	y := math.NaN()
	if n > 0 && 2*n >= s.perStep {
		y = min(sum/float64(n), maxDemand) // rounding may exceed it
	}
	s.means[s.t%int64(len(s.means))] = y
}

// atStepEnd says whether a step ends with the last sample. Forecasts are kept and scored
// only then.
func (s *series) atStepEnd() bool { return s.t%int64(s.perStep) == 0 }

// sampleAt returns the sample back samples ago, NaN when missing.
func (s *series) sampleAt(back int) float64 {
	return s.samples[ringIndex(s.t-int64(back), len(s.samples))]
}

// stepMean returns the mean of the step that ended back samples ago.
func (s *series) stepMean(back int) float64 { return s.means[ringIndex(s.t-int64(back), len(s.means))] }

// ringIndex returns t modulo n, also of a negative t.
func ringIndex(t int64, n int) int {
	if t >= 0 && t <= math.MaxUint32 { // many processors divide 32 bits three times as fast as 64
		return int(uint32(t) % uint32(n))
	}
	return int((t%int64(n) + int64(n)) % int64(n))
}

// recentSamples returns up to most samples, the oldest first.
func (s *series) recentSamples(most int) []float64 {
	n := int(min(int64(most), s.t, int64(len(s.samples))))
	out := make([]float64, n)
	for i := range out {
		out[i] = s.sampleAt(n - 1 - i)
	}
	return out
}

// recentPeak returns the highest step mean of the horizon that ends now. It is NaN when
// more than a quarter of the steps are missing.
func (s *series) recentPeak() float64 {
	best, n := math.Inf(-1), 0
	at := ringIndex(s.t, len(s.means))
	for range s.horizon {
		if v := s.means[at]; !math.IsNaN(v) {
			if n++; v > best {
				best = v
			}
		}
		if at -= s.perStep; at < 0 {
			at += len(s.means)
		}
	}
	if n == 0 || 4*n < 3*s.horizon {
		return math.NaN()
	}
	return best
}

// lag is a horizon at which forecasts are scored. Only one forecast in stride samples is
// kept: outcomes that overlap teach little, and the rings stay small. A stride is a
// multiple of a step.
type lag struct {
	steps, samples, stride int
	// last is the last answer of ringSlot, for all copies of the lag. Each member asks for
	// the same time, and to divide anew took a tenth of a forecast's time.
	last *slot
}

// slot is the place in a ring at time t; -1: there is none.
type slot struct {
	t     int64
	index int
}

func newLag(steps, perStep int) lag {
	l := lag{steps: steps, samples: steps * perStep, stride: perStep, last: &slot{}}
	for d := 2 * perStep; d <= l.samples/5; d += perStep {
		if l.samples%d == 0 {
			l.stride = d
		}
	}
	return l
}

// ringSize returns the number of forecasts whose outcomes are not known at one moment.
func (l lag) ringSize() int { return l.samples / l.stride }

// ringSlot returns the place of the forecast whose outcome is known at t. The forecast
// made at t takes it over. ok is false when there is none.
func (l lag) ringSlot(t int64) (i int, ok bool) {
	if l.last.t != t {
		l.findSlot(t)
	}
	return l.last.index, l.last.index >= 0
}

func (l lag) findSlot(t int64) {
	*l.last = slot{t, -1}
	if t%int64(l.stride) == 0 {
		l.last.index = ringIndex(t/int64(l.stride), l.ringSize())
	}
}

// outcomeWeight returns how many independent outcomes one outcome is worth. Its horizon
// overlaps with those of its neighbours.
func (l lag) outcomeWeight() float64 { return float64(l.stride) / float64(l.samples) }

// scoredLags returns the horizons that are scored: the first ones, where outcomes come
// soon, and then each 1.6 times as far as the one before.
func scoredLags(c Config) []lag {
	var out []lag
	for h := 1; h < c.Horizon; h = max(h+1, h*8/5) {
		out = append(out, newLag(h, c.perStep()))
	}
	return append(out, newLag(c.Horizon, c.perStep()))
}

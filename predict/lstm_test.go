package predict

import (
	"math"
	"math/rand"
	"testing"
	"time"
)

// TestLSTMGradient compares the gradient of back-propagation with finite differences.
func TestLSTMGradient(t *testing.T) {
	c, err := Config{Step: time.Second, Horizon: 4, LSTM: true}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	s := newSeries(c)
	m := newLSTM(s, scoredLags(c), nil)
	m.lstmScratch = &lstmScratch{grad: make([]float64, len(m.weights))}
	rng := rand.New(rand.NewSource(4))
	for range 60 {
		s.addSample(rng.Float64())
	}
	for i := range m.weights { // away from the initial weights, many of which are 0
		m.weights[i] += 0.3 * rng.NormFloat64()
	}
	const unit, back = 0.4, 4
	// A smooth loss: half the squared sum of one output's distance to 1.
	loss := func() float64 {
		hidden, _ := m.forwardPass(back, unit)
		d := m.headOutput(&hidden, 1, 2) - 1
		return d * d / 2
	}
	hidden, ok := m.forwardPass(back, unit)
	if !ok {
		t.Fatal("no pass")
	}
	var dh [lstmHidden]float64
	d := m.headOutput(&hidden, 1, 2) - 1
	for j, w := range m.headWeights(m.weights, 1, 2)[:lstmHidden] {
		dh[j] = d * w
	}
	m.backpropagate(dh)
	for i := range lstmGates * lstmIn {
		const eps = 1e-6
		was := m.weights[i]
		m.weights[i] = was + eps
		up := loss()
		m.weights[i] = was - eps
		down := loss()
		m.weights[i] = was
		want := (up - down) / (2 * eps)
		if math.Abs(m.grad[i]-want) > 1e-6+1e-4*math.Abs(want) {
			t.Fatalf("weight %d: gradient %g, moving it gives %g", i, m.grad[i], want)
		}
	}
}

// TestLSTMLearns expects the network to beat naive clearly on a wave whose length varies.
func TestLSTMLearns(t *testing.T) {
	f, err := New(Config{Step: time.Second, Horizon: 6, LSTM: true})
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewSource(9))
	phase := 0.0
	for range 6000 {
		phase += 0.5 + 0.1*rng.NormFloat64()
		f.Observe(1 + math.Max(-0.5, math.Sin(phase)) + 0.02*rng.NormFloat64())
	}
	for _, m := range f.Forecast().Members {
		if m.Name == "lstm" {
			t.Logf("loss %.3f of naive's", m.Ratio)
			if m.Ratio > 0.6 {
				t.Errorf("loss %.3f of naive's after 6000 samples", m.Ratio)
			}
		}
	}
}

// TestLSTMKnowsTheSeason expects the network to forecast a day ahead far better than naive
// where demand is a daily pattern and a slow drift.
func TestLSTMKnowsTheSeason(t *testing.T) {
	f := newDayForecaster(t)
	rng := rand.New(rand.NewSource(5))
	drift := 0.0
	for i := range 21 * perDay {
		drift = 0.999*drift + 0.01*rng.NormFloat64()
		x := 2 + drift
		if h := i % perDay / perHour; h >= 8 && h < 18 {
			x += 3
		}
		f.Observe(x)
	}
	for _, m := range f.Forecast().Members {
		if m.Name == "lstm" && !(m.Ratio < 0.3) {
			t.Errorf("loss %.2f of naive's", m.Ratio)
		}
	}
}

// TestSeason expects the members that know the season to forecast a daily pattern, and to
// weigh more than all others together.
func TestSeason(t *testing.T) {
	f, err := New(Config{Step: 5 * time.Minute, Season: 24 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewSource(9))
	day := func(i int) float64 {
		if h := i % 288; h >= 100 && h < 200 {
			return 3
		}
		return 1
	}
	for i := range 288*6 + 95 {
		f.Observe(withNoise(rng, day(i), 0.1))
	}
	fc := f.Forecast()
	t.Logf("%s, skill %.2f, one hour ahead: %.2f", fc.Method, fc.Skill, fc.Steps[11])
	var weight float64
	for _, m := range fc.Members {
		if m.Name == "seasonal" || m.Name == "similar-day" {
			weight += m.Weight
		}
	}
	if weight < 0.5 {
		t.Errorf("they weigh %.2f", weight)
	}
	if fc.Steps[3][0] > 1.3 || fc.Steps[11][0] < 2.5 {
		t.Errorf("half an hour before the daily step %s forecasts %.2f, then %.2f", fc.Method, fc.Steps[3], fc.Steps[11])
	}
}

package predict

import "math"

// scorecard keeps the forecasts of one member until their outcomes are known, and then
// their losses. Old losses fade. There is one ring of forecasts for each scored horizon,
// and a last one for the peak.
type scorecard struct {
	lags   []lag
	rings  [][][5]float32
	loss   float64 // fading sum of pinball losses
	naive  float64 // the same sum for naive, of the same outcomes
	weight float64 // fading sum of the weights of these outcomes
	levels [2][5]lossPair
	off    bool // the member is not used
}

// lossPair is a fading sum of losses at one quantile level, and naive's.
type lossPair struct{ loss, naive float64 }

// Steps and peak have separate losses at each level.
const (
	forSteps = iota
	forPeak
)

// newScorecard takes the scored lags, followed by that of the peak.
func newScorecard(lags []lag) *scorecard {
	c := &scorecard{lags: lags, rings: make([][][5]float32, 0, len(lags))}
	unknown := unknownQuantiles()
	for _, l := range c.lags {
		ring := make([][5]float32, l.ringSize())
		for i := range ring {
			setFloat32(&ring[i], &unknown)
		}
		c.rings = append(c.rings, ring)
	}
	return c
}

// setFloat32 writes in place: an array that is returned goes through memory twice.
func setFloat32(dst *[5]float32, q *Quantiles) {
	for i := range q {
		dst[i] = float32(q[i])
	}
}

// readDueForecast sets q to the forecast at lag a whose outcome is known at t. It returns
// false when there is none.
func (c *scorecard) readDueForecast(a int, t int64, q *Quantiles) bool {
	i, ok := c.lags[a].ringSlot(t)
	if !ok {
		return false
	}
	for l, v := range &c.rings[a][i] {
		if v != v {
			return false
		}
		q[l] = float64(v)
	}
	return true
}

// storeForecast keeps the forecast made at t; ok is false when there is none.
func (c *scorecard) storeForecast(t int64, steps []Quantiles, peak Quantiles, ok bool) {
	if !ok {
		peak = unknownQuantiles()
	}
	for a, l := range c.lags {
		i, due := l.ringSlot(t)
		if !due {
			continue
		}
		q := &peak
		if ok && a < len(c.lags)-1 {
			q = &steps[l.steps-1]
		}
		setFloat32(&c.rings[a][i], q)
	}
}

// addLoss adds the loss for one outcome, and naive's for the same one.
func (c *scorecard) addLoss(loss, naive, weight float64) {
	c.loss += weight * loss
	c.naive += weight * naive
	c.weight += weight
}

// discountAll multiplies all sums by a factor.
func (c *scorecard) discountAll(by float64) {
	c.discountTotals(by)
	for what := range c.levels {
		for l := range c.levels[what] {
			c.levels[what][l].loss *= by
			c.levels[what][l].naive *= by
		}
	}
}

// discountTotals multiplies the sums over all levels by a factor, and leaves those of
// single levels.
func (c *scorecard) discountTotals(by float64) {
	c.loss *= by
	c.naive *= by
	c.weight *= by
}

// addLevelLosses adds the losses for outcome y at each level, of the quantiles q and of
// naive's.
func (c *scorecard) addLevelLosses(what int, q, base *Quantiles, y, weight float64) {
	for l, p := range Levels {
		b := &c.levels[what][l]
		b.loss += weight * quantileLoss(p, q[l], y)
		b.naive += weight * quantileLoss(p, base[l], y)
	}
}

// relativeLoss returns the loss at level l over naive's. It is near 1 while little was
// scored.
func (c *scorecard) relativeLoss(what, l int) float64 {
	b := c.levels[what][l]
	if c.weight <= 0 || b.naive <= 0 && b.loss <= 0 {
		return 1
	}
	doubt := b.naive * minScored / c.weight
	return (b.loss + doubt) / (b.naive + doubt)
}

// lossRatio returns the loss over naive's. It is NaN until enough was scored.
func (c *scorecard) lossRatio() float64 {
	if c.weight < minScored {
		return math.NaN()
	}
	if c.naive <= 0 {
		if c.loss <= 0 {
			return 1
		}
		return math.Inf(1)
	}
	return c.loss / c.naive
}

const (
	minScored = 6    // weight of outcomes from which on a ratio says something
	offAbove  = 1.02 // a member with a larger ratio is switched off
	onBelow   = 0.99 // and on again below this one
)

// bestLevelRatio returns the smallest loss over naive's at any level. It is NaN until
// enough was scored.
func (c *scorecard) bestLevelRatio() float64 {
	if c.weight < minScored {
		return math.NaN()
	}
	best := math.Inf(1)
	for what := range c.levels {
		for l := range c.levels[what] {
			best = min(best, c.relativeLoss(what, l))
		}
	}
	return best
}

// updateEnabled switches a member off that loses to naive at every level, and on again
// when it wins at one.
func (c *scorecard) updateEnabled() {
	r := c.bestLevelRatio()
	switch {
	case r > offAbove:
		c.off = true
	case r < onBelow:
		c.off = false
	}
}

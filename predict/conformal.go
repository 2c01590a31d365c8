package predict

import "math"

// conformal keeps the quantiles of the published forecast calibrated: 95 % of the
// outcomes shall lie at or below the 0.95 quantile, and so on. It is adaptive conformal
// inference (Gibbs and Candès 2021). After each outcome, the level at which the
// forecast's distribution is read goes up if the quantile was exceeded, and down a little
// if not. The two balance when the quantile is exceeded as often as its level says.
//
// The level moves on the scale z = -ln(1-p), on which an exponential tail is a straight
// line. Between the five quantiles z is interpolated; above the highest one the line
// continues. A change of the level has the same effect on the coverage of any series,
// whatever its unit and the shape of its tail, so that one learning rate fits all.
//
// All steps share one shift, because a forecast that is too narrow usually is so at all
// of them. This shift decays towards zero: the members learn from their errors as well,
// and a shift without need would only add noise. The price is that a forecast that needs
// a shift of 0.1 forever keeps 1.2 times the misses that its level allows. The peak has a
// shift of its own, which does not decay.
type conformal struct {
	shifts [2]Quantiles // of z at each level, for steps and peak; the median has none
}

const (
	conformalRate  = 0.01 // learning rate for one independent outcome
	conformalDecay = 0.02 // of the steps' shift, for one independent outcome
	conformalMax   = 1.5  // shift, so that a run of misses does not spoil the forecast
)

// tailDepth is -ln(1-p) at each of Levels.
var tailDepth = func() (z Quantiles) {
	for i, p := range Levels {
		z[i] = -math.Log1p(-p)
	}
	return z
}()

// adjustShifts learns from the outcome y of the published forecast q of a step or of the
// peak. The outcome counts as much as this number of independent ones.
func (c *conformal) adjustShifts(what int, q *Quantiles, y, independent float64) {
	decay := conformalDecay
	if what == forPeak {
		decay = 0
	}
	for i := 1; i < len(q); i++ {
		// The highest level is rarely exceeded. One miss must not move it too far.
		rate := conformalRate * min(1, (1-Levels[i])/0.05)
		migration := -1.0
		if y > q[i] {
			migration = Levels[i] / (1 - Levels[i])
		}
		shift := &c.shifts[what][i]
		v := *shift + independent*(rate*migration-decay**shift)
		*shift = min(max(v, -conformalMax), conformalMax)
	}
}

// applyShifts calibrates q, the forecast of a step or of the peak. The median stays.
func (c *conformal) applyShifts(what int, q *Quantiles) { q.shiftLevels(&c.shifts[what]) }

// shiftLevels replaces each quantile but the median by the one whose z differs by the
// shift.
func (q *Quantiles) shiftLevels(by *Quantiles) {
	from := *q
	for i := 1; i < len(q); i++ {
		z := max(tailDepth[i]+by[i], tailDepth[0])
		j := 0
		for j < len(q)-2 && z > tailDepth[j+1] {
			j++
		}
		q[i] = from[j] + (z-tailDepth[j])/(tailDepth[j+1]-tailDepth[j])*(from[j+1]-from[j])
	}
	q.makeValid()
}

package predict

import "math"

// Quantiles stand for a whole distribution, which has straight lines between them. Above the
// highest one the tail falls exponentially, at the rate between the last two. The lower half is not
// forecast: it mirrors the upper one, and ends at zero.

// highestLevel is the index of the highest level.
const highestLevel = len(Levels) - 1

// tailRate is how fast the probability falls in the tail, for each width of the last segment.
var tailRate = math.Log((1 - Levels[highestLevel-1]) / (1 - Levels[highestLevel]))

// negligible is the probability at which the tail ends for quantiles and expected values.
const negligible = 1e-9

// tailScale is the distance within which the tail falls to 1/e.
func (q *Quantiles) tailScale() float64 { return (q[highestLevel] - q[highestLevel-1]) / tailRate }

// ExceedProbability returns the probability of a value above level.
func (q Quantiles) ExceedProbability(level float64) float64 {
	switch {
	case level < 0:
		return 1
	case level < q[0]:
		return 1 - q.exceedAboveMedian(2*q[0]-level)
	}
	return q.exceedAboveMedian(level)
}

func (q *Quantiles) exceedAboveMedian(level float64) float64 {
	if level >= q[highestLevel] {
		if scale := q.tailScale(); scale > 0 {
			return (1 - Levels[highestLevel]) * math.Exp(-(level-q[highestLevel])/scale)
		}
		return 0
	}
	for i := highestLevel; i > 0; i-- {
		if level >= q[i-1] {
			share := (level - q[i-1]) / (q[i] - q[i-1])
			return 1 - Levels[i-1] - share*(Levels[i]-Levels[i-1])
		}
	}
	return 1 - Levels[0]
}

// At returns the value that is not exceeded with probability p, which lies between 0 and 1.
func (q Quantiles) At(p float64) float64 {
	if p < Levels[0] {
		return max(0, 2*q[0]-q.At(1-p))
	}
	for i := 1; i <= highestLevel; i++ {
		if p <= Levels[i] {
			return q[i-1] + (q[i]-q[i-1])*(p-Levels[i-1])/(Levels[i]-Levels[i-1])
		}
	}
	return q[highestLevel] + q.tailScale()*math.Log((1-Levels[highestLevel])/max(negligible, 1-p))
}

// ExpectedExcess returns the mean of what lies above level: the demand that such a capacity cannot
// serve.
func (q Quantiles) ExpectedExcess(level float64) float64 {
	if level >= q[0] {
		return q.excessAboveMedian(level)
	}
	// Below the median the probability of less is integrated, which the upper half gives mirrored.
	return q[0] - level + q.excessAboveMedian(2*q[0]-max(0, level))
}

// excessAboveMedian integrates the probability of a higher value from level on.
func (q *Quantiles) excessAboveMedian(level float64) float64 {
	from := q.exceedAboveMedian(level)
	if from < negligible {
		return 0
	}
	if level >= q[highestLevel] {
		return from * q.tailScale()
	}
	sum := (1 - Levels[highestLevel]) * q.tailScale()
	for i := 1; i <= highestLevel; i++ {
		if level < q[i] {
			sum += (q[i] - level) * (from + 1 - Levels[i]) / 2
			level = q[i]
		}
		if level == q[i] {
			from = 1 - Levels[i]
		}
	}
	return sum
}

// Mean returns the expected value. For this the lower half is taken for normal, with the scale of
// the 0.75 quantile, and narrower if the upper half has a longer tail than a normal one: demand that
// bursts upwards does not burst downwards.
func (q *Quantiles) Mean() float64 {
	near, far := q[1]-q[0], q[2]-q[0]
	scale := near / normalQuantiles[1]
	if narrow := scale * normalQuantiles[2] / far; narrow < 1 {
		scale *= narrow * narrow * math.Sqrt(narrow)
	}
	sum, last := 0.0, 2*q[0]
	for i := 1; i <= highestLevel; i++ {
		both := q[i] + max(0, q[0]-scale*normalQuantiles[i])
		sum, last = sum+(Levels[i]-Levels[i-1])*(both+last)/2, both
	}
	return sum + (1-Levels[highestLevel])*last
}

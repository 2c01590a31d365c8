package planner

import (
	"time"

	"headroom/planner/internal/lists"
	"headroom/planner/internal/risk"
	"headroom/predict"
)

// summary has what takes longest to work out of a VM's demand for one resource. It remembers the slices that
// it was made of, and counts only for these.
type summary struct {
	past  []float32
	usual float64

	far      []predict.Quantiles
	farStep  time.Duration
	farMeans [risk.FarSteps]float32
}

// Summarise saves time where many rounds see the same past and far forecast, and changes no decision.
// Their values must not be overwritten afterwards; the slices may be replaced. What still holds of an earlier
// summary is taken over.
func (o *Observed) Summarise(far *predict.Forecast) {
	s := &summary{past: o.Past, usual: o.usualDemand(), far: far.Steps, farStep: far.Step}
	if far.Step > 0 && len(far.Steps) > 0 {
		o.fillFarScenarios(s.farMeans[:], far.Step, far.Steps)
	}
	o.summary = s
}

func isSameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// fillFarScenarios sets the demand in the scenarios from risk.FirstFar on, by a far forecast with some steps.
func (o *Observed) fillFarScenarios(out []float32, step time.Duration, far []predict.Quantiles) {
	if s := o.summary; s != nil && s.farStep == step && isSameSlice(s.far, far) {
		copy(out, s.farMeans[:])
		return
	}
	for i := range risk.FarSteps {
		at := i
		if step != predict.NextDayStep {
			at = int(time.Duration(i) * predict.NextDayStep / step)
		}
		out[i] = toScenario(far[min(at, len(far)-1)].Mean())
	}
}

// leastPast is how many steps of its past tell what a VM usually needs: one hour.
const leastPast = 12

// usualDemand is the mean of the last week. It stays the same by day and by night, so no VM follows
// the time of day. It is 0 while too little is known.
func (o *Observed) usualDemand() float64 {
	if s := o.summary; s != nil && isSameSlice(s.past, o.Past) {
		return s.usual
	}
	past := lists.Last(o.Past, risk.PastSteps)
	if len(past) < leastPast {
		return 0
	}
	// A processor adds to four sums at once.
	var a, b, c, d float32
	rest := past
	for ; len(rest) >= 4; rest = rest[4:] {
		a, b, c, d = a+rest[0], b+rest[1], c+rest[2], d+rest[3]
	}
	for _, v := range rest {
		a += v
	}
	return float64(a+b+c+d) / float64(len(past))
}

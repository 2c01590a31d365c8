package simulate

import (
	"fmt"
	"slices"

	"headroom/planner"
	"headroom/predict"
)

// Past is what an agent has learned of a VM's CPU demand before a run. Runs can share it.
type Past struct {
	week          []float32
	burstVariance float32
	// forecaster is the state of the forecaster of the next day.
	forecaster []byte
}

// LearnPast learns a demand in cores, from the mean of each five minutes until a run begins.
func LearnPast(cores []float32) (*Past, error) {
	f, err := predict.New(predict.NextDay())
	if err != nil {
		return nil, fmt.Errorf("train on the history: %w", err)
	}
	for _, x := range cores {
		f.Observe(float64(x))
	}
	state, err := f.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("train on the history: %w", err)
	}
	return &Past{week: slices.Clone(cores[max(0, len(cores)-planner.PastSteps):]), forecaster: state}, nil
}

// WithPeaks returns the past of an agent that has also kept the PeakOf each five minutes. The last of
// peaks is that of the last five minutes.
func (p *Past) WithPeaks(peaks []float32) *Past {
	out := &Past{week: slices.Clone(p.week), forecaster: p.forecaster}
	for back := 1; back <= min(len(peaks), len(out.week)); back++ {
		level := &out.week[len(out.week)-back]
		mean := float64(*level)
		*level = float32(predict.PastLevel(mean, float64(peaks[len(peaks)-back])))
		out.burstVariance = predict.AddBurst(out.burstVariance, mean, float64(*level), back)
	}
	return out
}

// PeakOf returns the 95th percentile of some samples, as the agent's history keeps it; 0 of none. It sorts them.
func PeakOf(samples []float64) float64 {
	if len(samples) == 0 {
		return 0
	}
	slices.Sort(samples)
	return samples[(95*len(samples)+99)/100-1]
}

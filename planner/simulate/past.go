package simulate

import (
	"fmt"
	"slices"

	"headroom/planner"
	"headroom/predict"
)

// Past is what an agent has learned of a VM's CPU demand before a run. Runs can share it.
type Past struct {
	week []float32
	// forecaster is the state of the forecaster of the next day.
	forecaster []byte
}

// LearnPast learns a demand in cores, from the mean of each five minutes until a run begins.
func LearnPast(cores []float32) (*Past, error) {
	f, err := predict.New(predict.NextDay())
	if err != nil {
		return nil, fmt.Errorf("learn the past: %w", err)
	}
	for _, x := range cores {
		f.Observe(float64(x))
	}
	state, err := f.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("learn the past: %w", err)
	}
	return &Past{week: slices.Clone(cores[max(0, len(cores)-planner.PastSteps):]), forecaster: state}, nil
}

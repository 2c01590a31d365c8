// Package harness plays a site through the planners of its hosts alone, a hundred times as fast as whole agents do.
// What the agents would know of the demand is computed once, and serves every run. Begin at [Learn] and [Play].
//
// The planners see the true demand of an overloaded host, and get means of ten seconds for the near forecast. Gossip is
// instant, and no copy fails.
package harness

import (
	"fmt"
	"slices"
	"time"

	"gonum.org/v1/gonum/floats"

	"headroom/planner/simulate"
	"headroom/predict"
	"headroom/tests/bench/workload"
)

const (
	// roundSeconds is the time between two planning rounds.
	roundSeconds  = 10
	roundsPerStep = workload.StepSeconds / roundSeconds
	// stepsPerFar is for how many steps of the trace a far forecast holds.
	stepsPerFar = int(predict.NextDayStep / predict.NextDayInterval)
	// nearSteps of a round each make the horizon of the near forecast.
	nearSteps = 12
)

// Knowledge is what agents know of each VM of a site. It does not depend on where the VMs run.
type Knowledge []vmKnowledge

// vmKnowledge has exported fields, so that it can be cached.
type vmKnowledge struct {
	Moments []moment // one for each round
	// Levels has the history of each five minutes, from a week before the replay.
	Levels []float32
	// BurstVariances has one value for each five minutes of the replay.
	BurstVariances []float32
	Far            []farForecast
}

// quantiles are predict.Quantiles in half the memory.
type quantiles [len(predict.Levels)]float32

func packQuantiles(q predict.Quantiles) (out quantiles) {
	for i, value := range q {
		out[i] = float32(value)
	}
	return out
}

func (q *quantiles) unpack() (out predict.Quantiles) {
	for i, value := range q {
		out[i] = float64(value)
	}
	return out
}

// moment is the present demand and the near forecast in one round.
type moment struct {
	Demand, BurstSize, Rise float32
	IsBurst, HasForecast    bool
	// Halfway and Last are steps of the forecast.
	Halfway, Last, Peak quantiles
}

type farForecast struct {
	IsReady bool
	Peak    quantiles
	Steps   []quantiles
}

// Learn runs the agent's forecasters on the demand of a site.
func Learn(s *workload.Site) (Knowledge, error) {
	known := make(Knowledge, len(s.VMs))
	for vm := range known {
		k := &known[vm]
		means := k.learnHistory(s.SeriesOf(vm))
		if err := k.learnFar(means); err != nil {
			return nil, fmt.Errorf("far forecast: %w", err)
		}
		if err := k.learnNear(s.Demand[vm]); err != nil {
			return nil, fmt.Errorf("near forecast: %w", err)
		}
	}
	return known, nil
}

// learnHistory returns the mean of each step.
func (k *vmKnowledge) learnHistory(series *workload.Series) (means []float64) {
	var variance float32
	for step := range len(series.Steps) - 1 {
		if step >= workload.HistorySteps {
			k.BurstVariances = append(k.BurstVariances, variance)
		}
		mean, level := summariseStep(series.DrawStep(step))
		means = append(means, mean)
		k.Levels = append(k.Levels, float32(level))
		variance = predict.AddBurst(variance, mean, level, min(step+1, workload.HistorySteps))
	}
	return means
}

// summariseStep sorts the demand of each second, and returns what the history keeps of it.
func summariseStep(seconds []float64) (mean, level float64) {
	mean = floats.SumCompensated(seconds) / float64(len(seconds))
	return mean, predict.PastLevel(mean, simulate.PeakOf(seconds))
}

func (k *vmKnowledge) learnFar(means []float64) error {
	forecaster, err := predict.New(predict.NextDay())
	if err != nil {
		return err
	}
	for step, mean := range means {
		if step >= workload.HistorySteps && step%stepsPerFar == 0 {
			f := forecaster.ForecastWithoutMembers()
			far := farForecast{IsReady: f.Ready, Peak: packQuantiles(f.Peak)}
			for _, q := range f.Steps {
				far.Steps = append(far.Steps, packQuantiles(q))
			}
			k.Far = append(k.Far, far)
		}
		forecaster.Observe(mean)
	}
	return nil
}

func (k *vmKnowledge) learnNear(demand []float32) error {
	const round = roundSeconds * time.Second
	forecaster, err := predict.New(predict.Config{Interval: round, Step: round, Horizon: nearSteps, Warmup: 6, MaxGap: 2})
	if err != nil {
		return err
	}
	surges := predict.NewSurgeTracker(time.Second, nil)
	k.Moments = make([]moment, 0, len(demand)/roundSeconds)
	for seconds := range slices.Chunk(demand, roundSeconds) {
		now, f := surges.Present(), forecaster.ForecastWithoutMembers()
		m := moment{Demand: float32(now.Demand), BurstSize: float32(now.BurstSize), IsBurst: now.Burst}
		if f.Ready {
			m.HasForecast, m.Rise, m.Peak = true, float32(f.Rise), packQuantiles(f.Peak)
			m.Halfway, m.Last = packQuantiles(f.Steps[nearSteps/2-1]), packQuantiles(f.Steps[nearSteps-1])
		}
		k.Moments = append(k.Moments, m)
		for _, cores := range seconds {
			surges.Observe(float64(cores))
		}
		forecaster.Observe(workload.SumExcess(seconds, 0) / roundSeconds)
	}
	return nil
}

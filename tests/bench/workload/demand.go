package workload

import (
	"math/rand/v2"
	"time"

	"gonum.org/v1/gonum/floats"

	"headroom/agent/history"
	"headroom/planner/simulate"
)

// The steps of a trace.
const (
	StepSeconds  = 300
	DaySteps     = 288
	HistorySteps = 7 * DaySteps
)

// The synthetic bursts, in seconds, and the noise of each second as a share of the demand.
const (
	shortestBurst = 5
	longestBurst  = 60
	meanPause     = 120
	noise         = 0.1
)

// fittingRounds is how often a step is scaled to its mean. One round is not enough where the vCPUs cut bursts off.
const fittingRounds = 8

// Series is one recorded demand of a VM. Its steps begin a week before the replay.
type Series struct {
	Steps []float32
	// Scale multiplies the steps, and Limit caps the demand.
	Scale, Limit float64
	// Burst is how many times its calm demand the VM needs in a burst; 0: it has neither bursts nor noise.
	Burst float64
	Seed  uint64
}

// ValueAt returns the mean demand at the beginning of a step.
func (s *Series) ValueAt(step int) float64 { return min(s.Limit, s.Scale*float64(s.Steps[step])) }

// DrawSeconds returns the demand in each second of the replay.
func (s *Series) DrawSeconds() []float32 {
	seconds := make([]float32, 0, (len(s.Steps)-HistorySteps)*StepSeconds)
	for step := HistorySteps; step < len(s.Steps)-1; step++ {
		for _, demand := range s.DrawStep(step) {
			seconds = append(seconds, float32(demand))
		}
	}
	return seconds
}

// SeriesOf returns the CPU demand of a VM.
func (s *Site) SeriesOf(vm int) *Series {
	vcpus := float64(s.VMs[vm].VCPUs)
	return &Series{Steps: s.VMs[vm].Demand, Scale: vcpus, Limit: vcpus, Burst: s.Burst, Seed: uint64(vm)}
}

func (s *Site) drawDemand() {
	s.Demand = make([][]float32, len(s.VMs))
	for vm := range s.VMs {
		s.Demand[vm] = s.SeriesOf(vm).DrawSeconds()
	}
}

// CutTo ends the replay after some hours.
func (s *Site) CutTo(hours int) {
	for vm := range s.Demand {
		s.Demand[vm] = s.Demand[vm][:min(len(s.Demand[vm]), hours*3600)]
	}
}

// CountSeconds returns the length of the replay.
func (s *Site) CountSeconds() int { return len(s.Demand[0]) }

// DrawStep returns the demand in each second of a step. Bursts and noise keep the mean of
// the line between two recorded values, and are independent between VMs.
func (s *Series) DrawStep(step int) []float64 {
	demand := floats.Span(make([]float64, StepSeconds), s.ValueAt(step), s.ValueAt(step+1))
	total := floats.SumCompensated(demand)
	if total == 0 || s.Burst == 0 {
		return demand
	}
	random := rand.New(rand.NewPCG(s.Seed, uint64(step)))
	for end := -StepSeconds; end < StepSeconds; {
		start := end + int(meanPause*random.ExpFloat64())
		end = start + shortestBurst + random.IntN(longestBurst-shortestBurst+1)
		for second := max(0, start); second < min(end, StepSeconds); second++ {
			demand[second] *= s.Burst
		}
	}
	for second := range demand {
		demand[second] *= 1 + noise*(2*random.Float64()-1)
	}
	for range fittingRounds {
		factor := total / floats.SumCompensated(demand)
		for second := range demand {
			demand[second] = min(s.Limit, max(0, demand[second]*factor))
		}
	}
	return demand
}

// DrawHistory returns what an agent would have stored of a VM in the week before the replay.
func (s *Series) DrawHistory(until time.Time) []history.Point {
	points := make([]history.Point, HistorySteps)
	for step := range points {
		demand := s.DrawStep(step)
		points[step] = history.Point{
			At:   until.Add(time.Duration(step-HistorySteps) * StepSeconds * time.Second),
			Mean: floats.SumCompensated(demand) / StepSeconds,
			P95:  simulate.PeakOf(demand),
			N:    StepSeconds,
		}
	}
	return points
}

package main

import (
	"math/rand/v2"
	"time"

	"gonum.org/v1/gonum/floats"

	"headroom/agent/history"
	"headroom/planner/simulate"
)

// The steps of a trace.
const (
	stepSeconds  = 300
	daySteps     = 288
	historySteps = 7 * daySteps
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

func (s *site) drawDemand() {
	s.demand = make([][]float32, len(s.VMs))
	for vm := range s.VMs {
		for step := historySteps; step < s.Steps-1; step++ {
			for _, cores := range s.drawStep(vm, step) {
				s.demand[vm] = append(s.demand[vm], float32(cores))
			}
		}
	}
}

// cutTo ends the replay after some hours.
func (s *site) cutTo(hours int) {
	for vm := range s.demand {
		s.demand[vm] = s.demand[vm][:hours*3600]
	}
}

func (s *site) countSeconds() int { return len(s.demand[0]) }

// drawStep returns the cores that a VM needs in each second of a step. Bursts and noise keep the mean of
// the line between two recorded values, and are independent between VMs.
func (s *site) drawStep(vm, step int) []float64 {
	vcpus := float64(s.VMs[vm].VCPUs)
	recorded := s.VMs[vm].Demand
	cores := floats.Span(make([]float64, stepSeconds), vcpus*float64(recorded[step]), vcpus*float64(recorded[step+1]))
	total := floats.SumCompensated(cores)
	if total == 0 {
		return cores
	}
	random := rand.New(rand.NewPCG(uint64(vm), uint64(step)))
	for end := -stepSeconds; end < stepSeconds; {
		start := end + int(meanPause*random.ExpFloat64())
		end = start + shortestBurst + random.IntN(longestBurst-shortestBurst+1)
		for second := max(0, start); second < min(end, stepSeconds); second++ {
			cores[second] *= s.burst
		}
	}
	for second := range cores {
		cores[second] *= 1 + noise*(2*random.Float64()-1)
	}
	for range fittingRounds {
		factor := total / floats.SumCompensated(cores)
		for second := range cores {
			cores[second] = min(vcpus, max(0, cores[second]*factor))
		}
	}
	return cores
}

// drawHistory returns what an agent would have stored of a VM in the week before the replay.
func (s *site) drawHistory(vm int, until time.Time) []history.Point {
	points := make([]history.Point, historySteps)
	for step := range points {
		cores := s.drawStep(vm, step)
		points[step] = history.Point{
			At:   until.Add(time.Duration(step-historySteps) * stepSeconds * time.Second),
			Mean: floats.SumCompensated(cores) / stepSeconds,
			P95:  simulate.PeakOf(cores),
			N:    stepSeconds,
		}
	}
	return points
}

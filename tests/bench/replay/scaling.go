package main

import (
	"slices"

	"gonum.org/v1/gonum/stat"

	"headroom/tests/bench/workload"
)

// This file fits the recorded demand to the hosts. It reads only the week before the replay, so the replay keeps its
// surprises, and the history is not distorted by them.

const (
	// The usual peak of a VM and the peak of a site are these quantiles of their five-minute demand.
	usualPeak, sitePeak = 0.95, 0.99
	// usualMemoryShare of its size is the usual peak of a VM's memory.
	usualMemoryShare = 0.8
	// maxVMShare of a host's capacity bounds each direction of a VM's traffic. Recorded spikes are up to a thousand
	// times the usual peak, and would fill any host.
	maxVMShare = 0.5
)

// period is some steps, counted from the start of the replay.
type period struct{ first, end int }

var pastWeek = period{-workload.HistorySteps, 0}

func (s *resourceSite) findReplayPeriod() period { return period{0, s.seconds / workload.StepSeconds} }

// sumStep returns a VM's demand for one limit in a step.
func (vm *modelVM) sumStep(limit []column, step int) (sum float64) {
	for _, c := range limit {
		sum += vm.columns[c].ValueAt(workload.HistorySteps + step)
	}
	return sum
}

// listDemands returns what some VMs together need of the scarce resource in each step, in the busier direction.
func (s *resourceSite) listDemands(steps period, vms ...modelVM) []float64 {
	demands := make([]float64, steps.end-steps.first)
	for _, limit := range scarcities[s.kind].limits {
		for i := range demands {
			sum := 0.0
			for vm := range vms {
				sum += vms[vm].sumStep(limit, steps.first+i)
			}
			demands[i] = max(demands[i], sum)
		}
	}
	return demands
}

func (s *resourceSite) listWeeklyDemands(vms ...modelVM) []float64 {
	return s.listDemands(pastWeek, vms...)
}

func findQuantile(values []float64, p float64) float64 {
	return stat.Quantile(p, stat.Empirical, slices.Sorted(slices.Values(values)), nil)
}

// scaleVMs gives each VM the same usual peak. A few VMs have nearly all of the recorded traffic, and no placement divides one VM.
func (s *resourceSite) scaleVMs(to float64) {
	for i := range s.vms {
		peak := findQuantile(s.listWeeklyDemands(s.vms[i]), usualPeak)
		for _, c := range s.kind.listScarceColumns() {
			s.vms[i].columns[c].Scale *= to / peak
		}
	}
}

// findNeededCapacity returns the capacity of a host at which the site has its peakShare.
func (s *resourceSite) findNeededCapacity() float64 {
	return findQuantile(s.listWeeklyDemands(s.vms...), sitePeak) / scarcities[s.kind].peakShare / resourceHosts
}

// fitTraffic scales the demand to a capacity. That takes several rounds, because the bound of each VM stays.
func (s *resourceSite) fitTraffic(capacity float64) {
	const rounds = 12

	s.capacity = capacity
	s.scaleVMs(capacity / resourceVMs)
	s.editScarceSeries(func(series *workload.Series) { series.Limit = maxVMShare * capacity })
	for range rounds {
		factor := capacity / s.findNeededCapacity()
		s.editScarceSeries(func(series *workload.Series) { series.Scale *= factor })
	}
}

func (s *resourceSite) editScarceSeries(edit func(*workload.Series)) {
	for i := range s.vms {
		for _, c := range s.kind.listScarceColumns() {
			edit(&s.vms[i].columns[c])
		}
	}
}

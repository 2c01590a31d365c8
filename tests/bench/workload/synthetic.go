package workload

import (
	"fmt"
	"math"
	"slices"

	"headroom/planner/simulate"
)

// The sites of this file need no traces. They test the benchmarks.

// NewCrowdedSite has three hosts of 4 cores. Two VMs need 3 cores each on the first, without any noise.
func NewCrowdedSite(seconds int) *Site {
	s := newSyntheticSite(Shape{hosts: 3, Burst: 1, cpuShare: 0.5, memoryShare: 0.1})
	for range 2 {
		s.addVM(0, slices.Repeat([]float32{0.75}, s.Steps))
		s.Demand = append(s.Demand, slices.Repeat([]float32{3}, seconds))
	}
	s.Hosts = s.sizeHosts(simulate.Host{Power: &simulate.Power{}}, s.VMs)
	return s
}

// NewBurstySite has three hosts, and nine VMs with bursts and a daily cycle. Six VMs overload the first host.
func NewBurstySite(seconds int) *Site {
	s := newSyntheticSite(Shape{hosts: 3, Burst: 2, percentile: 99, cpuShare: 0.7, memoryShare: 0.3})
	for vm, host := range []int{0, 0, 0, 0, 0, 0, 1, 1, 2} {
		demand := make([]float32, s.Steps)
		for step := range demand {
			phase := 2 * math.Pi * (float64(step)/DaySteps + float64(vm)/9)
			demand[step] = float32(0.4 + 0.2*math.Sin(phase))
		}
		s.addVM(host, demand)
	}
	s.Hosts = s.sizeHosts(simulate.Host{Power: &simulate.Power{}}, s.VMs)
	s.drawDemand()
	for vm := range s.Demand {
		s.Demand[vm] = s.Demand[vm][:seconds]
	}
	return s
}

func newSyntheticSite(shape Shape) *Site {
	setup := simulate.Setup{CoreMIPS: CoreMIPS, KeepIdle: true, EnforceMemory: true, Steps: HistorySteps + DaySteps + 1}
	return &Site{Recipe: Recipe{Name: "synthetic", Shape: shape}, Setup: setup, Hardware: FastLinks}
}

func (s *Site) addVM(host int, demand []float32) {
	const vcpus = 4
	s.VMs = append(s.VMs, simulate.VM{ID: fmt.Sprint("vm", len(s.VMs)), VCPUs: vcpus, MIPS: vcpus * CoreMIPS, Memory: gib, Demand: demand})
	s.Start = append(s.Start, host)
}

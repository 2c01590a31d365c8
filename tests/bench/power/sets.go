package main

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"headroom/cmd/headroom/traces"
	"headroom/planner/simulate"
)

// allTraces are the folders of the traces.
var allTraces = []string{"20110306", "GCD_VMs", "20110303", "rnd-2013-7", "fastStorage-2013-8", "rnd-2013-7-150", "rnd-2013-8"}

const (
	daySteps = 288
	// mostVMs of a trace run on the planner's hosts. Those of a whole trace of one day would need more hosts than may sleep.
	mostVMs = 150
	// The large hosts. Without any one of them they have as many cores as the planner's, and memory at most largeFill full.
	largeCores, largeMiB, largeFill = 32, 512 << 10, 0.85
)

// readSets returns some days of a trace on the planner's hosts and on large ones. Sets of one group have the same VMs.
func readSets(dir string, days int) (groups [][]simulate.Setup, err error) {
	s, err := traces.ReadToCompare(dir, nil, 1)
	if err != nil {
		return nil, err
	}
	s.Name, s.Steps = filepath.Base(dir), min(s.Steps, days*daySteps)
	for i := range s.VMs {
		v := &s.VMs[i]
		v.Demand, v.Disk, v.Network = v.Demand[:s.Steps], nil, nil
	}
	for i := range s.Hosts {
		s.Hosts[i].Disk, s.Hosts[i].Network = 0, 0
	}
	if len(s.VMs) <= mostVMs {
		return [][]simulate.Setup{{s, onLargeHosts(s)}}, nil
	}
	return [][]simulate.Setup{{thinOut(s)}, {onLargeHosts(s)}}, nil
}

// thinOut returns mostVMs of the VMs, evenly spread, and the same share of the hosts.
func thinOut(s simulate.Setup) simulate.Setup {
	all := s.VMs
	s.VMs, s.Hosts = nil, s.Hosts[:(len(s.Hosts)*mostVMs+len(all)-1)/len(all)]
	for i := range mostVMs {
		s.VMs = append(s.VMs, all[i*len(all)/mostVMs])
	}
	return s
}

func onLargeHosts(s simulate.Setup) simulate.Setup {
	h := s.Hosts[0]
	n := 1 + max(math.Ceil(float64(len(s.Hosts)*h.PEs)/largeCores), math.Ceil(sumMemory(&s)/largeMiB/largeFill))
	h.PEs, h.Memory = largeCores, largeMiB
	s.Hosts = slices.Repeat([]simulate.Host{h}, int(n))
	for i := range s.Hosts {
		s.Hosts[i].ID = fmt.Sprintf("host-%04d", i)
	}
	return s
}

func sumMemory(s *simulate.Setup) (sum float64) {
	for i := range s.VMs {
		sum += s.VMs[i].Memory
	}
	return sum
}

// bounds are the least shares of the host-hours that keep one host to spare, if VMs could be split and moves and
// boots took no time.
type bounds struct {
	// LeastHours serves the demand of each moment. LeastHoursByWeek also serves that of the week before it, but for
	// the hundredth of a week in which it was highest: `capacity` counts N+1 so.
	LeastHours, LeastHoursByWeek float64
	// Demand is in core-seconds.
	Demand float64
}

func findBounds(s *simulate.Setup) (b bounds) {
	const weekSteps = 7 * daySteps
	h, hosts := &s.Hosts[0], float64(len(s.Hosts))
	byMemory := sumMemory(s) / h.Memory
	shareFor := func(mips float64) float64 {
		return min(hosts, 1+math.Ceil(max(byMemory, mips/h.MIPS/float64(h.PEs)))) / hosts / float64(s.Steps-s.Warmup)
	}
	mips := make([]float64, s.Steps)
	for step := range mips {
		for i := range s.VMs {
			if u := s.VMs[i].Demand[step]; u > 0 {
				mips[step] += float64(u) * s.VMs[i].MIPS
			}
		}
		if step < s.Warmup {
			continue
		}
		usualPeak := 0.0
		if week := mips[max(0, step-weekSteps):step]; len(week) > weekSteps/100 {
			usualPeak = slices.Sorted(slices.Values(week))[len(week)-1-weekSteps/100]
		}
		b.LeastHours += shareFor(mips[step])
		b.LeastHoursByWeek += shareFor(max(mips[step], usualPeak))
		b.Demand += mips[step] / s.CoreMIPS * s.Step
	}
	return b
}

// placeRandomly returns a setup with the seed's placement. It draws again if a large VM finds no room.
func placeRandomly(s simulate.Setup, seed uint64) (placed simulate.Setup, err error) {
	for try := range uint64(5000) {
		if placed, err = s.PlaceRandomly(seed + 1000*try); err == nil {
			break
		}
	}
	return placed, err
}

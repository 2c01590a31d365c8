package harness

import (
	"math/rand/v2"
	"slices"

	"headroom/tests/bench/workload"
)

const (
	searchTrials = 4000
	// A step of the history counts as contention from 1 - edgeShare of the cores on, fully at 1 + edgeShare.
	edgeShare = 0.2
)

// search is the state of SearchPlacement.
type search struct {
	site   *workload.Site
	known  Knowledge
	hostOf []int
	loads  [][]float32
	memory []float64
}

// SearchPlacement returns the hosts of the VMs that a local search with swaps finds best for the week before the replay.
func SearchPlacement(s *workload.Site, known Knowledge) []int {
	p := &search{site: s, known: known, hostOf: slices.Clone(s.Start), memory: make([]float64, len(s.Hosts))}
	for range s.Hosts {
		p.loads = append(p.loads, make([]float32, workload.HistorySteps))
	}
	for vm := range p.hostOf {
		p.addVM(vm, 1)
	}
	random := rand.New(rand.NewPCG(s.Seed, 7))
	for range searchTrials {
		first, second := random.IntN(len(s.VMs)), random.IntN(len(s.VMs))
		isSwap := random.IntN(3) > 0
		a, b := p.hostOf[first], p.hostOf[second]
		before := p.rateHost(a) + p.rateHost(b)
		p.moveVM(first, b)
		if isSwap {
			p.moveVM(second, a)
		}
		fits := p.memory[a] <= s.Hosts[a].Memory && p.memory[b] <= s.Hosts[b].Memory
		if !fits || p.rateHost(a)+p.rateHost(b) > before {
			p.moveVM(first, a)
			p.moveVM(second, b)
		}
	}
	return p.hostOf
}

func (p *search) addVM(vm int, sign float32) {
	host := p.hostOf[vm]
	for step := range p.loads[host] {
		p.loads[host][step] += sign * p.known[vm].Levels[step]
	}
	p.memory[host] += float64(sign) * p.site.VMs[vm].Memory
}

func (p *search) moveVM(vm, to int) {
	p.addVM(vm, -1)
	p.hostOf[vm] = to
	p.addVM(vm, 1)
}

func (p *search) rateHost(host int) (sum float64) {
	cores := float32(p.site.Hosts[host].PEs)
	start, width := (1-edgeShare)*cores, 2*edgeShare*cores
	for _, load := range p.loads[host] {
		switch x := load - start; {
		case x > width:
			sum += float64(x - width/2)
		case x > 0:
			sum += float64(x * x / (2 * width))
		}
	}
	return sum
}

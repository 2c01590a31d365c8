package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"headroom/planner"
)

// arrivalOrders is how many random orders of a trace's VMs are played.
const arrivalOrders = 8

// chooser picks a host for a VM that starts in a step; nil: none has the memory.
type chooser func(hosts []*host, vm *recordedVM, step int) *host

func chooseByPlace(hosts []*host, vm *recordedVM, step int) *host {
	c := newCluster(describeHosts(hosts, step), step)
	p := c.Place([]planner.Need{{Name: vm.name, VCPUs: vm.vcpus, Memory: planner.MiB(vm.memory)}}, c.CollectExamples())[0]
	if len(p.Choices) == 0 {
		return nil
	}
	return findHost(hosts, p.Choices[0].Host)
}

func chooseMostMemory(hosts []*host, _ *recordedVM, _ int) *host {
	return slices.MaxFunc(hosts, func(a, b *host) int { return cmp.Compare(a.free, b.free) })
}

func chooseLeastCPU(hosts []*host, vm *recordedVM, step int) *host {
	fitting := slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h.free < vm.memory })
	if len(fitting) == 0 {
		return nil
	}
	return slices.MinFunc(fitting, func(a, b *host) int {
		return cmp.Or(cmp.Compare(a.load[step-1], b.load[step-1]), cmp.Compare(b.free, a.free))
	})
}

// playArrivals returns the mean contention in core-hours, if the VMs start in the first half of the trace.
func (t *trace) playArrivals(share float64, choose chooser) (contention float64) {
	for order := range uint64(arrivalOrders) {
		hosts := t.newHosts(t.hosts, share)
		for i, vm := range t.shuffleVMs(rand.New(rand.NewPCG(order, 1))) {
			step := 1 + i*t.steps/2/len(t.vms)
			cmp.Or(choose(hosts, vm, step), chooseMostMemory(hosts, vm, step)).start(vm, step)
		}
		for _, h := range hosts {
			for _, load := range h.load {
				contention += max(0, float64(load)-h.cores) * stepTime.Hours() / arrivalOrders
			}
		}
	}
	return contention
}

func (b *bench) measurePlacement() error {
	table := "| trace | VMs | hosts | cores | `place` | most free memory | least CPU now | ratio |\n| --- | --: | --: | --: | --: | --: | --: | --: |\n"
	logs, n := 0.0, 0.0
	for _, t := range b.traces {
		for _, share := range []float64{1, 0.8} {
			ours, byMemory, byCPU := t.playArrivals(share, chooseByPlace), t.playArrivals(share, chooseMostMemory), t.playArrivals(share, chooseLeastCPU)
			const least = 0.01 // so that no contention gives a ratio too
			ratio := (ours + least) / (min(byMemory, byCPU) + least)
			logs, n = logs+math.Log(ratio), n+1
			table += fmt.Sprintf("| %s | %d | %d | %.0f %% | %.2f | %.2f | %.2f | %.2f |\n",
				t.name, len(t.vms), t.hosts, 100*share, ours, byMemory, byCPU, ratio)
		}
	}
	if n == 0 {
		return errors.New("no trace")
	}
	b.PlacementRatio = roundTo(math.Exp(logs/n), 2)
	b.page.ShowSection("Initial placement",
		fmt.Sprintf("The VMs start one by one in the first half of the trace, and nothing migrates. `place` knows only the size of a new VM. "+
			"The figures are core-hours of contention, averaged over %d random arrival sequences. "+
			"The ratio compares `place` with the better of the two baselines; its geometric mean is %.2f.", arrivalOrders, *b.PlacementRatio), table)
	return nil
}

package simulated

import (
	"cmp"
	"slices"
	"time"

	"headroom/agent/hypervisor"
)

// serveCPU gives the host's VMs their CPU time of dt seconds.
func (h *host) serveCPU(at time.Time, dt float64) {
	var running []*vm
	var demands []float64
	for _, v := range h.vms {
		d := max(0, v.demand(at.Sub(v.start))) / h.speed
		switch {
		case v.dom.State == hypervisor.Running:
			running, demands = append(running, v), append(demands, min(d, float64(v.dom.VCPUs)))
		case v.dom.State == hypervisor.Paused && !v.dom.Incoming:
			v.demanded += d * dt
			v.lost += d * dt // its users go on asking
		}
	}
	for i, got := range fairShare(demands, h.capacity) {
		running[i].addCPUTime(demands[i], got, dt)
	}
}

// fairShare divides a capacity. A demand below an equal share is met in full, and
// the others divide what is left.
func fairShare(demand []float64, capacity float64) []float64 {
	order := make([]int, len(demand))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(demand[a], demand[b]) })
	got := make([]float64, len(demand))
	left := capacity
	for n, i := range order {
		got[i] = min(demand[i], left/float64(len(order)-n))
		left -= got[i]
	}
	return got
}

func (v *vm) addCPUTime(demand, served, dt float64) {
	v.used += served * dt
	v.waited += (demand - served) * dt
	v.demanded += demand * dt
	v.done += served * dt
	v.lost += (demand - served) * dt
}

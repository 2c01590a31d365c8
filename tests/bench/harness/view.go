package harness

import (
	"time"

	"headroom/planner"
	"headroom/planner/simulate"
	"headroom/predict"
	"headroom/tests/bench/workload"
)

// This file turns the knowledge into what each planner sees in a round.

// digestRounds is how old the digest of a host may be while it keeps its VMs.
const digestRounds = 6 * roundsPerStep

// renewDigests also renews the lookahead of each host. Digests have no slots, which only choose among many peers.
func (c *cluster) renewDigests() {
	for i := range c.hosts {
		h := &c.hosts[i]
		if h.digestAt >= 0 && c.round < h.digestAt+digestRounds {
			continue
		}
		c.refreshHost(i)
		h.Lookahead = planner.FindLookahead(h.Host, c.policy)
		h.KeepSums()
		withoutSlots := c.policy
		withoutSlots.SlotClasses = nil
		c.peers[i], h.digestAt = planner.HostDigest(h.Host, withoutSlots, c.now()), c.round
	}
}

func (c *cluster) refreshHost(host int) {
	h := &c.hosts[host]
	if h.refreshedAt == c.round {
		return
	}
	h.refreshedAt, h.VMs = c.round, h.VMs[:0]
	for i := range c.vms {
		if vm := &c.vms[i]; vm.host == host {
			c.refreshPresent(vm, &c.known[i].Moments[c.round])
			c.refreshHistory(vm, &c.known[i])
			h.VMs = append(h.VMs, vm.VM)
		}
	}
	h.KeepSums()
}

func (c *cluster) refreshPresent(vm *vmState, m *moment) {
	demand := float64(m.Demand)
	vm.NowCPU = planner.Cores(demand)
	vm.Observed.CPU.Now = predict.Present{Demand: demand, Known: true, Burst: m.IsBurst, BurstSize: float64(m.BurstSize)}
	steady := predict.Quantiles{demand, demand, demand, demand, demand}
	vm.near = [2]predict.Quantiles{steady, steady}
	vm.CPU = predict.Forecast{Ready: true, Step: nearSteps / 2 * roundSeconds * time.Second, Steps: vm.near[:], Peak: steady}
	if m.HasForecast && c.Without&simulate.NearForecast == 0 {
		vm.near = [2]predict.Quantiles{m.Halfway.unpack(), m.Last.unpack()}
		vm.CPU.Peak, vm.CPU.Rise = m.Peak.unpack(), float64(m.Rise)
	}
}

func (c *cluster) refreshHistory(vm *vmState, known *vmKnowledge) {
	step, seen := c.round/roundsPerStep, &vm.Observed.CPU
	if step == vm.step {
		return
	}
	vm.step = step
	if c.Without&simulate.CommonPast == 0 {
		seen.Past, seen.PastUntil = known.Levels[step:][:workload.HistorySteps], TimeAt(step*workload.StepSeconds)
		seen.BurstVariance = known.BurstVariances[step]
	}
	if far := step / stepsPerFar; far != vm.far && c.Without&simulate.FarForecast == 0 {
		vm.far, vm.Far.CPU = far, known.Far[far].unpack()
	}
	seen.Summarise(&vm.Far.CPU)
}

func (f *farForecast) unpack() predict.Forecast {
	out := predict.Forecast{Ready: f.IsReady, Step: predict.NextDayStep, Peak: f.Peak.unpack(), Steps: make([]predict.Quantiles, len(f.Steps))}
	for i := range f.Steps {
		out.Steps[i] = f.Steps[i].unpack()
	}
	return out
}

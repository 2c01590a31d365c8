package sites

import (
	"math/rand/v2"
	"time"
)

const (
	// A VM with bursts needs burstFactor times its usual demand for 5 to 60 s in each burstPeriod.
	burstFactor = 2
	burstPeriod = 300 // seconds
	// A noisy VM's demand varies by noiseShare from second to second, and a timer adds timerCores each timerPeriod.
	noiseShare  = 0.1
	timerCores  = 0.05
	timerPeriod = 10 // seconds
)

// demandAt returns the cores of speed 1 that the VM needs some time after its start.
func (vm *VMSpec) demandAt(age time.Duration) float64 {
	if vm.Demand != nil {
		return vm.Demand(age)
	}
	if vm.Noise == 0 {
		return vm.Cores
	}
	second := uint64(age / time.Second)
	cores := vm.Cores * (1 + noiseShare*(2*hashToShare(vm.Noise, second)-1))
	if vm.HasBursts {
		period, at := second/burstPeriod, float64(second%burstPeriod)
		length := 5 + 55*hashToShare(vm.Noise+1, period)
		start := (burstPeriod - length) * hashToShare(vm.Noise+2, period)
		if at >= start && at < start+length {
			cores *= burstFactor
		}
	}
	if (second+vm.Noise)%timerPeriod == 0 {
		cores += timerCores
	}
	return cores
}

// hashToShare returns a number in [0, 1) that depends only on its arguments.
func hashToShare(seed, index uint64) float64 {
	return float64(rand.NewPCG(seed, index).Uint64()>>11) / (1 << 53)
}

// peakCores returns the VM's demand in a burst.
func (vm *VMSpec) peakCores() float64 {
	if vm.HasBursts {
		return burstFactor * vm.Cores
	}
	return vm.Cores
}

// drawNoise gives all VMs noise, and every third one bursts.
func drawNoise(r *rand.Rand, hosts []HostSpec) {
	for _, h := range hosts {
		for i := range h.VMs {
			h.VMs[i].Noise = 1 + r.Uint64N(1<<16)
			h.VMs[i].HasBursts = r.IntN(3) == 0
		}
	}
}

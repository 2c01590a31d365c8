package main

import (
	"math/rand/v2"

	"headroom/agent/trend"
)

const (
	recentCases  = 1000
	recentDays   = 30
	recentGrowth = 0.25
	// dailyNoise is the standard deviation of a day's CPU demand, as a share of it.
	dailyNoise = 0.04
)

// drawRecentGrowth returns a simulated site that is flat for a year, and gains a quarter in its last month.
func drawRecentGrowth(random *rand.Rand) (history trend.History) {
	sizes := []float64{1, 2, 2, 4, 4, 8, 8, 16, 32}
	drawSize := func() float64 { return sizes[random.IntN(len(sizes))] }

	allocated := 0.0
	for range 20 + random.IntN(80) {
		allocated += drawSize()
	}

	var added [yearDays]float64

	for sum := 0.0; sum < recentGrowth*allocated; {
		size := drawSize()
		added[yearDays-1-random.IntN(recentDays)] += size
		sum += size
	}

	for _, size := range added {
		allocated += size
		history.AllocatedMiB = append(history.AllocatedMiB, allocated)
		history.Cores = append(history.Cores, allocated*(1+dailyNoise*random.NormFloat64()))
	}

	return history
}

// scoreRecentGrowth returns the percentage of such sites whose growth gets a rate, for memory and for CPU.
func scoreRecentGrowth(seed uint64) (memory, cpu float64) {
	var ofMemory, ofCPU share

	for i := range uint64(recentCases) {
		cores, allocated := drawRecentGrowth(rand.New(rand.NewPCG(seed, i))).FitTrends()
		ofMemory.addCase(allocated.PerDay > 0)
		ofCPU.addCase(cores.PerDay > 0)
	}

	return ofMemory.toPercent(), ofCPU.toPercent()
}

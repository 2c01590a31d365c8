package risk

import (
	"slices"
	"time"
)

const (
	// A peak is like that of an earlier day if that came within peakShift steps of this time of day, and this one is at
	// most similarPeak times as high.
	peakShift   = 6
	similarPeak = 1.2
	// leastPrecedents is on how many earlier days a known peak has come, unless it came a week ago.
	leastPrecedents = 2
)

// SoonLoad returns the higher of the present demand for a resource and its near forecast, with more demand. It is a
// share of the demand at which contention begins; 0 if the host has no limit for the resource.
func (h *Host) SoonLoad(r Resource, more *Demand) float64 {
	if h.Limits[r] <= 0 {
		return 0
	}
	present := h.Demand.At(r, Present) + more.At(r, Present)
	near := h.Demand.At(r, Near) + more.At(r, Near)
	return max(present, near) / h.firstLimit(r)
}

// IsAtRecordLoad reports whether the host lacks CPU now, with a higher demand than any in its history.
func (h *Host) IsAtRecordLoad() bool {
	present := float32(h.Demand.At(CPU, Present))
	isAsHigh := func(load float32) bool { return load >= present }
	return float64(present) > h.firstLimit(CPU) && !slices.ContainsFunc(h.Demand[CPU].History, isAsHigh)
}

// FindKnownPeak reports whether earlier days had the host's present peak of CPU demand at this time of day, and for how
// long it then typically went on. A peak that has outlasted its precedents is not known.
func (h *Host) FindKnownPeak() (remaining time.Duration, isKnown bool) {
	history, limit := h.Demand[CPU].History, h.firstLimit(CPU)
	height := max(h.Demand.At(CPU, Present), limit)
	var lengths []int
	hasComeAWeekAgo := false
	for sameTime := len(history) - DaySteps; sameTime >= 0; sameTime -= DaySteps {
		if steps := measurePeak(history, sameTime, float32(height/similarPeak), float32(limit/similarPeak)); steps > 0 {
			lengths = append(lengths, steps)
			hasComeAWeekAgo = sameTime == len(history)-HistorySteps
		}
	}
	if len(lengths) < leastPrecedents && !hasComeAWeekAgo {
		return 0, false
	}
	slices.Sort(lengths)
	return time.Duration(lengths[len(lengths)/2]) * HistoryStep, true
}

// measurePeak finds a peak that reaches a height near a step, and returns for how many steps from that one on it stays
// above a floor; 0 or less: there is none, or it has ended before.
func measurePeak(history []float32, step int, height, floor float32) int {
	first := max(0, step-peakShift)
	peak := slices.IndexFunc(history[first:step+peakShift], func(load float32) bool { return load >= height })
	if peak < 0 {
		return 0
	}
	end := first + peak
	for end < len(history) && history[end] >= floor {
		end++
	}
	return end - step
}

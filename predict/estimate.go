package predict

// hiddenShare is how much more than it gets a VM that is held back is taken to need, as a share
// of what it gets. With twice that, a known burst on a full host looks like a higher one, and moves VMs.
const hiddenShare = 0.25

// DemandEstimator estimates the CPU demand of a VM that its host holds back.
//
// Work that is not served queues up. So a VM that lacks a little is soon as busy as one that could
// use all its virtual CPUs, and its wait tells only that it needs more than it gets, not how much.
// The estimate stays at what the VM needed before, or somewhat above what it gets if that is more.
//
// The zero value knows no earlier demand.
type DemandEstimator struct{ last float64 }

// Estimate takes the next sample, in cores: what the VM used, and the most that it can have needed.
// If that is NaN, so is the result.
func (e *DemandEstimator) Estimate(used, most float64) float64 {
	demand := min(most, max(e.last, (1+hiddenShare)*used))
	if demand >= 0 {
		e.last = demand
	}
	return demand
}

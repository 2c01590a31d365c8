package predict

// PastLevel returns what a VM's past keeps of five minutes of CPU demand: half the way from their mean
// to their peak, which is the 95th percentile of the samples. The mean alone would leave no room for
// bursts, and the peaks of several VMs seldom meet.
func PastLevel(mean, peak float64) float64 { return mean + max(0, peak-mean)/2 }

// AddBurst updates the running mean square of what the levels of a history have above their means. The new interval is
// the last of count.
func AddBurst(variance float32, mean, level float64, count int) float32 {
	var burst float32
	if level > mean {
		burst = float32(level - mean)
	}
	return variance + (burst*burst-variance)/float32(max(1, count))
}

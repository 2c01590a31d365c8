package predict

// PastLevel returns what a VM's past keeps of five minutes of CPU demand: half the way from their mean
// to their peak, which is the 95th percentile of the samples. The mean alone would leave no room for
// bursts, and the peaks of several VMs seldom meet.
func PastLevel(mean, peak float64) float64 { return mean + max(0, peak-mean)/2 }

package vms

import (
	"headroom/agent/history"
	"headroom/predict"
)

// coreConversion expresses a VM's CPU demand on one host in the cores of another.
type coreConversion struct {
	ratio float64
	vcpus int // 0: not known
}

// isNeeded reports whether the cores differ.
func (c coreConversion) isNeeded() bool { return c.ratio != 1 }

// convertDemand does not raise a demand beyond the VM's vCPUs. NaN stays NaN.
func (c coreConversion) convertDemand(cores float64) float64 {
	if c.vcpus <= 0 {
		return c.ratio * cores
	}
	return min(c.ratio*cores, max(cores, float64(c.vcpus)))
}

// convertPoints changes points in place, if their signal is CPU use or demand.
func (c coreConversion) convertPoints(signal history.Signal, points []history.Point) {
	if signal != history.CPUDemand && signal != history.CPUUsed {
		return
	}
	for i := range points {
		p := &points[i]
		p.Min, p.Mean, p.Max, p.P95 = c.convertDemand(p.Min), c.convertDemand(p.Mean), c.convertDemand(p.Max), c.convertDemand(p.P95)
	}
}

func (c coreConversion) convertSurges(surges []predict.Surge) (converted []predict.Surge) {
	for _, surge := range surges {
		surge.Height = c.convertDemand(surge.Height)
		converted = append(converted, surge)
	}
	return converted
}

// PointsOnCores is Points for a host that needs ratio cores for each of the sender's. vcpus is 0 if it is not known.
func (p Past) PointsOnCores(ratio float64, vcpus int) (history.Signal, []history.Point, error) {
	signal, points, err := p.Points()
	coreConversion{ratio, vcpus}.convertPoints(signal, points)
	return signal, points, err
}

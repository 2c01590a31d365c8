package analysis

import (
	"cmp"
	"slices"

	"headroom/agent/api"
	"headroom/agent/resource"
	"headroom/agent/state"
	"headroom/agent/vms"
)

// findLimits returns the limits for an assessment. Only a resource without a configured limit has channels.
func findLimits(v *state.Snapshot) map[api.Metric]float64 {
	h := &v.Host
	limits := map[api.Metric]float64{
		MetricDiskDemand:         cmp.Or(sumThresholds(v, resource.Requests, resource.Bytes), float64(h.TrafficLimits.Disk)),
		api.MetricNetRx:          cmp.Or(sumThresholds(v, resource.Incoming), float64(h.TrafficLimits.Network)),
		api.MetricNetTx:          cmp.Or(sumThresholds(v, resource.Outgoing), float64(h.TrafficLimits.Network)),
		api.MetricMemoryResident: float64(h.Thresholds.Memory),
	}
	if h.MemoryOvercommit > 1 && h.Thresholds.Memory == 0 {
		limits[api.MetricMemoryResident] = float64(h.Capacity.Memory - h.Reserve.Memory + h.MergedMemory)
	}
	return limits
}

// sumThresholds adds up the pools that have a route to them, each by the larger of some measures. It returns 0 if that
// of a pool in use is not known.
func sumThresholds(v *state.Snapshot, measures ...resource.Measure) (sum float64) {
	byPool := map[string]float64{}
	for _, c := range v.Resources.Channels {
		if slices.Contains(measures, c.Measure) && (len(c.Vias) > 0 || isPoolInUse(v.VMs, c.Name)) {
			byPool[c.Name] = max(byPool[c.Name], c.Threshold, c.Suspected)
		}
	}
	for pool, threshold := range byPool {
		if threshold == 0 && isPoolInUse(v.VMs, pool) {
			return 0
		}
		sum += threshold
	}
	return sum
}

func isPoolInUse(list []vms.VM, pool string) bool {
	for i := range list {
		if slices.ContainsFunc(list[i].Usage.Routes, func(r resource.RouteShare) bool { return r.Pool == pool }) {
			return true
		}
	}
	return false
}

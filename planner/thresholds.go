package planner

import (
	"cmp"
	"slices"

	"headroom/planner/internal/risk"
)

// Thresholds are the demands from which the VMs of a host slow down although they fit; 0: none is known. They are
// learned or modelled, so they only count as risk. They never refuse a drain, a return, a placement or a failover.
type Thresholds struct {
	// CPU is reached when each core runs one thread.
	CPU Cores `json:"cpu_cores,omitempty"`
	// Memory is where a manager begins to inflate balloons.
	Memory  MiB            `json:"memory_mib,omitempty"`
	Disk    BytesPerSecond `json:"disk_bytes_per_s,omitempty"`
	Network BytesPerSecond `json:"network_bytes_per_s,omitempty"`
}

// lowerLimits returns the limits from which risk is calculated. The threshold of the CPU is not one of them, because
// sibling threads still add capacity beyond it.
func (t Thresholds) lowerLimits(limits risk.Limits) risk.Limits {
	for r, threshold := range (risk.Limits{0, float64(t.Memory), float64(t.Disk), float64(t.Network)}) {
		if threshold >= 1 && threshold <= maxScenario {
			limits[r] = min(threshold, cmp.Or(limits[r], threshold))
		}
	}
	return limits
}

// emptyRiskHost returns the host without any demand.
func (h *Host) emptyRiskHost() risk.Host {
	return risk.Host{Limits: h.limits(), FullSpeed: float64(h.Thresholds.CPU)}
}

// withYieldingCores returns the host as the VMs see it that run there.
func (h Host) withYieldingCores() Host {
	h.Capacity.CPU += h.YieldingCores
	h.YieldingCores = 0
	return h
}

// provenMargin keeps a load that the disks have served without delay from being a risk.
const provenMargin = 1.25

// withAssumedDisk returns the host with a threshold for its disks, if the source of a need has one. Disks that were
// never saturated must not count as unlimited.
func (h Host) withAssumedDisk(need *Need) Host {
	if need.SourceDiskThreshold > 0 && h.limits()[risk.Disk] == 0 {
		h.Thresholds.Disk = max(need.SourceDiskThreshold, provenMargin*h.ProvenDisk)
	}
	return h
}

// localShares returns the share of each demand that loads the bottleneck of the VM's present host.
func (vm *VM) localShares() [risk.Resources]float64 {
	rest := func(bypass float64) float64 { return 1 - min(1, max(0, finiteOrZero(bypass))) }
	return [risk.Resources]float64{1, 1, rest(vm.DiskBypass), rest(vm.NetworkBypass)}
}

// localScenarios returns the part of the VM's scenarios that loads its present host.
func (vm *VM) localScenarios(whole risk.Demand) risk.Demand {
	for r, share := range vm.localShares() {
		if share < 1 {
			whole[r] = risk.Series{Ahead: scaleValues(whole[r].Ahead, share), Past: scaleValues(whole[r].Past, share),
				BurstVariance: float32(share*share) * whole[r].BurstVariance}
		}
	}
	return whole
}

func scaleValues(values []float32, factor float64) []float32 {
	values = slices.Clone(values)
	for i := range values {
		values[i] *= float32(factor)
	}
	return values
}

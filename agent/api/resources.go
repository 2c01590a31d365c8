package api

import (
	"iter"
	"math"
	"time"
)

// LostTime is the share of its time that a VM loses to contention, from 0 to 1. A part that is not known is null.
// What a VM loses to its own size or limits does not count.
type LostTime struct {
	// Total is the sum of the known parts, at most 1.
	Total   float64  `json:"total"`
	CPU     *float64 `json:"cpu"`
	Memory  *float64 `json:"memory"`
	Disk    *float64 `json:"disk"`
	Network *float64 `json:"network"`
}

// NewLostTime takes the parts in the order of the fields, with NaN for unknown ones. It returns nil if none is known.
func NewLostTime(parts [4]float64) *LostTime {
	const resolution = 1e4
	total, isKnown := 0.0, false
	for i, part := range parts {
		steps := math.Round(resolution * min(1, max(0, part)))
		if parts[i] = steps / resolution; !math.IsNaN(part) {
			total, isKnown = total+steps, true
		}
	}
	if !isKnown {
		return nil
	}
	return &LostTime{Total: min(1, total/resolution),
		CPU: KnownOrNil(parts[0]), Memory: KnownOrNil(parts[1]), Disk: KnownOrNil(parts[2]), Network: KnownOrNil(parts[3])}
}

// Parts yields the known parts. l may be nil.
func (l *LostTime) Parts() iter.Seq2[Resource, float64] {
	return func(yield func(Resource, float64) bool) {
		if l == nil {
			return
		}
		resources := [...]Resource{ResourceCPU, ResourceMemory, ResourceDisk, ResourceNetwork}
		for i, part := range [...]*float64{l.CPU, l.Memory, l.Disk, l.Network} {
			if part != nil && !yield(resources[i], *part) {
				return
			}
		}
	}
}

// ResourcePool is one thing that the VMs of a host share: its CPUs, its memory, the IOPS or the throughput of a
// storage, or one direction of an uplink.
type ResourcePool struct {
	Resource Resource `json:"resource"` // cpu, memory, disk or network
	// Name is that of the devices, or of the port with "in" or "out". It is empty for the whole resource.
	Name string `json:"name,omitempty"`
	// Unit is cores, MiB, bytes/s or IOPS.
	Unit string `json:"unit"`
	// Capacity is null if it is not known. Source is hardware, cgroup, port-speed, learned, configured or unknown.
	Capacity *float64 `json:"capacity"`
	Source   string   `json:"source"` // hardware, cgroup, port-speed, learned, configured or unknown
	// ExpiresAt is when a learned capacity is forgotten.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// Threshold is the load below the capacity from which VMs slow down.
	Threshold float64 `json:"threshold,omitempty"`
	// OwnUse is what the host itself uses, and Demand what its VMs need.
	OwnUse float64 `json:"own_use"`
	Demand float64 `json:"demand"` // what its VMs need
	// IsContended is true while VMs lose time to it. IsShared is true for storage that other hosts use too.
	IsContended bool `json:"contended,omitempty"`
	IsShared    bool `json:"shared,omitempty"` // other hosts use this storage too
}

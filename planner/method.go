package planner

import (
	"fmt"
	"time"
)

// Method is how a guest gets to another host.
type Method string

// The methods of migration. The planner itself only decides live migrations.
const (
	MethodLive Method = ""
	// MethodOffline moves a guest that is shut off. It needs disks and networks, but no CPU or memory.
	MethodOffline Method = "offline"
	// MethodRestart shuts a container down, moves it and starts it again. It needs memory too.
	MethodRestart Method = "restart"
)

// CopyLimits is what an operator allows for one live migration, so that a busy VM converges.
// With the zero value the policy applies.
type CopyLimits struct {
	// AllowThrottling lets the hypervisor slow down the VM's CPUs (auto-converge).
	AllowThrottling bool `json:"allow_throttling,omitempty"`
	// MaxDowntime is how long the VM may be paused while the rest of its memory is sent.
	MaxDowntime time.Duration `json:"max_downtime_ns,omitempty"`
}

// LongestDowntime is the largest valid CopyLimits.MaxDowntime.
const LongestDowntime = 10 * time.Minute

// NewCopyLimits validates the limits of a request.
func NewCopyLimits(allowThrottling bool, maxDowntimeMS float64) (CopyLimits, error) {
	isInRange := maxDowntimeMS >= 1 && maxDowntimeMS <= float64(LongestDowntime.Milliseconds())
	if maxDowntimeMS != 0 && !isInRange {
		return CopyLimits{}, fmt.Errorf("the maximum downtime must be between 1ms and %s", LongestDowntime)
	}
	return CopyLimits{AllowThrottling: allowThrottling, MaxDowntime: time.Duration(maxDowntimeMS) * time.Millisecond}, nil
}

// withoutLiveState removes the requirements that only apply to a guest that keeps running.
func (n Need) withoutLiveState() Need {
	n.CPU = ConstantDemand(0)
	n.Mem, n.Disk, n.Network = nil, nil, nil
	n.CPUModel = ""
	if n.Method == MethodRestart {
		return n
	}
	n.Memory = 0 // an agent that does not know Method refuses such a probe
	n.HugePageKiB = 0
	bindings := n.Placement.Bindings
	n.Placement.Bindings = nil
	for _, binding := range bindings {
		n.Placement.Bindings = append(n.Placement.Bindings, NUMABinding{Nodes: binding.Nodes})
	}
	return n
}

// completeOfflineOffer answers the probe of a guest that does not migrate live. The host's load does not matter.
func (h *Host) completeOfflineOffer(o Offer, need *Need, p *Policy) Offer {
	o.MemoryFree = h.memoryFree(0, p.SlotProbability)
	isOffline := need.Method == MethodOffline && need.Memory == 0
	isRestart := need.Method == MethodRestart && need.Memory >= 0
	if !isOffline && !isRestart || whyAnyInvalid(need.demands(), need.Far) != "" {
		o.Refusals = append(o.Refusals, refuse(RefuseMissingData, "the probe is malformed for method %.20q", need.Method))
	} else if isRestart {
		o.Refusals = append(o.Refusals, capacityRefusals(&o, need, p, false, nil)...)
	}
	return o
}

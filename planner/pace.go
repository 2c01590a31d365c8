package planner

import (
	"cmp"

	"headroom/planner/internal/risk"
)

// At full speed, a copy saturates the disks and uplinks of both hosts, and that costs their VMs more time than many a
// shortage would. So a migration that no operator waits for takes only a part of the spare capacity.

// Pace has the speed limits of one migration; 0: none.
type Pace struct {
	Link  BytesPerSecond `json:"link_bytes_per_s,omitempty"`
	Disks BytesPerSecond `json:"disk_bytes_per_s,omitempty"`
}

const (
	// A copy takes spareLinkShare of what an uplink has spare, and at least leastLinkShare of its capacity.
	spareLinkShare = 0.4
	leastLinkShare = 0.1
	// Below busyLinkShare of an uplink, VMs get what they need beside a copy at full speed.
	busyLinkShare = 0.25
	// A copy that is otherLinkFactor times as fast as an uplink does not pass it.
	otherLinkFactor = 2
	// pacedDirtyRatio is the highest ratio of dirty rate to speed that pacing may cause.
	pacedDirtyRatio = 0.25
)

// planPacedCopy is planCopy with the limits that both hosts call for. dst may be nil.
func (s *source) planPacedCopy(vm *VM, link LinkEstimate, dst *destination) copyPlan {
	plan := planCopy(vm, link, &s.h.Learned, s.p)
	if !s.h.CanPace || s.h.Draining || vm.IsRequested || len(s.h.Learned.failuresOf(vm.ID, "")) > 0 {
		return plan
	}
	speed, diskSpeed := findLinkSpeed(&s.host, plan.link.Bandwidth), s.h.DiskCopySpeed
	if dst != nil {
		speed = min(speed, findLinkSpeed(&dst.host, plan.link.Bandwidth))
		// The destination may slow the copy down, but not without bounds.
		diskSpeed = min(diskSpeed, max(diskSpeed/4, cmp.Or(dst.DiskCopySpeed, diskSpeed)))
	}
	link.Bandwidth = max(speed, plan.dirtyRate/pacedDirtyRatio)
	isFutile := saturatesUplink(&s.host, link.Bandwidth) || dst != nil && saturatesUplink(&dst.host, link.Bandwidth)
	if link.Bandwidth < plan.link.Bandwidth && !isFutile {
		if paced := planCopy(vm, link, &s.h.Learned, s.p); len(paced.refusals) == 0 && paced.time <= s.p.MaxCopyTime/2 {
			plan = paced
			plan.pace.Link = link.Bandwidth
		}
	}
	// Without a limit, the speed of the disks is a guess, which must not delay the relief of another resource.
	if s.host.Limits[risk.Disk] > 0 || !s.isShortSoon() {
		plan.paceDisks(vm, diskSpeed)
	}
	return plan
}

// findLinkSpeed returns how much of its full speed a copy should use at a host.
func findLinkSpeed(h *risk.Host, full BytesPerSecond) BytesPerSecond {
	limit, demand := h.Limits[risk.Network], h.Demand.At(risk.Network, risk.Present)
	if demand <= busyLinkShare*limit || float64(full) > otherLinkFactor*limit {
		return full
	}
	return min(full, BytesPerSecond(max(spareLinkShare*(limit-demand), leastLinkShare*limit)))
}

// saturatesUplink reports whether a copy at some speed leaves the VMs of a host too little. Pacing it would then only prolong their wait.
func saturatesUplink(h *risk.Host, speed BytesPerSecond) bool {
	limit := h.Limits[risk.Network]
	demand := max(h.Demand.At(risk.Network, risk.Present), h.Demand.At(risk.Network, risk.Near))
	return limit > 0 && demand+float64(speed) > limit
}

func (c *copyPlan) paceDisks(vm *VM, speed BytesPerSecond) {
	bytes := vm.diskBytes()
	if bytes == 0 || !(speed > 0) {
		return
	}
	c.pace.Disks = speed
	unpaced := bytes / float64(max(minBandwidth, c.link.Bandwidth))
	c.time += secondsToDuration(max(0, bytes/float64(speed)-unpaced))
}

package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"headroom/planner/internal/risk"
	"headroom/predict"
)

// A migration must end before the shortage begins, and only pays for as long as the load and the VM last after it.

const (
	// A host looks ahead for lookaheadCopies times the copy of a typical VM, since a rise may need several migrations.
	lookaheadCopies = 2
	maxLookahead    = 30 * time.Minute
	// promptCopy is the copy time up to which a load is taken to outlast the copy. It is also the margin for the end of a VM.
	promptCopy = 2 * time.Minute
	// copyShare is what a copy gets of a saturated disk or uplink.
	copyShare = 0.5
	// leastDiskCopy is in bytes/s. A limit that was learned from small requests says little about a sequential copy.
	leastDiskCopy = 100e6
	// The harm of a disk copy is certain, and its gain is not. So diskCopyMargin times its duration is added, up to maxDiskCopyMargin.
	diskCopyMargin    = 2
	maxDiskCopyMargin = 3 * time.Minute
)

// FindLookahead returns Host.Lookahead.
func FindLookahead(h Host, p Policy) time.Duration {
	link := h.Learned.Link("", p)
	var times []time.Duration
	for i := range h.VMs {
		if vm := &h.VMs[i]; vm.Unmovable == "" && (vm.LocalDisks == "" || vm.MovesDisks) {
			plan := planCopy(vm, link, &h.Learned, &p)
			if h.CanPace && h.limits()[risk.Disk] > 0 {
				plan.paceDisks(vm, h.DiskCopySpeed)
			}
			times = append(times, min(maxLookahead, plan.time))
		}
	}
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return min(maxLookahead, lookaheadCopies*(times[len(times)/2]+h.Learned.SetupTime))
}

// extendRise returns the demand after a steady rise has gone on for the lookahead. A rise of CPU or traffic mostly ends
// within minutes, so it is extended to at most twice the present demand.
func (vm *VM) extendRise(r risk.Resource, present, rise float64, f *predict.Forecast, lookahead time.Duration) float64 {
	horizon := f.Step * time.Duration(len(f.Steps))
	if horizon <= 0 || lookahead <= horizon || rise <= 0 {
		return present + rise
	}
	most := 2 * present
	switch r {
	case risk.CPU:
		most = min(most, float64(vm.VCPUs), float64(vm.maxCPU()))
	case risk.Memory:
		most = float64(vm.Memory)
	}
	return max(present+rise, min(most, present+rise*lookahead.Seconds()/horizon.Seconds()))
}

// riseBonus favours the VM whose rising demand causes a shortage of memory, disk or network. If another one left, the
// rise would soon need a second migration.
func (s *source) riseBonus(c *candidate) CoreSeconds {
	share := 0.0
	for _, r := range []risk.Resource{risk.Memory, risk.Disk, risk.Network} {
		near := s.host.Demand.At(r, risk.Near)
		rise := near - s.host.Demand.At(r, risk.Present)
		if limit := s.host.Limits[r]; limit > 0 && near > limit && rise > 0 {
			share = max(share, (c.demand.At(r, risk.Near)-c.demand.At(r, risk.Present))/rise)
		}
	}
	return s.p.Price() * CoreSeconds(min(1, share))
}

// addTimingCosts takes back the part of the gain that would come after the load or the VM has ended.
func (s *source) addTimingCosts(e *Evaluation, c *candidate, copying time.Duration) {
	if c.duty != "" {
		return
	}
	shareOfGain := func(d time.Duration) float64 { return min(1, max(0, d.Seconds()/risk.PresentSeconds)) }
	if endsIn := c.vms[0].EndsIn; endsIn > 0 {
		missed := (1 - shareOfGain(endsIn-copying-promptCopy)) * float64(max(0, e.Gain+c.evenGain))
		s.addTerm(&e.Cost, groupRisk, "lifetime", missed, func() string {
			return fmt.Sprintf("VMs like it are short-lived here, and it is expected to end in %s", roundDuration(endsIn))
		})
		return
	}
	missed := shareOfGain(copying-promptCopy) * max(0, min(c.saved.Soon, float64(e.Gain)))
	s.addTerm(&e.Cost, groupRisk, "delay", missed, func() string {
		return fmt.Sprintf("the present load may be over before a copy of %s has ended", roundDuration(copying))
	})
}

// addCopyLoad adds what a copy costs the VMs that use the disks and uplinks of a host.
func (s *source) addCopyLoad(cost *Cost, vm *VM, plan *copyPlan, h *risk.Host, where string) {
	speed := float64(max(minBandwidth, plan.link.Bandwidth))
	if limit := h.Limits[risk.Disk]; limit > 0 {
		// The copy lengthens the device's queue, so all requests wait.
		diskSpeed := min(speed, cmp.Or(float64(plan.pace.Disks), max(copyShare*limit, leastDiskCopy)))
		offered := min(speed, cmp.Or(float64(plan.pace.Disks), speed))
		share := min(1, h.Demand.At(risk.Disk, risk.Present)/limit) * min(1, offered/limit)
		seconds := vm.diskBytes() / diskSpeed
		seconds += min(diskCopyMargin*seconds, maxDiskCopyMargin.Seconds())
		s.addTerm(cost, groupResource, "copy-disk", share*h.Limits[risk.CPU]*seconds, func() string {
			return fmt.Sprintf("the copy delays requests that use %.0f %% of the disk %s", 100*share, where)
		})
	}
	if limit := h.Limits[risk.Network]; limit > 0 {
		used := min(speed, copyShare*limit)
		share := min(used, max(0, h.Demand.At(risk.Network, risk.Present)+used-limit)) / limit
		s.addTerm(cost, groupResource, "copy-network", share*h.Limits[risk.CPU]*plan.bytes/speed, func() string {
			return fmt.Sprintf("the copy takes %.0f %% of the network %s from other VMs", 100*share, where)
		})
	}
}

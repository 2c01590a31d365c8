package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner/risk"
)

// copyPlan is the prediction of one pre-copy migration.
type copyPlan struct {
	bytes            float64
	time             time.Duration
	downtime         time.Duration
	ratio            float64 // dirty rate over bandwidth
	dirtyRate        BytesPerSecond
	dirtyRateAssumed bool    // the dirty rate was not measured
	slowdown         float64 // the share of its work that the VM loses meanwhile
	cores            float64 // that the copy uses at each end
	link             LinkEstimate
	speeds           copySpeeds
	pace             Pace
	unpacedSpeed     BytesPerSecond // of the link, if pace.Link is set
	refusals         []Refusal
	converges        bool
	hasDisks         bool
}

const mib = 1 << 20

const (
	// guestSlowdown is how much slower a VM is assumed to run while its memory is copied.
	guestSlowdown = 0.1
	// copyCoreSeconds is the CPU time that one end of a copy takes for a GiB.
	copyCoreSeconds = 1.5
	// throttledRatio is the ratio of dirty rate to bandwidth that auto-converge brings a VM down to.
	throttledRatio = 0.5
)

// planCopy predicts the copy of vm over link. Pre-copy sends all memory, then what
// the VM changed meanwhile, and so on. Each round is smaller by the ratio of dirty rate
// to bandwidth, until the rest can be sent within the target blackout. Both predictions
// are corrected by how far off earlier ones were.
func planCopy(vm *VM, link LinkEstimate, learned *Learned, p *Policy) copyPlan {
	if vm.CopyLimit > 0 {
		link.Bandwidth = min(link.Bandwidth, vm.CopyLimit)
	}
	speeds := learned.predictSpeeds(vm, link.Bandwidth, p)
	if vm.Method != MethodLive {
		c := copyPlan{link: link, speeds: speeds, converges: true, bytes: vm.diskBytes()}
		c.time = secondsToDuration(c.bytes / speeds.first)
		return c
	}
	mayThrottle := p.AutoConverge || vm.Limits.AllowThrottling
	c := copyPlan{link: link, speeds: speeds, dirtyRate: vm.DirtyRate, dirtyRateAssumed: !vm.HasDirtyRate, hasDisks: vm.diskBytes() > 0}
	size := vm.memoryBytes()
	if c.dirtyRateAssumed {
		c.dirtyRate = BytesPerSecond(learned.dirtyShare(p) * size)
	}
	bandwidth := float64(max(minBandwidth, link.Bandwidth))
	c.ratio = float64(max(0, c.dirtyRate)) / speeds.resent
	if c.dirtyRateAssumed && vm.IsRequested {
		c.ratio = min(c.ratio, throttledRatio, p.MaxDirtyRatio)
	}
	c.slowdown, c.cores = guestSlowdown, copyCoreSeconds*bandwidth/(1024*mib)
	if p.MigrationCores != defaultPolicy.MigrationCores || slices.Contains(p.Binding, LimitMigrationCores) {
		c.cores = float64(p.MigrationCores / 2)
	}
	if throttled := min(throttledRatio, p.MaxDirtyRatio); mayThrottle && c.ratio > p.MaxDirtyRatio {
		c.slowdown, c.ratio = max(guestSlowdown, 1-throttled/c.ratio), throttled
	}

	last, rounds := size, 1
	c.bytes = size
	target := p.TargetBlackout.Seconds() * bandwidth
	for last*c.ratio > target && rounds < p.MaxRounds && c.ratio < 1 {
		last *= c.ratio
		c.bytes += last
		rounds++
	}
	rest := math.Min(size, last*c.ratio)
	c.time = secondsToDuration((size/speeds.first + (c.bytes-size)/speeds.resent) * correctionFactor(learned.CopyRatio))
	c.downtime = secondsToDuration((rest/bandwidth + p.BlackoutBase.Seconds()) * correctionFactor(learned.BlackoutRatio))
	c.converges = c.ratio <= p.MaxDirtyRatio && rest <= target && c.time <= p.MaxCopyTime
	if c.dirtyRateAssumed && (mayThrottle || vm.IsRequested) { // a guess must not keep the VM: only its first pass is known
		c.converges = secondsToDuration(size/speeds.first) <= p.MaxCopyTime
	}
	c.checkLimits(p, secondsToDuration(size/bandwidth))
	if vm.Limits.MaxDowntime > 0 && len(c.refusals) > 0 {
		c.allowDowntime(vm.Limits.MaxDowntime, size, bandwidth, p)
	}
	disks := vm.diskBytes()
	c.bytes += disks
	c.time += secondsToDuration(disks / speeds.first * correctionFactor(learned.CopyRatio))
	return c
}

// diskBytes returns how much a copy sends of the disks that move with the VM. That comes before
// the memory, so it changes nothing about whether the copy converges.
func (vm *VM) diskBytes() (sum float64) {
	for i := range vm.Disks {
		if image := vm.Disks[i].Image; image != nil {
			sum += float64(max(0, image.Allocated))
		}
	}
	return sum
}

// PredictCopy predicts the copy of a VM to another host.
func PredictCopy(vm VM, learned Learned, to HostID, p Policy) Cost {
	plan := planCopy(&vm, learned.Link(to, p), &learned, &p)
	return Cost{CopyTime: plan.time, Blackout: plan.downtime, Bytes: uint64(plan.bytes), Converges: plan.converges}
}

// usualPasses is how many passes a copy makes before it uses CopyLimits.MaxDowntime.
const usualPasses = 3

// allowDowntime replaces a refused plan if the copy ends with a downtime of at most limit.
func (c *copyPlan) allowDowntime(limit time.Duration, size, bandwidth float64, p *Policy) {
	sent, rest := 0.0, size
	target := limit.Seconds() * bandwidth
	for pass := 0; pass < p.MaxRounds && (pass < usualPasses || rest > target); pass++ {
		sent += rest
		rest *= min(1, c.ratio)
	}
	copyTime := secondsToDuration((sent + rest) / bandwidth)
	if rest > target || copyTime > p.MaxCopyTime {
		return
	}
	c.bytes, c.time = sent+rest, copyTime
	c.downtime = secondsToDuration(rest/bandwidth) + p.BlackoutBase
	c.converges, c.refusals = true, nil
}

// checkLimits refuses a copy that would not finish, or whose blackout is too long. firstPass is the time
// in which all memory is sent once: a downtime of that length is always enough.
func (c *copyPlan) checkLimits(p *Policy, firstPass time.Duration) {
	switch {
	case c.converges && c.downtime > p.MaxBlackout:
		c.refusals = append(c.refusals, refuse(RefuseBlackout, "predicted downtime is %s; the limit is %s; allow more with --max-downtime",
			roundDuration(c.downtime), p.MaxBlackout))
	case c.converges:
	case c.ratio > p.MaxDirtyRatio:
		how := "measured"
		if c.dirtyRateAssumed {
			how = "assumed"
		}
		advice := adviseLimits(firstPass, p)
		if c.hasDisks {
			advice += "; with throttling on libvirt, QEMU can crash if the copy of its disks is aborted"
		}
		c.refusals = append(c.refusals, refuse(RefuseNoConverge,
			"pre-copy would not finish: the VM changes %s (%s), %s of the bandwidth of %s; the limit is %s; "+
				"migrate or drain with %s", units.FormatCopySpeed(c.dirtyRate), how, units.FormatPercent(c.ratio), units.FormatCopySpeed(c.speeds.resent),
			units.FormatPercent(p.MaxDirtyRatio), advice))
	default:
		c.refusals = append(c.refusals, refuse(RefuseNoConverge,
			"pre-copy would not finish: it would take %s; the limits are %s and %d rounds, and do not apply to `headroom migrate`",
			roundDuration(c.time), p.MaxCopyTime, p.MaxRounds))
	}
}

// downtimeMargin keeps an advised downtime valid if the link is measured to be slower, or the VM uses more memory,
// by the time that the operator follows the advice.
const downtimeMargin = 1.25

// adviseLimits names the flags with which a busy VM migrates.
func adviseLimits(firstPass time.Duration, p *Policy) string {
	withMargin := secondsToDuration(downtimeMargin * firstPass.Seconds())
	downtime := withMargin.Truncate(time.Second) + time.Second
	if downtime > LongestDowntime || (usualPasses+1)*downtime > p.MaxCopyTime {
		return "--allow-throttling"
	}
	return "--allow-throttling or --max-downtime " + downtime.String()
}

// secondsToDuration converts without overflow.
func secondsToDuration(s float64) time.Duration {
	if !(s < 1e9) {
		s = 1e9
	}
	return time.Duration(s * float64(time.Second))
}

// roundDuration rounds a duration for people.
func roundDuration(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(time.Second)
}

// BytesToMove returns what a copy sends of a VM that writes nothing meanwhile.
func (vm *VM) BytesToMove() uint64 { return uint64(vm.memoryBytes() + vm.diskBytes()) }

// memoryBytes returns how much of the VM's memory a migration copies: the part that is in use.
func (vm *VM) memoryBytes() float64 {
	if vm.Method != MethodLive {
		return 0
	}
	if !(vm.Resident > 0) || vm.Resident > vm.Memory {
		return float64(vm.Memory) * mib
	}
	return float64(min(vm.Memory, vm.Resident+max(0, vm.Swapped))) * mib
}

// dirtyShare is the share of its memory that a VM without a measured rate is taken to write each second.
func (l *Learned) dirtyShare(p *Policy) float64 {
	if l.DirtySamples > 0 {
		return l.DirtyShare
	}
	return p.DirtyShare
}

// At full speed, a copy saturates the disks and uplinks of both hosts, and that costs their VMs more time than many a
// shortage would. So a migration that no operator waits for takes only a part of the spare capacity.

// Pace has the speed limits of one migration; 0: none.
type Pace struct {
	Link  BytesPerSecond `json:"link_bytes_per_s,omitempty"`
	Disks BytesPerSecond `json:"disk_bytes_per_s,omitempty"`
}

const (
	// Below busyLinkShare of an uplink, VMs get what they need beside a copy at full speed.
	busyLinkShare = 0.25
	// A copy that is otherLinkFactor times as fast as an uplink does not pass it.
	otherLinkFactor = 2
	// pacedDirtyRatio is the highest ratio of dirty rate to speed that pacing may cause.
	pacedDirtyRatio = 0.25
)

// linkShares say what a copy takes of an uplink: a share of what it has spare, and at least a share of its capacity.
type linkShares struct{ spare, least float64 }

// A copy that relieves an uplink is quicker, so that it ends before the load has risen further.
var gentleShares, reliefShares = linkShares{0.4, 0.1}, linkShares{0.6, 0.3}

// planPacedCopy is planCopy with the limits that both hosts call for. dst may be nil.
func (s *source) planPacedCopy(vm *VM, link LinkEstimate, dst *destination) copyPlan {
	plan := planCopy(vm, link, &s.h.Learned, s.p)
	if !s.h.CanPace || s.h.Draining || vm.IsRequested || len(s.h.Learned.failuresOf(vm.ID, "")) > 0 {
		return plan
	}
	full, diskSpeed := plan.link.Bandwidth, s.h.Channels.findCopySpeed(vm, s.h.DiskCopySpeed)
	here, there := findCopyUplink(&s.host, MeasureOut, full), uplinkLoad{}
	if dst != nil {
		there = findCopyUplink(&dst.host, MeasureIn, full)
		diskSpeed = s.slowForDestination(vm, diskSpeed, dst.Channels.findCopySpeed(vm, dst.DiskCopySpeed))
	}

	shares := gentleShares
	if s.total.MainResource() == units.Network {
		shares, here.near, there.near = reliefShares, 0, 0 // a forecast of traffic is too uncertain to give up pacing
	}

	// The limit also applies above the link's estimate, which an earlier copy on a busy uplink may have lowered.
	limit := min(here.findCopyLimit(full, shares), there.findCopyLimit(full, shares))
	limit = max(limit, plan.dirtyRate/pacedDirtyRatio)
	isFutile := here.isSaturatedBy(limit) || there.isSaturatedBy(limit)
	if limit < noCopyLimit && !isFutile {
		link.Bandwidth = min(limit, full)
		learned := s.h.Learned.WithoutCompression() // the limit counts the bytes before compression
		if paced := planCopy(vm, link, &learned, s.p); len(paced.refusals) == 0 && paced.time <= s.p.MaxCopyTime/2 {
			plan = paced
			plan.pace.Link, plan.unpacedSpeed = limit, full
		}
	}
	// Without a limit, the speed of the disks is a guess, which must not delay the relief of another resource.
	if len(listDiskBounds(&s.host, vm)) > 0 || !s.isShortSoon() {
		plan.paceDisks(vm, diskSpeed)
	}
	return plan
}

// slowForDestination returns the speed of a disk copy, given what each host asks for. The destination may slow it down,
// but not without bounds. While the VMs of the source wait for their disk, it takes most of what the destination has spare.
func (s *source) slowForDestination(vm *VM, here, there BytesPerSecond) BytesPerSecond {
	const mostSlowdown, urgency = 4, 1.6
	isFull := func(b risk.Bound) bool { return b.LoadAt(&s.host.Demand, risk.Present) >= b.Limit }
	there = max(here/mostSlowdown, cmp.Or(there, here))
	if slices.ContainsFunc(listDiskBounds(&s.host, vm), isFull) {
		there *= urgency
	}
	return min(here, there)
}

const noCopyLimit BytesPerSecond = math.MaxFloat64

// findCopyLimit returns how much of the uplink a copy may use, given its estimated full speed.
func (u uplinkLoad) findCopyLimit(full BytesPerSecond, shares linkShares) BytesPerSecond {
	if u.present <= busyLinkShare*u.limit || float64(full) > otherLinkFactor*u.limit {
		return noCopyLimit
	}
	return BytesPerSecond(max(shares.spare*(u.limit-u.present), shares.least*u.limit))
}

// isSaturatedBy reports whether a copy at some speed leaves the VMs too little. Pacing it would then only prolong their wait.
func (u uplinkLoad) isSaturatedBy(speed BytesPerSecond) bool {
	return u.limit > 0 && max(u.present, u.near)+float64(speed) > u.limit
}

func (c *copyPlan) paceDisks(vm *VM, speed BytesPerSecond) {
	bytes := vm.diskBytes()
	if bytes == 0 || !(speed > 0) {
		return
	}
	c.pace.Disks = speed
	unpaced := bytes / c.speeds.first
	c.time += secondsToDuration(max(0, bytes/float64(speed)-unpaced))
}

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
	n.Routes = Routes{}
	n.CPUModel = ""
	if n.Method == MethodRestart {
		return n
	}
	n.Memory = 0
	n.HugePageKiB = 0
	bindings := n.Placement.Bindings
	n.Placement.Bindings = nil
	for _, binding := range bindings {
		n.Placement.Bindings = append(n.Placement.Bindings, NUMABinding{Nodes: binding.Nodes})
	}
	return n
}

// completeOfflineOffer answers the probe of a guest that does not migrate live. The host's load does not matter.
func (h *Host) completeOfflineOffer(o Offer, need *Need) Offer {
	o.MemoryFree = h.freeMemoryFor(need)
	isOffline := need.Method == MethodOffline && need.Memory == 0
	isRestart := need.Method == MethodRestart && need.Memory >= 0
	hasValidPlace := need.Place == nil || isOffline && need.Place.IsValid() && VMID(need.Place.ID) == need.VM
	if !isOffline && !isRestart || !hasValidPlace || whyAnyInvalid(need.demands(), need.Far) != "" {
		o.Refusals = append(o.Refusals, refuse(RefuseMissingData, "the probe is malformed for method %.20q", need.Method))
	} else if isRestart {
		o.Refusals = append(o.Refusals, h.memoryRefusals(need, o.At)...)
	} else {
		o.Refusals = append(o.Refusals, h.refusePlace(need, o.MemoryFree, o.At)...)
	}
	return o
}
